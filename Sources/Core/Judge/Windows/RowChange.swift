package import MillraceLimiterCore

/// What one operation has done to one row of the period that a rule's journal explains.
///
/// Changes come from comparing a key before and after, so no operation can forget its line.
package struct RowChange: Sendable {
    package enum Subject: Sendable {
        /// Tokens were counted, have come back, or have another payer. It may also be that nothing has changed in the
        /// row that the operation is about.
        case usage
        /// The row has another limit, or the key has left its plan. Its overage may have followed.
        case limit
        /// Its window has begun, or has another end.
        case window
    }

    package var subject: Subject
    package let plan: PlanID
    package var row: JournalLine.Row
    /// The start of its window in an export.
    package var shownStart: Int64
    package var tokens: Int64 = 0
    /// That of the whole window.
    package var usedAfter: Int64 = 0

    fileprivate init(_ subject: Subject, of row: PlanRow, in window: RecordedWindow) {
        self.subject = subject
        plan = row.plan
        shownStart = window.billed.start
        self.row = JournalLine.Row(start: window.billed.start, end: window.billed.end, limit: row.limit)
        if row.plan != window.rows.last.plan { self.row.leftAt = row.leftAt }
    }
}

/// A window with its rows, under the plan and the limit on its bill. An export has just these once it has ended.
private struct RecordedWindow {
    var billed: Bill.Window
    var rows: WindowRows

    func row(of plan: PlanID) -> PlanRow? { rows.all.first { $0.plan == plan } }

    /// Its rows that differ from those of `old`. Those that lose tokens come first.
    func changes(since old: RecordedWindow?) -> [RowChange] {
        var all: [RowChange] = []
        func add(_ row: PlanRow) {
            guard let change = change(of: row, since: old) else { return }
            all.insert(change, at: change.tokens < 0 ? all.count { $0.tokens < 0 } : all.count)
        }
        for gone in old?.rows.all ?? [] where !rows.all.contains(where: { $0.plan == gone.plan }) {
            var empty = PlanRow(plan: gone.plan, limit: gone.limit)
            empty.leftAt = gone.leftAt > 0 ? gone.leftAt : billed.end
            add(empty)
        }
        for row in rows.all { add(row) }
        var used: Int64 = old?.rows.used ?? 0
        for i in all.indices {
            used += all[i].tokens
            all[i].usedAfter = used
        }
        return all
    }

    private func change(of new: PlanRow, since old: RecordedWindow?) -> RowChange? {
        let before: PlanRow = old?.row(of: new.plan) ?? PlanRow(plan: new.plan, limit: nil)
        var change = RowChange(.usage, of: new, in: self)
        change.tokens = new.used - before.used
        change.row.overage = new.overage - before.overage
        change.row.fromCredits = new.fromCredits - before.fromCredits
        change.row.forgiven = new.forgiven - before.forgiven
        guard change.tokens == 0, change.row.overage == 0, change.row.fromCredits == 0, change.row.forgiven == 0 else {
            return change
        }
        guard let old, new.used > 0 else { return nil }
        change.subject = old.billed.end == billed.end ? .limit : .window
        return RowChange(.usage, of: before, in: old).row == change.row ? nil : change
    }

    /// A change of nothing in a plan's row, or else in the last one.
    func unchanged(_ subject: RowChange.Subject, plan: PlanID? = nil) -> RowChange {
        var row: PlanRow = plan.flatMap(row(of:)) ?? rows.last
        if let plan, plan != row.plan {
            row = PlanRow(plan: plan, limit: nil)
            row.leftAt = billed.start
        }
        var change = RowChange(subject, of: row, in: self)
        change.usedAfter = rows.used
        return change
    }
}

extension RecordedWindow {
    init(_ window: KeptWindow, of account: borrowing Account) {
        self.init(billed: window.billed, rows: Splitter.rows(of: window, in: account))
    }
}

/// Compares the rows that a key has before and after an operation.
package struct RowComparison {
    /// The row that an operation is about. It gets a change even if it is the same as before.
    package struct Focus {
        /// A time in its window.
        let time: Int64
        /// Nil for the window's last plan.
        let plan: PlanID?

        package init(time: Int64, plan: PlanID?) {
            self.time = time
            self.plan = plan
        }
    }

    /// The windows that a key's counter has.
    private struct Latest {
        /// Oldest first.
        let ended: [KeptWindow]
        /// It need not have opened.
        let present: KeptWindow
        let period: Period
        /// Whether the present window has dates that stay, whenever its first request comes.
        let isDated: Bool
        let mayStartLate: Bool
    }

    private let journal: UInt64
    private let policy: AccountPolicy
    private let now: Moment

    /// `journal` is the ``AccountPolicy/journal`` of `policy`.
    package init(in journal: UInt64, under policy: AccountPolicy, at now: Moment) {
        self.journal = journal
        self.policy = policy
        self.now = now
    }

    package func changes(from old: Account, to new: Account, focus: Focus?) -> [RowChange] {
        precondition(old.id == new.id, "the rows of two keys would be mixed")
        let earlier: Latest = latest(of: old)
        let later: Latest = latest(of: new)
        let readsKept: Bool =
            new.hasChanged(.kept) || new.hasChanged(.splits) || later.mayStartLate || earlier.present.used == 0
            || later.present.used == 0 || focus?.time ?? .max < (later.ended.first ?? later.present).billed.start
        var before: [RecordedWindow] = windows(earlier, of: old, withKept: readsKept)
        let after: [RecordedWindow] = windows(later, of: new, withKept: readsKept)

        // A call is not to blame for what a new limit has done to the overage, so that comes first.
        let followed: [RowChange] = follow(&before[before.count - 1], to: after[after.count - 1])
        var changed: [RowChange] = changes(from: before, to: after)
        if beginsWindow(later, after: earlier) { changed.append(after[after.count - 1].unchanged(.window)) }
        if let focus, !changed.contains(where: { $0.subject == .usage }) {
            let own: RecordedWindow? = after.last { $0.billed.start <= focus.time && focus.time < $0.billed.end }
            let nothing: RowChange = (own ?? after[after.count - 1]).unchanged(.usage, plan: focus.plan)
            changed.removeAll { $0.subject == .limit && $0.plan == nothing.plan && $0.row == nothing.row }
            changed.append(nothing)
        }
        if !followed.isEmpty { changed = followed + changed }
        for i in changed.indices where later.mayStartLate || changed[i].row.start != later.present.billed.start {
            changed[i].shownStart = shownStart(of: changed[i].row.start, in: new, later)
        }
        return changed
    }

    private func changes(from before: [RecordedWindow], to after: [RecordedWindow]) -> [RowChange] {
        if before.count == 1, after.count == 1, before[0].billed.start == after[0].billed.start {
            return after[0].changes(since: before[0])
        }
        // A window without usage is not kept.
        let emptied: [RowChange] = before.filter { old in !after.contains { $0.billed.start == old.billed.start } }
            .flatMap { old in
                var empty = KeptWindow(counter: journal, used: 0, billed: old.billed)
                empty.billed.fromCredits = 0
                let rows = WindowRows(of: empty, stored: [], now.semantics)
                return RecordedWindow(billed: old.billed, rows: rows).changes(since: old)
            }
        var unmatched: [RecordedWindow] = before
        return after.reduce(into: emptied) { all, new in
            let place: Int? = unmatched.firstIndex { $0.billed.start == new.billed.start }
            all += new.changes(since: place.map { unmatched.remove(at: $0) })
        }
    }

    /// Gives the present window its new plan and limit, without a new grant, if that changes its overage.
    private func follow(_ old: inout RecordedWindow, to new: RecordedWindow) -> [RowChange] {
        guard old.billed.start == new.billed.start,
            old.billed.plan != new.billed.plan || old.billed.limit != new.billed.limit
        else { return [] }
        var followed: RecordedWindow = old
        let granted: Int64 = max(0, new.billed.granted - old.billed.granted)
        followed.rows.follow(new.billed.plan, limit: new.rows.last.limit.map { max(0, $0 - granted) }, at: now.time)
        guard followed.rows.overage != old.rows.overage || followed.rows.forgiven != old.rows.forgiven else {
            return []
        }
        var changes: [RowChange] = followed.changes(since: old)
        for i in changes.indices { changes[i].subject = .limit }
        old = followed
        return changes
    }

    /// A window that a call opens has that call's line. One that a request begins needs a line of its own.
    private func beginsWindow(_ new: Latest, after old: Latest) -> Bool {
        guard new.isDated, new.present.used == 0, new.present.billed.granted == 0 else { return false }
        return old.present.billed.start != new.present.billed.start
            || !old.isDated && new.present.billed.start == now.time
    }

    private func shownStart(of start: Int64, in account: Account, _ latest: Latest) -> Int64 {
        guard account.kept != nil else { return start }
        let rows: [WindowUsage] = windows(latest, of: account, withKept: true).flatMap { window in
            window.rows.usage(in: window.billed, per: latest.period).map(\.usage).filter {
                $0.used > 0 || $0.start == start
            }
        }
        return rows.datedApart.first { $0.start == start }?.shownStart ?? start
    }

    // MARK: A key's windows

    private func windows(_ latest: Latest, of account: Account, withKept: Bool) -> [RecordedWindow] {
        var ended: [KeptWindow] = latest.ended
        if withKept, let kept = account.kept { ended = kept.all.filter { $0.counter == journal } + ended }
        var all: [RecordedWindow] = []
        // That a window expires is no change.
        for window in ended where window.used > 0 && policy.keeps(window, at: now.clock) {
            all.append(RecordedWindow(window, of: account))
        }
        all.append(RecordedWindow(latest.present, of: account))
        return all
    }

    private func latest(of account: Account) -> Latest {
        let (terms, period): (CounterTerms, Period) = account.counter(ofJournal: journal, under: policy, at: now)
        let tally: Tally = account[counter: terms.id]
        let window: Window = tally.window(terms, at: now)
        let bill: Bill = tally.bill(of: window, at: now)
        var windows: [KeptWindow] = tally.windows(displacedBy: window, at: now)
        if window.counter.previousUsed > 0 {
            windows.append(KeptWindow(counter: journal, used: window.counter.previousUsed, billed: bill.previous))
        }
        var present: KeptWindow = tally.recorded(window, per: period)
        present.billed.start = bill.current.start
        return Latest(
            ended: windows, present: present, period: period,
            isDated: window.isOpen || terms.isFixed && now.time < window.stored?.end ?? 0,
            mayStartLate: window.counter.previousUsed > 0 && bill.followsBriefWindow(per: period))
    }
}

extension Account {
    /// The counter of the period that its rule's journal explains.
    func counter(ofJournal journal: UInt64, under policy: AccountPolicy, at now: Moment) -> (
        terms: CounterTerms, period: Period
    ) {
        let all: ShortList<CounterTerms> = counters(requesting: name?.plan ?? .none, at: now.time)
        // A snapshot may give a key two quotas for one period. Then its counters can lack another one.
        let found: CounterTerms? =
            all.first { $0.period?.counter == journal }
            ?? policy.periods.first { $0.counter == journal }.map {
                CounterTerms($0, quota: nil, of: id, limit: LimitNumber(rule: setting.rule))
            }
        guard let terms = found, let period = terms.period else {
            preconditionFailure("the journal of rule '\(policy.name)' explains a period that the rule lacks")
        }
        return (terms, period)
    }
}
