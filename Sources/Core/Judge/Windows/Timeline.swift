import MillraceLimiterCore

/// All windows that a key has in one period, taken out of its counter and its kept windows so that their dates can
/// change. A replay needs that for the windows that requests have begun (docs/internals/log.md, "Replaying lines").
struct Timeline {
    private let terms: CounterTerms
    private let period: Period
    private let now: Moment
    /// Oldest first. Only the last one is stored if it has no usage.
    var windows: [KeptWindow]
    /// The counter that the key has had, with its bill.
    private let stored: (counter: Counter, bill: Bill)?
    /// The start of the window that ``arrange(from:to:)`` has made, if the key has lacked it.
    private var newStart: Int64?

    init(_ terms: CounterTerms, per period: Period, of account: Account, at now: Moment) {
        self.terms = terms
        self.period = period
        self.now = now
        stored = account.window(terms, at: now).stored.map {
            ($0, account[counter: terms.id].recordedBill(of: $0, terms))
        }
        windows = (account.kept?.all ?? []).filter { $0.counter == period.counter }
        guard let (counter, bill) = stored else { return }
        if counter.previousUsed > 0 {
            windows.append(KeptWindow(counter: period.counter, used: counter.previousUsed, billed: bill.previous))
        }
        windows.append(KeptWindow(counter: period.counter, used: counter.used, billed: bill.current))
    }

    func hasWindow(from start: Int64) -> Bool { windows.contains { $0.billed.start == start } }

    /// Gives the key a window with these dates, and returns its place in ``windows``.
    ///
    /// An earlier window ends at `start`. A later one goes if it has no usage, and otherwise ends the new one.
    mutating func arrange(from start: Int64, to end: Int64) -> Int {
        precondition(start < end && start <= now.time, "a window would be empty, or open in the future")
        var own = KeptWindow(counter: period.counter, used: 0, billed: terms.billed(unusedUntil: end))
        if let known = windows.lastIndex(where: { $0.billed.start == start }) {
            own = windows.remove(at: known)
        } else {
            newStart = start
        }
        var earlier: [KeptWindow] = windows.filter { $0.billed.start <= start && $0.used > 0 }
        for i in earlier.indices where earlier[i].billed.start < start {
            earlier[i].billed.end = min(earlier[i].billed.end, start)
        }
        let later: [KeptWindow] = windows.filter { $0.billed.start > start && ($0.used > 0 || $0.billed.start >= end) }
        own.billed.start = start
        own.billed.end = later.map(\.billed.start).reduce(end, min)
        windows = earlier + [own] + later
        return earlier.count
    }

    /// Writes the windows back. A new last window gets a part of the quota if it `isShort`, as after a change of the
    /// billing day.
    func store(isShort: Bool = false, of customer: Customer, in account: inout Account) {
        guard let latest = windows.last else { return }
        var older: [KeptWindow] = windows.dropLast().filter { $0.used > 0 }
        var counter: Counter = counter(of: latest, isShort: isShort)
        var bill = Bill(
            current: latest.billed, previous: terms.billed(unusedUntil: latest.billed.start), keptUntil: 0,
            isFixed: terms.isFixed)
        if let last = older.last, isPrevious(last, to: latest) {
            counter.previousUsed = last.used
            bill.previous = older.removeLast().billed
        }
        let bookkeeper = Bookkeeper(at: now)
        counter = bookkeeper.dated(counter, by: terms, of: customer, in: &account)
        bill.keptUntil = counter.keptUntil
        account[counter: terms.id].ownBill = bill
        account[counter: terms.id].counter = counter
        bookkeeper.name(&account, as: customer, usedUntil: counter.keptUntil)

        let kept: [KeptWindow] = account.kept?.all ?? []
        guard older != kept.filter({ $0.counter == period.counter }) else { return }
        account.kept = KeptWindows(
            kept.filter { $0.counter != period.counter }, keptUntil: account.kept?.keptUntil ?? 0)
        bookkeeper.keep(older, of: customer, in: &account)
    }

    /// The time from which tokens that were counted can come back to a window.
    func startOfReturns(to window: KeptWindow) -> Int64 {
        window == windows.last ? counter(of: window, isShort: false).start : window.billed.start
    }

    private func isPrevious(_ window: KeptWindow, to latest: KeptWindow) -> Bool {
        latest.billed.start < terms.end(ofWindowAfter: window.billed.end)
            || stored?.bill.previous.start == window.billed.start && stored?.bill.current.start == latest.billed.start
    }

    /// The counter of a window that comes last.
    func counter(of window: KeptWindow, isShort: Bool) -> Counter {
        let billed: Bill.Window = window.billed
        var counter = Counter(start: billed.start, end: billed.end, limit: terms.limit)
        if let stored, stored.bill.current.start == billed.start {
            counter = stored.counter
        } else if billed.start == newStart {
            // Calls since the restore have counted in the window before, so nothing of them may come back to this one.
            counter.start = min(now.time, billed.end - 1)
            if isShort { terms.shorten(&counter, toBeginAt: billed.start) }
        }
        counter.end = billed.end
        counter.used = window.used
        counter.previousUsed = 0
        counter.granted = billed.granted
        counter.isReset = counter.isReset && window.used == 0 && billed.granted == 0
        counter.era = now.steps.era
        counter.stamp = 1
        return counter
    }
}
