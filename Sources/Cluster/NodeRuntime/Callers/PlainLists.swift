import MillraceAccounts
import MillraceBasics
import MillraceHolders
import MillraceLimiterCore
import Raft

/// The lists of Redis's plain commands that have no answer yet.
///
/// They go straight to the log, reads too. The holder only returns its allowances for their keys.
struct PlainLists: ~Copyable {
    private struct List {
        let commands: [PlainCommand]
        let sink: Int
        let number: UInt64
        let since: ClockTime
        /// When it may go to the batcher; afterwards, when it has timed out.
        var due: ClockTime
    }

    private var unsent: [List] = []
    /// Those for which the holder has returned its allowances.
    private var ready: [List] = []
    /// Those at the batcher, numbered from ``firstSent``; nil once they are answered.
    private var sent: [List?] = []
    private var firstSent: UInt64 = 0
    private(set) var commandCount: Int = 0
    /// Whether the last list that ended has timed out.
    private var isFailing: Bool = false

    /// Beyond so many commands, lists are answered `overloaded`.
    private static let maximumCommands: Int = 262_144
    /// In nanoseconds: the pause before a list asks again whether allowances are back, and how long it does so.
    private static let pause: Int64 = 50_000_000
    private static let patience: Int64 = 2_000_000_000
    /// How long a list waits for a moment at which the holder is not asking about its keys.
    private static let waitForHolder: Int64 = 200_000_000

    mutating func submit(
        _ commands: [PlainCommand], sink: Int, number: UInt64, replica: borrowing Replica, holder: borrowing Holder,
        into outputs: inout Outputs, now: ClockTime
    ) {
        precondition(commands.count <= PlainCommands.maximumCount, "\(commands.count) commands fit into no entry")
        let list = List(commands: commands, sink: sink, number: number, since: now, due: now)
        commandCount += commands.count
        guard holder.directory != nil else { return end(list, .unavailable(.starting), into: &outputs) }
        guard !isFailing || replica.raft.leader != nil else {
            return end(list, .unavailable(.isolated), into: &outputs)
        }
        guard commandCount <= Self.maximumCommands else { return end(list, .unavailable(.overloaded), into: &outputs) }
        unsent.append(list)
    }

    /// Has the holder return the allowances that lists need. Returns whether any list is ready to be sent.
    mutating func prepare(by holder: inout Holder, store: some AllowanceStore, now: ClockTime) -> Bool {
        var kept: Int = 0
        for i in unsent.indices {
            let list: List = unsent[i]
            if now >= list.due,
                holder.returnLoans(for: list.commands, store: store, now: now) || now - list.since > Self.waitForHolder
            {
                ready.append(list)
            } else {
                unsent[kept] = list
                kept += 1
            }
        }
        unsent.removeLast(unsent.count - kept)
        return !ready.isEmpty
    }

    /// Numbers the lists that are ready. The node must submit the ``operation(of:)`` of each.
    mutating func send(timeouts: AccountBatcher.Timeouts, now: ClockTime) -> Range<UInt64> {
        let first: UInt64 = firstSent + UInt64(sent.count)
        for i in ready.indices {
            // By then the batcher proposes it no more, so it cannot follow its connection's next list.
            ready[i].due = now + timeouts.request
            sent.append(ready[i])
        }
        ready.removeAll(keepingCapacity: true)
        return first..<firstSent + UInt64(sent.count)
    }

    /// The operation of a list that was sent and has no answer.
    func operation(of number: UInt64) -> AccountOperation {
        .plain(PlainCommands(sent[Int(number - firstSent)]!.commands))
    }

    /// Ends the sent lists that are late.
    mutating func expire(into outputs: inout Outputs, now: ClockTime) {
        let ended: Int = sent.firstIndex { $0.map { now <= $0.due } ?? false } ?? sent.count
        guard ended > 0 else { return }
        for i in 0..<ended where sent[i] != nil {
            answer(firstSent + UInt64(i), .answer(AccountAnswer(.undecided(.timeout))), into: &outputs, now: now)
        }
        sent.removeFirst(ended)
        firstSent += UInt64(ended)
    }

    mutating func answer(_ number: UInt64, _ outcome: AccountOutcome, into outputs: inout Outputs, now: ClockTime) {
        // Expected: it has timed out.
        guard number >= firstSent, var list = sent[Int(number - firstSent)].take() else { return }
        switch outcome {
        case .plain(let results):
            isFailing = false
            end(list, .results(results), into: &outputs)
        case .answer(let answer) where answer.result == .postponed && now - list.since < Self.patience:
            list.due = now + Self.pause
            unsent.append(list)
        case .answer(let answer) where answer.result == .undecided(.overloaded):
            end(list, .unavailable(.overloaded), into: &outputs)
        default:
            isFailing = true
            end(list, .unavailable(.timeout), into: &outputs)
        }
    }

    private mutating func end(_ list: List, _ answer: PlainAnswer, into outputs: inout Outputs) {
        commandCount -= list.commands.count
        outputs.plainAnswers.append((list.sink, list.number, answer))
    }
}
