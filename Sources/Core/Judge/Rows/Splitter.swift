import MillraceLimiterCore

/// Reads the ``WindowRows`` of an account, and writes them back. Its callers change the windows' totals to match.
package struct Splitter {
    private let now: Moment

    package init(at now: Moment) { self.now = now }

    /// The rows of a window under the plan and the limit on its bill.
    package static func rows(of window: KeptWindow, in account: borrowing Account) -> WindowRows {
        let stored: [PlanRow] = account.splits?.all.filter { $0.belongs(to: window) }.flatMap(\.rows) ?? []
        return WindowRows(of: window, stored: stored, account.setting.semantics)
    }

    /// The rows of the present window under the key's present plan, which its bill may not have yet.
    func rows(of window: Window, per period: Period, in account: borrowing Account) -> WindowRows {
        let recorded: KeptWindow = account[counter: window.terms.id].recorded(window, per: period)
        var rows: WindowRows = Splitter.rows(of: recorded, in: account)
        let grant: Int64 = max(0, window.counter.granted - recorded.billed.granted)
        rows.follow(window.terms.plan, limit: window.limit, grant: grant, at: now.time)
        return rows
    }

    /// Stores the rows of a window that has their totals, unless they follow from those.
    func store(_ rows: WindowRows, of window: KeptWindow, in account: inout Account) {
        assert(rows.used == window.used, "rows with \(rows.used) tokens for a window with \(window.used)")
        var filled: [PlanRow] = rows.all.filter { $0.used > 0 }
        if rows.last.used > 0 { filled[filled.count - 1].leftAt = now.time }
        let derived = WindowRows(of: window, stored: [], now.semantics)
        let follows: Bool = derived.all.filter { $0.used > 0 } == rows.all.filter { $0.used > 0 }
        store(follows ? [] : filled, of: window, in: &account)
    }

    /// Makes one window of two that follow each other. Each row keeps what has paid for it.
    func join(_ earlier: KeptWindow, _ later: KeptWindow, in account: inout Account) -> KeptWindow {
        precondition(earlier.counter == later.counter, "windows of two periods would be joined")
        var rows: [PlanRow] = []
        for window in [earlier, later] {
            rows += Splitter.rows(of: window, in: account).all
            rows[rows.count - 1].leftAt = min(window.billed.end, now.time)
        }
        var both: KeptWindow = later
        (both.used, both.billed.start) = ((Amount(earlier.used) + later.used).value, earlier.billed.start)
        both.billed.fromCredits = (Amount(earlier.billed.fromCredits) + later.billed.fromCredits).value
        store(rows, of: both, in: &account)
        store(Splitter.rows(of: both, in: account), of: both, in: &account)
        return both
    }

    private func store(_ rows: [PlanRow], of window: KeptWindow, in account: inout Account) {
        let old: [SplitWindow] = account.splits?.all ?? []
        var all: [SplitWindow] = old.filter { !$0.belongs(to: window) && !now.clock.isPast($0.keptUntil) }
        if !rows.isEmpty {
            var new = SplitWindow(
                counter: window.counter, start: window.billed.start, end: window.billed.end,
                keptUntil: old.first { $0.belongs(to: window) }?.keptUntil ?? 0, rows: rows)
            new.keep(under: account.policy)
            all.append(new)
        }
        if !all.isEmpty || !old.isEmpty { account.splits = SplitWindows(all) }
    }

    /// Lets a key's rows stay for as long as its rule says now.
    static func extend(in account: inout Account) {
        guard var all = account.splits?.all else { return }
        for i in all.indices { all[i].keep(under: account.policy) }
        account.splits = SplitWindows(all)
    }

    // MARK: Tokens that come back

    /// Takes tokens off a window's ``WindowRows``, and settles those.
    /// Returns the window afterwards. The key must get the credits by which that differs.
    func takeOff(_ tokens: ReturnedTokens, from window: KeptWindow, holds: [PlanHold], in account: inout Account)
        -> KeptWindow
    {
        var (rows, after): (WindowRows, KeptWindow) = (Splitter.rows(of: window, in: account), window)
        after.billed.fromCredits -= rows.takeOff(tokens, holds: holds)
        after.billed.fromCredits -= rows.settle(holds: holds)
        after.used = rows.used
        store(rows, of: after, in: &account)
        return after
    }

    /// Lowers a window's usage to `used`, the latest tokens first. The credits that have paid for them stay spent.
    func replace(usageOf window: KeptWindow, by used: Int64, holds: [PlanHold], in account: inout Account) -> KeptWindow
    {
        var (rows, after): (WindowRows, KeptWindow) = (Splitter.rows(of: window, in: account), window)
        after.billed.fromCredits -= rows.release(holds)
        after.billed.fromCredits -= rows.takeOff(
            ReturnedTokens(count: max(0, window.used - used), paid: .max), holds: [])
        after.used = rows.used
        store(rows, of: after, in: &account)
        return after
    }
}

extension SplitWindow {
    /// A window stays in its counter for up to two more periods, however few its rule keeps.
    fileprivate mutating func keep(under policy: AccountPolicy?) {
        let length: Int64 = policy?.periods.first { $0.counter == counter }?.length ?? 0
        let span: Int64 = policy.flatMap { $0.span(ofCounter: counter) ?? $0.spans.max() } ?? 0
        keptUntil = max(keptUntil, UInt32(keeping: end, for: max(span, 3 * length)))
    }
}
