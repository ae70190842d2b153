/// A direction in a ring. Every member knows both neighbours. Most algorithms send only clockwise.
public enum Direction: Sendable {
    case clockwise
    case counterclockwise

    public var opposite: Direction { self == .clockwise ? .counterclockwise : .clockwise }
}

/// A message for a neighbour: the next member in `direction`.
public struct Sending<Message: Equatable & Sendable>: Equatable, Sendable {
    public var message: Message
    public var direction: Direction

    public init(_ message: Message, _ direction: Direction = .clockwise) {
        self.message = message
        self.direction = direction
    }
}

/// One member of a ring that elects a leader, as a value without clock, network or randomness.
///
/// **This is teaching code.** These are the textbooks' algorithms, for rings that lose no messages and no members.
/// `docs/internals/studies/elections.md` measures what happens otherwise. The cluster itself elects with Raft.
///
/// The driver calls ``start()`` on some members, usually on all. It carries every ``Sending`` to the right neighbour
/// and calls ``receive(_:travelling:)`` there. All UIDs differ, and the greatest one wins. A link may delay messages
/// but must not reorder them, unless the algorithm allows it.
public protocol RingElector: Sendable {
    associatedtype Message: Equatable & Sendable

    /// This member's number, different from all others' in the ring.
    var uid: UInt64 { get }
    /// The UID of the leader, once this member knows it.
    var leader: UInt64? { get }

    /// Begins an election. Calling it again changes nothing.
    mutating func start() -> [Sending<Message>]

    /// Takes a neighbour's message. `travelling` is its direction, so that it can be forwarded in the same one.
    mutating func receive(_ message: Message, travelling: Direction) -> [Sending<Message>]
}

extension RingElector {
    /// Whether this member believes that it is the leader.
    public var isLeader: Bool { leader == uid }
}
