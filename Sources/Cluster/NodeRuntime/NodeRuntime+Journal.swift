import MillraceAccounts
import MillraceBasics
import MillraceClusterState
public import MillraceLimiterCore

// The journal's reader reads this node's replica, and acknowledges through the log.

extension NodeRuntime {
    /// The place behind the last line that this node has; nil while it knows no cluster.
    public var endOfJournal: JournalPage.Cursor? { servedGenesis.map { state.accounts.journal.end(in: $0.cluster) } }

    public var journalFigures: JournalFigures {
        state.accounts.journal.figures(
            at: max(state.accounts.clock.time, ownWallClock.map { $0.wall + clockOffset } ?? 0))
    }

    /// Up to `top` lines after a cursor, or from the oldest one that is not acknowledged. It costs nearly nothing if
    /// there is no news, so a reader can ask again and again.
    public func journal(after cursor: JournalPage.Cursor?, top: Int) -> JournalAnswer {
        servedGenesis.map { state.accounts.journal.page(after: cursor, top: top, in: $0.cluster) }
            ?? .unavailable(.starting)
    }

    /// Frees the lines up to a cursor. The answer in ``Outputs/journalAnswers`` will have the same number.
    public mutating func acknowledgeJournal(through cursor: JournalPage.Cursor, number: UInt64, now: ClockTime) {
        guard let cluster = servedGenesis?.cluster else {
            return outputs.journalAnswers.append((number, .unavailable(.starting)))
        }
        guard let last = state.accounts.journal.number(before: cursor, in: cluster) else {
            return outputs.journalAnswers.append((number, .foreignCursor))
        }
        submit(.acknowledge(through: last), for: .journal(number), now: now)
    }
}
