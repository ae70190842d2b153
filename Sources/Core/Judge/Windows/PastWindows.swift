import MillraceLimiterCore

/// Changes a key's window of one period at any time up to the present, wherever that is stored: in the counter, as its
/// previous one, or among the kept ones.
struct PastWindows {
    /// Gets the window, and the time from which tokens that were counted can come back to it.
    typealias Change = (_ window: inout KeptWindow, _ start: Int64, _ account: inout Account) -> Void

    private let terms: CounterTerms
    private let customer: Customer
    private let now: Moment
    /// The ``Period/counter`` of its windows.
    private let period: UInt64
    private let policy: AccountPolicy
    /// A time at which a window is known to have ended, even if the key no longer has that window.
    var knownEnd: Int64?

    init(_ terms: CounterTerms, per period: Period, of customer: Customer, under policy: AccountPolicy, at now: Moment)
    {
        (self.terms, self.period, self.customer, self.policy, self.now) = (terms, period.counter, customer, policy, now)
    }

    /// The end of the window that the key has or would have at a time; nil if the rule would no longer keep that.
    func end(ofWindowAt time: Int64, in account: inout Account) -> Int64? {
        let windows: [KeptWindow] = all(of: account)
        return (windows.last { $0.contains(time) } ?? missingWindow(at: time, among: windows, of: &account))?.billed.end
    }

    /// If the key has no window at `time`, one `opens`, unless the rule would no longer keep it.
    func change(at time: Int64, opens: Bool, in account: inout Account, _ change: Change) {
        precondition(time <= now.time, "a window would open in the future")
        var windows: [KeptWindow] = all(of: account)
        if !windows.contains(where: { $0.contains(time) }) {
            guard opens, let new = missingWindow(at: time, among: windows, of: &account) else { return }
            guard windows.last?.billed.end ?? 0 <= time, isAfterCounter(time, of: account),
                new.billed.end != knownEnd
            else {
                return insert(new, into: &account, change)
            }
            // It opens as a call would have opened it then.
            var then: Moment = now
            then.clock.time = time
            Bookkeeper(at: then).store(account.window(terms, at: then), of: customer, in: &account)
            windows = all(of: account)
        }
        guard var window = windows.last(where: { $0.contains(time) }) else { return }
        let (stored, old): ((counter: Counter, bill: Bill)?, KeptWindow) = (stored(in: account), window)
        let latest: Counter? = stored.flatMap {
            !$0.counter.isReset && $0.bill.current == old.billed ? $0.counter : nil
        }
        let isLatest: Bool = latest != nil
        change(&window, latest?.start ?? window.billed.start, &account)
        if var (counter, bill) = stored, isLatest || counter.previousUsed > 0 && bill.previous == old.billed {
            if isLatest {
                (counter.used, bill.current) = (window.used, window.billed)
            } else {
                (counter.previousUsed, bill.previous) = (window.used, window.billed)
            }
            store(counter, bill, in: &account)
        } else if let kept = account.kept {
            account.kept = KeptWindows(kept.all.map { $0 == old ? window : $0 }, keptUntil: kept.keptUntil)
        }
    }

    /// Oldest first.
    private func all(of account: Account) -> [KeptWindow] {
        var windows: [KeptWindow] = (account.kept?.all ?? []).filter { $0.counter == period }
        guard let (counter, bill) = stored(in: account) else { return windows }
        if counter.previousUsed > 0 {
            windows.append(KeptWindow(counter: period, used: counter.previousUsed, billed: bill.previous))
        }
        if !counter.isReset { windows.append(KeptWindow(counter: period, used: counter.used, billed: bill.current)) }
        return windows.sorted { $0.billed.end < $1.billed.end }
    }

    private func stored(in account: Account) -> (counter: Counter, bill: Bill)? {
        account.window(terms, at: now).stored.map { ($0, account[counter: terms.id].recordedBill(of: $0, terms)) }
    }

    private func store(_ changed: Counter, _ bill: Bill, in account: inout Account) {
        var counter: Counter = changed
        counter.outdateBill()
        account[counter: terms.id].ownBill = bill
        account[counter: terms.id].counter = counter
    }

    /// After a reset, a counter has the dates of a window that is still to open.
    private func isAfterCounter(_ time: Int64, of account: Account) -> Bool {
        stored(in: account).map { $0.bill.current.start <= time } ?? true
    }

    /// The empty window at a time, cut to fit between the others; nil if it is too old to be kept.
    private func missingWindow(at time: Int64, among others: [KeptWindow], of account: inout Account) -> KeptWindow? {
        var billed: Bill.Window = terms.billed(unusedUntil: terms.end(ofWindowAt: time))
        if let knownEnd, knownEnd > time { billed.end = min(billed.end, knownEnd) }
        for other in others.map(\.billed) + (stored(in: account).map { [$0.bill.current] } ?? []) {
            if other.end <= time { billed.start = max(billed.start, other.end) }
            if other.start > time { billed.end = min(billed.end, other.start) }
        }
        let window = KeptWindow(counter: period, used: 0, billed: billed)
        let keeping: AccountPolicy = account.policy(policy, keeping: billed.end, as: customer.key)
        return keeping.keeps(window, at: now.clock) ? window : nil
    }

    /// Adds a window that lies before the counter's.
    private func insert(_ empty: KeptWindow, into account: inout Account, _ change: Change) {
        var window: KeptWindow = empty
        change(&window, window.billed.start, &account)
        guard var (counter, bill) = stored(in: account), counter.previousUsed == 0,
            bill.current.start < terms.end(ofWindowAfter: window.billed.end)
        else { return Bookkeeper(at: now).keep([window], of: customer, in: &account) }
        (counter.previousUsed, bill.previous) = (window.used, window.billed)
        store(counter, bill, in: &account)
    }
}

extension KeptWindow {
    fileprivate func contains(_ time: Int64) -> Bool { billed.start <= time && time < billed.end }
}
