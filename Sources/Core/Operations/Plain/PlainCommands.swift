package import MillraceLimiterCore

/// Commands that the log executes in one step: a connection's pipeline, with its transactions and scripts.
public struct PlainCommands: Hashable, Sendable {
    package var all: [PlainCommand]
    /// How many new places they may take in the budget. The proposing node decides that, as it does for requests.
    package var room: Int

    package static let maximumCount: Int = 8_192

    package init(_ all: [PlainCommand], room: Int = 0) { (self.all, self.room) = (all, room) }

    /// Their size in a log entry at most. Deleting a group reads all keys, so it fills the entry.
    package var maximumBytes: Int {
        all.reduce(16) { if case .deleteGroup = $1.action { $0 + 1 << 20 } else { $0 + 80 } }
    }
}

/// The results of a list of commands, or the reason why there are none.
package enum PlainAnswer: Equatable, Sendable {
    case results([PlainResult])
    /// After a timeout, the commands may have been executed: all of them or none.
    case unavailable(Decision.Cause)
}

/// Takes plain commands to the log. It can be called on any thread.
package protocol PlainCommandHandler: Sendable {
    /// Each list gets one answer with its number. A list may overtake an earlier one that has no answer yet.
    func submit(_ lists: [(number: UInt64, commands: [PlainCommand])], to sink: any PlainAnswerSink)
}

/// Receives the answers to plain commands, on any thread.
package protocol PlainAnswerSink: AnyObject, Sendable {
    func deliver(plain answers: [(number: UInt64, answer: PlainAnswer)])
}
