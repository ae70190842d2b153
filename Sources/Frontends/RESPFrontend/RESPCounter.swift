import MillraceConnections
import Synchronization

/// What the RESP server counts. All counters only grow, except ``RESPCounter/openConnections``.
public enum RESPCounter: Int, CaseIterable, Sendable {
    /// All commands, including unknown ones.
    case commands
    /// Requests that this node decided at once, from its table.
    case decidedHere
    /// Requests that were submitted to the runtime.
    case submitted
    case allowed
    case limited
    /// Requests without a decision: the owner was unreachable, and the rule says `onIsolation: deny`.
    case isolated
    /// Requests without a decision: the owner did not answer in time.
    case timedOut
    /// Requests without a decision: too many were waiting.
    case overloaded
    /// Requests without a decision: the node did not know the rules yet.
    case starting
    /// Decisions that no request waited for. They show a bug in the runtime, and are ignored.
    case strayDecisions
    /// Commands with invalid arguments.
    case badArguments
    case unknownCommands
    case unknownRules
    /// `MR.ACQUIRE` with a cost above the rule's burst.
    case aboveBurst
    case longKeys
    /// Commands from clients that had not logged in, and failed logins.
    case notAuthenticated
    /// Connections that were closed after malformed input.
    case protocolErrors
    /// Connections that were closed because they were idle for too long.
    case idleConnections
    /// Connections that were closed because others needed the memory that they used.
    case evictedConnections
    case acceptedConnections
    /// Connections that were refused because there were too many.
    case refusedConnections
    case openConnections

    /// Nil unless it counts callers' mistakes. Unknown commands are reported as ``UnsupportedRequests``.
    var reasonOfRejection: RejectedCalls.Reason? {
        switch self {
        case .unknownRules: .unknownRule
        case .badArguments, .aboveBurst, .longKeys: .invalidInput
        default: nil
        }
    }

    /// The name in `INFO`.
    public var name: String {
        var name = ""
        for character in "\(self)" {
            name += character.isUppercase ? "_" + character.lowercased() : String(character)
        }
        return name
    }
}

/// The values of all counters at one moment.
public struct RESPStatistics: Sendable, Equatable {
    private var values: [Int]

    init(_ values: [Int]) { self.values = values }

    public subscript(_ counter: RESPCounter) -> Int { values[counter.rawValue] }
}

/// What one connection counted since it last reported to ``SharedCounts``. These are plain integers, so that commands
/// need no atomic operations.
package struct LocalCounts {
    fileprivate var values = InlineArray<22, Int>(repeating: 0)

    @inline(__always)
    mutating func add(_ counter: RESPCounter, _ amount: Int = 1) { values[counter.rawValue] &+= amount }

    package subscript(_ counter: RESPCounter) -> Int { values[counter.rawValue] }
}

/// The counters of the server, shared by its event loops.
package final class SharedCounts: Sendable {
    private let values = InlineArray<22, Atomic<Int>> { _ in Atomic(0) }

    package init() { precondition(values.count == RESPCounter.allCases.count, "as many cells as counters are needed") }

    /// Adds to a counter, and returns the new value.
    @discardableResult
    func add(_ counter: RESPCounter, _ amount: Int = 1) -> Int {
        values[counter.rawValue].add(amount, ordering: .relaxed).newValue
    }

    /// Adds the counts of a connection, and resets them.
    package func take(_ counts: inout LocalCounts) {
        for i in counts.values.indices where counts.values[i] != 0 {
            values[i].add(counts.values[i], ordering: .relaxed)
            counts.values[i] = 0
        }
    }

    package var snapshot: RESPStatistics {
        RESPStatistics(RESPCounter.allCases.map { values[$0.rawValue].load(ordering: .relaxed) })
    }
}
