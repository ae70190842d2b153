package import MillraceAccounts
import MillraceBasics
import MillraceClusterState
import MillraceHolders
package import MillraceLimiterCore
import Raft

// Redis's plain commands go straight to the log, reads too. The holder only returns its allowances for their keys.

/// The lists of plain commands that have no answer yet.
struct PlainLists {
    struct List {
        let commands: [PlainCommand]
        let sink: Int
        let number: UInt64
        let since: ClockTime
        /// When it may go to the batcher; afterwards, when it has timed out.
        var due: ClockTime
    }

    var unsent: [List] = []
    /// Those for which the holder has returned its allowances.
    var ready: [List] = []
    /// Those at the batcher, numbered from ``firstSent``; nil once they are answered.
    var sent: [List?] = []
    var firstSent: UInt64 = 0
    var commandCount: Int = 0
    /// Whether the last list that ended has timed out.
    var isFailing: Bool = false

    /// Beyond so many commands, lists are answered `overloaded`.
    static let maximumCommands: Int = 262_144
    /// In nanoseconds: the pause before a list asks again whether allowances are back, and how long it does so.
    static let pause: Int64 = 50_000_000
    static let patience: Int64 = 2_000_000_000
    /// How long a list waits for a moment at which the holder is not asking about its keys.
    static let waitForHolder: Int64 = 200_000_000
}

extension NodeRuntime {
    /// Takes commands that are executed in one step. Their answer will have the same sink and number.
    package mutating func submit(_ commands: [PlainCommand], sink: Int, number: UInt64, now: ClockTime) {
        precondition(commands.count <= PlainCommands.maximumCount, "\(commands.count) commands fit into no entry")
        let list = PlainLists.List(commands: commands, sink: sink, number: number, since: now, due: now)
        plainLists.commandCount += commands.count
        guard holder.directory != nil else { return end(list, .unavailable(.starting)) }
        guard !plainLists.isFailing || raft.leader != nil else { return end(list, .unavailable(.isolated)) }
        guard plainLists.commandCount <= PlainLists.maximumCommands else { return end(list, .unavailable(.overloaded)) }
        plainLists.unsent.append(list)
    }

    /// Has the holder return the allowances that lists need.
    mutating func preparePlainLists(now: ClockTime) {
        var kept: Int = 0
        for i in plainLists.unsent.indices {
            let list: PlainLists.List = plainLists.unsent[i]
            if now >= list.due,
                holder.returnLoans(for: list.commands, store: store, now: now)
                    || now - list.since > PlainLists.waitForHolder
            {
                plainLists.ready.append(list)
            } else {
                plainLists.unsent[kept] = list
                kept += 1
            }
        }
        plainLists.unsent.removeLast(plainLists.unsent.count - kept)
    }

    /// Passes the prepared lists to the batcher, behind the holder's operations, and ends those that are late.
    mutating func sendPlainLists(now: ClockTime) {
        for i in plainLists.ready.indices {
            // By then the batcher proposes it no more, so it cannot follow its connection's next list.
            plainLists.ready[i].due = now + AccountBatcher.requestTimeout
            let number: UInt64 = plainLists.firstSent + UInt64(plainLists.sent.count)
            plainLists.sent.append(plainLists.ready[i])
            submit(.plain(PlainCommands(plainLists.ready[i].commands)), for: .plain(number), now: now)
        }
        if !plainLists.ready.isEmpty { plainLists.ready.removeAll(keepingCapacity: true) }
        let ended: Int = plainLists.sent.firstIndex { $0.map { now <= $0.due } ?? false } ?? plainLists.sent.count
        guard ended > 0 else { return }
        for i in 0..<ended where plainLists.sent[i] != nil {
            answerPlainList(plainLists.firstSent + UInt64(i), .answer(AccountAnswer(.timeout)), now: now)
        }
        plainLists.sent.removeFirst(ended)
        plainLists.firstSent += UInt64(ended)
    }

    mutating func answerPlainList(_ number: UInt64, _ outcome: AccountOutcome, now: ClockTime) {
        // Expected: it has timed out.
        guard number >= plainLists.firstSent, var list = plainLists.sent[Int(number - plainLists.firstSent)].take()
        else { return }
        switch outcome {
        case .plain(let results):
            plainLists.isFailing = false
            end(list, .results(results))
        case .answer(let answer) where answer.refusal == .notYet && now - list.since < PlainLists.patience:
            list.due = now + PlainLists.pause
            plainLists.unsent.append(list)
        case .answer(let answer) where answer.refusal == .overloaded: end(list, .unavailable(.overloaded))
        default:
            plainLists.isFailing = true
            end(list, .unavailable(.timeout))
        }
    }

    /// Ends this node's allowances and remembered refusals for the keys that any node's commands write.
    mutating func applied(_ commands: PlainCommands, now: ClockTime) {
        guard holder.hasAccountLoans else { return }
        for command in commands.all where command.stores || command.action == .delete {
            holder.forgetLoan(of: command.key, store: store, now: now)
        }
    }

    private mutating func end(_ list: PlainLists.List, _ answer: PlainAnswer) {
        plainLists.commandCount -= list.commands.count
        outputs.plainAnswers.append((list.sink, list.number, answer))
    }
}
