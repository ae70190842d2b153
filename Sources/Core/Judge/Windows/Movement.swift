import MillraceLimiterCore

/// What one operation has done to one window of the period that a rule's journal explains.
///
/// Movements come from comparing a key before and after, so no operation can forget its line.
package struct Movement: Sendable {
    /// The start of the window.
    package let start: Int64
    package let tokens: Int64
    package let usedAfter: Int64
}

extension Account {
    /// The windows whose usage differs from that of `old`. If there are none, the window that has the
    /// time `counted` comes with a change of 0.
    package func movements(since old: Account, orIn counted: Int64?, at now: Moment) -> [Movement] {
        var (before, after): ([KeptWindow], [KeptWindow]) = (old.latestRows(at: now), latestRows(at: now))
        if hasChanged(.kept) || counted ?? .max < after[0].billed.start {
            (before, after) = (old.keptRows + before, keptRows + after)
        }
        var changed: [Movement] = []
        // A window without usage has no row. But one that the rule no longer keeps has only expired.
        for row in before where row.used > 0 && !after.contains(where: { $0.billed.start == row.billed.start }) {
            guard policy!.keeps(row, at: now.clock) else { continue }
            changed.append(Movement(start: row.billed.start, tokens: -row.used, usedAfter: 0))
        }
        for row in after {
            let tokens: Int64 = row.used - (before.last { $0.billed.start == row.billed.start }?.used ?? 0)
            if tokens != 0 { changed.append(Movement(start: row.billed.start, tokens: tokens, usedAfter: row.used)) }
        }
        guard changed.isEmpty, let counted else { return changed }
        let row: KeptWindow = after.last { $0.billed.start <= counted && counted < $0.billed.end } ?? after.last!
        return [Movement(start: row.billed.start, tokens: 0, usedAfter: row.used)]
    }

    /// Whether a window has begun since `old` that the journal cannot tell from the one that it has ended.
    package func repeatsWindowStart(of old: Account, at now: Moment) -> Bool {
        let (ended, begun): (KeptWindow, KeptWindow) = (old.latestRows(at: now).last!, latestRows(at: now).last!)
        return ended.used > 0 && ended.billed.start != begun.billed.start
            && JournalLine.Figures.rounded(ended.billed.start) == JournalLine.Figures.rounded(begun.billed.start)
    }

    private var keptRows: [KeptWindow] { (kept?.all ?? []).filter { $0.counter == policy!.journal && $0.used > 0 } }

    /// The windows of the journal's period that its counter has, as an export shows them. The present one comes last.
    private func latestRows(at now: Moment) -> [KeptWindow] {
        let period: UInt64 = policy!.journal!
        let terms: CounterTerms = counters(requesting: name?.plan ?? .none, at: now.time).first {
            $0.period!.counter == period
        }!
        let (tally, window): (Tally, Window) = (self[counter: terms.id], window(terms, at: now))
        let bill: Bill = tally.bill(of: window, at: now.time)
        var rows: [KeptWindow] = tally.windows(displacedBy: window, at: now)
        if window.counter.previousUsed > 0 {
            rows.append(KeptWindow(counter: period, used: window.counter.previousUsed, billed: bill.previous))
        }
        return rows + [KeptWindow(counter: period, used: window.counter.used, billed: bill.current)]
    }
}
