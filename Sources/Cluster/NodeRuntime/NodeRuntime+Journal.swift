import MillraceAccounts
import MillraceBasics
import MillraceClusterState
public import MillraceLimiterCore

// The journal's readers read this node's replica, and acknowledge through the log.

extension NodeRuntime {
    /// The place behind the last line that this node has; nil while it knows no cluster.
    public var endOfJournal: JournalPage.Cursor? { servedGenesis.map { state.accounts.journal.end(in: $0.cluster) } }

    public var journalFigures: JournalFigures {
        state.accounts.journal.figures(
            at: max(state.accounts.clock.time, ownWallClock.map { $0.wall + clockOffset } ?? 0))
    }

    /// Up to `top` lines after a cursor, or from the oldest one that the reader has not acknowledged. It costs nearly
    /// nothing if there is no news, so a reader can ask again and again.
    public func journal(after cursor: JournalPage.Cursor?, top: Int, for reader: String = JournalChange.defaultReader)
        -> JournalAnswer
    {
        servedGenesis.map { state.accounts.journal.page(after: cursor, top: top, for: reader, in: $0.cluster) }
            ?? .unavailable(.starting)
    }

    /// Notes that a reader has the lines up to a cursor. The answer in ``Outputs/journalAnswers`` will have the same
    /// number.
    public mutating func acknowledgeJournal(
        through cursor: JournalPage.Cursor, by reader: String = JournalChange.defaultReader, number: UInt64,
        now: ClockTime
    ) {
        guard let cluster = servedGenesis?.cluster else {
            return outputs.journalAnswers.append((number, .unavailable(.starting)))
        }
        guard let last = state.accounts.journal.number(before: cursor, in: cluster) else {
            return outputs.journalAnswers.append((number, .foreignCursor))
        }
        submit(.acknowledge(through: last, reader: reader), forReader: number, now: now)
    }

    /// Its answer comes in the same way.
    public mutating func changeJournal(_ change: JournalChange, number: UInt64, now: ClockTime) {
        submit(.changeJournal(change), forReader: number, now: now)
    }

    private mutating func submit(_ operation: AccountOperation, forReader number: UInt64, now: ClockTime) {
        guard servedGenesis != nil, state.accounts.journal.takes(operation) else {
            return outputs.journalAnswers.append(
                (number, .unavailable(servedGenesis == nil ? .starting : .notUpgraded)))
        }
        submit(operation, for: .journal(number), now: now)
    }
}
