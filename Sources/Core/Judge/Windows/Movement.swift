package import MillraceLimiterCore

/// A ``RowChange`` while the log ``Semantics/lacksAudit``. It knows only of tokens.
package struct Movement: Sendable {
    /// The start of the window.
    package let start: Int64
    package let tokens: Int64
    /// That of the whole window.
    package let usedAfter: Int64
    /// Whether its window gains or loses its row, and has begun in the same second as an earlier one.
    package var repeatsStart: Bool = false
    /// Nil while the log ``Semantics/billsWholeWindows``.
    package var plan: PlanID?

    /// One movement for each row that differs, those that lose tokens first.
    fileprivate func divided(from old: [PlanRow], to new: [PlanRow]) -> [Movement] {
        var changes: [(plan: PlanID, tokens: Int64)] = new.map { row in
            (row.plan, row.used - (old.first { $0.plan == row.plan }?.used ?? 0))
        }
        changes += old.filter { row in !new.contains { $0.plan == row.plan } }.map { ($0.plan, -$0.used) }
        changes = changes.filter { $0.tokens < 0 } + changes.filter { $0.tokens > 0 }
        guard !changes.isEmpty, changes.reduce(0, { $0 + $1.tokens }) == tokens else { return [self] }
        var used: Int64 = usedAfter - tokens
        return changes.enumerated().map { i, change in
            used += change.tokens
            return Movement(
                start: start, tokens: change.tokens, usedAfter: used, repeatsStart: repeatsStart && i == 0,
                plan: change.plan)
        }
    }
}

extension Account {
    /// The rows whose usage differs from that of `old`. If there are none, the window that has the
    /// time `counted` comes with a change of 0. `journal` is the ``AccountPolicy/journal`` of its rule's `policy`.
    package func movements(
        since old: Account, in journal: UInt64, under policy: AccountPolicy, orIn counted: Int64?, at now: Moment
    ) -> [Movement] {
        precondition(old.id == id, "the movements of two keys would be mixed")
        var (before, usedBefore) = old.latestRows(in: journal, under: policy, at: now)
        var (after, usedAfter) = latestRows(in: journal, under: policy, at: now)
        let lacksRow: Bool = usedBefore == 0 || usedAfter == 0
        if hasChanged(.kept) || lacksRow || counted ?? .max < after[0].billed.start {
            before = old.keptRows(in: journal, under: policy, at: now) + before
            after = keptRows(in: journal, under: policy, at: now) + after
        }
        var moved: [Movement] = Account.movements(from: before, to: after, orIn: counted)
        guard !now.semantics.billsWholeWindows else { return moved }
        func window(of movement: Movement, among all: [KeptWindow]) -> KeptWindow? {
            all.last { $0.billed.start == movement.start }
        }
        for i in moved.indices {
            let (old, new): (KeptWindow?, KeptWindow?) = (
                window(of: moved[i], among: before), window(of: moved[i], among: after)
            )
            moved[i].plan = (moved[i].tokens < 0 ? old ?? new : new ?? old)?.billed.plan
        }
        guard splits != nil || old.splits != nil else { return moved }
        return moved.flatMap { movement in
            movement.divided(
                from: window(of: movement, among: before).map { Splitter.rows(of: $0, in: old).all } ?? [],
                to: window(of: movement, among: after).map { Splitter.rows(of: $0, in: self).all } ?? [])
        }
    }

    /// The same for whole windows.
    private static func movements(from old: [KeptWindow], to after: [KeptWindow], orIn counted: Int64?) -> [Movement] {
        var before: [KeptWindow] = old
        let all: [Movement] = after.enumerated().map { i, row in
            let start: Int64 = row.billed.start
            let used: Int64 = before.firstIndex { $0.billed.start == start }.map { before.remove(at: $0).used } ?? 0
            let second: Int64 = JournalLine.Figures.rounded(start)
            let repeats: Bool =
                min(used, row.used) == 0
                && after[..<i].contains { JournalLine.Figures.rounded($0.billed.start) == second }
            return Movement(start: start, tokens: row.used - used, usedAfter: row.used, repeatsStart: repeats)
        }
        // A window without usage has no row.
        let emptied: [Movement] = before.filter { row in row.used > 0 && !all.contains { $0.start == row.billed.start }
        }.map { Movement(start: $0.billed.start, tokens: -$0.used, usedAfter: 0) }
        let changed: [Movement] = emptied + all.filter { $0.tokens != 0 }
        guard changed.isEmpty, let counted else { return changed }
        let at: Int = after.lastIndex { $0.billed.start <= counted && counted < $0.billed.end } ?? all.count - 1
        // To a reader, a window without a row is the one that has begun in the same second.
        let second: Int64 = JournalLine.Figures.rounded(all[at].start)
        return [all[...at].last { $0.usedAfter > 0 && JournalLine.Figures.rounded($0.start) == second } ?? all[at]]
    }

    private func keptRows(in journal: UInt64, under policy: AccountPolicy, at now: Moment) -> [KeptWindow] {
        (kept?.all ?? []).filter { $0.counter == journal && $0.used > 0 && policy.keeps($0, at: now.clock) }
    }

    /// The windows of the journal's period that its counter has, as an export shows them. The present one comes last,
    /// and has `used` so many tokens.
    private func latestRows(in journal: UInt64, under policy: AccountPolicy, at now: Moment) -> (
        rows: [KeptWindow], used: Int64
    ) {
        let (terms, period): (CounterTerms, Period) = counter(ofJournal: journal, under: policy, at: now)
        let (tally, window): (Tally, Window) = (self[counter: terms.id], window(terms, at: now))
        var bill: Bill = tally.bill(of: window, at: now)
        // The tokens belong to the plan on the stored bill.
        if window.isOpen, !tally.hasPlanAndLimit(of: window) {
            bill.current.plan = tally.recorded(window, per: period).billed.plan
        }
        var rows: [KeptWindow] = tally.windows(displacedBy: window, at: now)
        if window.counter.previousUsed > 0 {
            rows.append(KeptWindow(counter: journal, used: window.counter.previousUsed, billed: bill.previous))
        }
        // That a window expires is no movement.
        rows.removeAll { !policy.keeps($0, at: now.clock) }
        let used: Int64 = window.counter.used
        return (rows + [KeptWindow(counter: journal, used: used, billed: bill.current)], used)
    }
}
