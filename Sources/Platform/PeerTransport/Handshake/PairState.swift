package import MillraceBasics
import MillraceWire

/// Identifies one of several connections between two processes.
package struct ConnectionIdentity: Equatable, Sendable {
    /// The process at the other end.
    package var incarnation: UInt64
    package var dialler: NodeID
    /// The dialler gets it from ``PairState/nextAttempt()``.
    package var attempt: UInt64

    package init(incarnation: UInt64, dialler: NodeID, attempt: UInt64) {
        self.incarnation = incarnation
        self.dialler = dialler
        self.attempt = attempt
    }

    /// The connection of a dialler that has sent this hello.
    init(diallerSaid hello: Hello) {
        self.init(incarnation: hello.incarnation, dialler: hello.node, attempt: hello.attempt)
    }
}

/// Decides which of several connections to one peer is kept, so that both ends keep the same one.
///
/// A new process of a node replaces its predecessor at once, and the predecessor is never accepted again. An old
/// incarnation that comes back is not a restart but a second process with the same id. But if nodes do not authenticate
/// each other, the new process may have been a stranger. Then the old one may come back as soon as the new one has
/// gone.
///
/// Between the same two processes, the later dial wins. A node dials again when a connection falls silent, which the
/// other side may not have noticed. A Lamport clock decides which dial is later: a dialler takes a number above all
/// that it has seen on connections of the pair. If both dial at once with the same number, the higher id wins. Both
/// ends see the same numbers, so they agree whatever the order in which they see the connections.
package struct PairState {
    package enum Choice: Equatable {
        /// There is no other connection.
        case adopt
        /// It replaces the current connection.
        case replace
        /// The current connection is better.
        case redundant
        /// A newer process has replaced this one, so two processes run with this id.
        case duplicate
    }

    /// The current connection.
    package private(set) var current: ConnectionIdentity?
    /// The newest process of this peer that has ever been connected.
    private var newest: UInt64?
    /// The processes before it, oldest first.
    private var superseded: [UInt64] = []
    /// The highest number of any dial so far, in either direction.
    private var lastAttempt: UInt64 = 0

    /// The maximum number of earlier processes that are remembered.
    package static let maximumSuperseded = 64

    /// Whether nodes authenticate each other.
    private let isProtected: Bool

    package init(isProtected: Bool = true) { self.isProtected = isProtected }

    /// The number for this node's next dial.
    package mutating func nextAttempt() -> UInt64 {
        // The other side may choose any number, even the largest. After that, a new connection cannot replace a silent
        // one. It can only follow one that was lost.
        lastAttempt = min(lastAttempt, .max - 1) + 1
        return lastAttempt
    }

    package func choice(for candidate: ConnectionIdentity) -> Choice {
        if superseded.contains(candidate.incarnation), isProtected || current != nil { return .duplicate }
        guard let current else { return .adopt }
        guard candidate.incarnation == current.incarnation else { return .replace }
        return (current.attempt, current.dialler) < (candidate.attempt, candidate.dialler) ? .replace : .redundant
    }

    /// Makes `candidate` the current connection, after ``choice(for:)`` said `adopt` or `replace`.
    package mutating func adopt(_ candidate: ConnectionIdentity) {
        current = candidate
        lastAttempt = max(lastAttempt, candidate.attempt)
        superseded.removeAll { $0 == candidate.incarnation }
        if let newest, newest != candidate.incarnation {
            if superseded.count == Self.maximumSuperseded { superseded.removeFirst() }
            superseded.append(newest)
        }
        newest = candidate.incarnation
    }

    /// Records that the current connection has ended.
    package mutating func lost() { current = nil }
}
