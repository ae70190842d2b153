package import MillraceLimiterCore

/// What an operation knows of a rule's key.
package struct Customer: Sendable {
    /// Embedded clients of earlier releases do not send it.
    package var key: KeyBytes?
    /// The plan that a request names; nil for other operations.
    package var plan: PlanID?

    package init(key: KeyBytes?, plan: PlanID? = nil) { (self.key, self.plan) = (key, plan) }
}

/// Writes windows into an account, and keeps its name, its bills and its kept windows in step with its counters.
///
/// A counter has a key's latest window and the one before it. When a later window opens, older ones move to the kept
/// windows. A silent key keeps its counter instead, so no export depends on a sweep (docs/internals/log.md, "Kept
/// windows").
package struct Bookkeeper {
    private let now: Moment

    /// About a hundred windows that requests have ended.
    private static let crowdedBytes: Int = 1_024

    package init(at now: Moment) { self.now = now }

    /// Stores a window that has changed. Most requests change only its counter. A caller's window has no `customer`.
    func store(_ window: Window, of customer: Customer?, in account: inout Account) {
        let terms: CounterTerms = window.terms
        precondition(customer == nil || !terms.limit.isOfCaller, "a caller's window would get onto a bill")
        let isSame: Bool = window.counter.end == window.stored?.end && window.stored?.isReset == false
        var counter: Counter = isSame ? window.counter : dated(window.counter, by: terms, of: customer, in: &account)
        if !isSame { keep(displacedBy: window, of: customer, in: &account) }
        if let customer, !now.semantics.keepsNoNames {
            let stamp: UInt64 = terms.stamp(
                of: window.counter, requested: customer.plan, fromCredits: window.fromCredits,
                isMarked: window.exempt > 0 && now.semantics.stampsExemptTokens)
            let isOutdated: Bool = counter.stamp != stamp || !isSame
            if isOutdated { counter.stamp = name(&account, as: customer, usedUntil: counter.keptUntil) ? stamp : 0 }
            if let slide = window.slide {
                account[counter: terms.id].slide = Slide(
                    usage: slide.usage, length: slide.length, keptUntil: counter.keptUntil)
            } else if isOutdated {
                if isSame { noteRows(before: window, in: &account) }
                writeBill(of: window, as: counter, in: &account)
            }
        }
        account[counter: terms.id].counter = counter
    }

    /// Keeps the rows that a window has so far, if they would no longer follow from its totals: its plan or its limit
    /// is about to change, or credits are about to pay on top of overage.
    private func noteRows(before window: Window, in account: inout Account) {
        guard !now.semantics.billsWholeWindows, window.hasRows, window.stored?.used ?? 0 > 0,
            let period = window.terms.period
        else { return }
        var next: KeptWindow = account[counter: window.terms.id].recorded(window, per: period)
        let changesTerms: Bool = !account[counter: window.terms.id].hasPlanAndLimit(of: window)
        let paysCredits: Bool = window.fromCredits > next.billed.fromCredits && !now.semantics.ignoresMarks
        let mayHaveOverage: Bool = account.splits != nil || next.used - next.billed.fromCredits > next.billed.limit
        guard changesTerms || paysCredits && mayHaveOverage else { return }

        let splitter = Splitter(at: now)
        var rows: WindowRows = splitter.rows(of: window, per: period, in: account)
        let isMarked: Bool = paysCredits && rows.markOverage(at: now.time)
        guard changesTerms || isMarked else { return }
        next.billed.plan = window.terms.plan
        next.billed.limit = window.limit ?? -1
        next.billed.isFree = window.terms.isFree
        splitter.store(rows, of: next, in: &account)
    }

    private func writeBill(of window: Window, as counter: Counter, in account: inout Account) {
        let terms: CounterTerms = window.terms
        let bill: Bill = account[counter: terms.id].bill(of: window, keptUntil: counter.keptUntil, at: now)
        if account[counter: terms.id].told?.limit == 0, !now.semantics.notifiesOnlyOnce,
            case let limit = account[counter: terms.id].toldLimit, limit != bill.current.limit
        {
            account[counter: terms.id].told?.limit = limit
        }
        account[counter: terms.id].ownBill = bill
        if terms.mayShare(bill, of: counter) { account.effects.append(.shareBill(bill, of: counter, terms.id)) }
        if terms.plan != .none { account.effects.append(.namePlan(terms.plan)) }
    }

    /// A counter that has just opened its window, with the time until which it is kept.
    func dated(_ new: Counter, by terms: CounterTerms, of customer: Customer?, in account: inout Account)
        -> Counter
    {
        let keepsEnds: Bool = !now.semantics.movesWindowEnds
        guard !now.semantics.keepsOneWindow, terms.period?.isSliding == false, let policy = account.policy else {
            return terms.stored(new, keepsEnds: keepsEnds)
        }
        return terms.stored(
            new, keepsEnds: keepsEnds, keptBy: account.policy(policy, keeping: new.end, as: customer?.key))
    }

    /// Removes a counter. Its ended windows stay.
    func remove(_ window: Window, of customer: Customer?, in account: inout Account) {
        keep(displacedBy: window, of: customer, in: &account)
        account[counter: window.terms.id].counter = nil
    }

    // MARK: Names

    /// Keeps an account's name for as long as it has anything. Returns false if the name is not known.
    @discardableResult
    package func name(_ account: inout Account, as customer: Customer, usedUntil: UInt32 = 0) -> Bool {
        guard !now.semantics.keepsNoNames, var name = account.name ?? newName(of: account, as: customer) else {
            return false
        }
        if let old = account.plan, old.rule == 0 {
            account.plan = StoredPlan(plan: old.plan, rule: account.setting.rule)
        }
        let isHeld: Bool = account.plan != nil || account.terms != nil || account.planEnd != nil
        name.heldUntil = isHeld ? .max : UInt32((account.block?.until ?? 0) >> 31)
        (name.usedUntil, name.plan) = (max(name.usedUntil, usedUntil), customer.plan ?? name.plan)
        account.name = now.clock.isPast(name.keptUntil) ? nil : name
        return true
    }

    /// An embedded client could send any key with any account.
    private func newName(of account: Account, as customer: Customer) -> AccountName? {
        customer.key?.withBytes { bytes in
            guard now.account(of: bytes.bytes, rule: account.setting.rule) == account.id else { return nil }
            let plan: PlanID = customer.plan ?? account.policy?.plan(ofAddress: Array(bytes)) ?? .none
            return AccountName(key: KeyBytes(copying: bytes), rule: account.setting.rule, plan: plan)
        }
    }

    /// Names an account with all its counters, and puts its present limits on the bills of its open windows.
    package func update(_ account: inout Account, as customer: Customer) {
        guard name(&account, as: customer) else { return }
        for terms in account.counters(requesting: customer.plan ?? account.name?.plan ?? .none, at: now.time) {
            let window: Window = account.window(terms, at: now)
            if window.isOpen {
                store(window, of: customer, in: &account)
            } else if var ended = window.stored, ended.stamp == 0,
                name(&account, as: customer, usedUntil: ended.keptUntil)
            {
                ended.stamp = 1
                account[counter: terms.id].counter = ended
            }
        }
    }

    // MARK: Ended windows

    private func keep(displacedBy window: Window, of customer: Customer?, in account: inout Account) {
        keep(account[counter: window.terms.id].windows(displacedBy: window, at: now), of: customer, in: &account)
    }

    /// Adds windows to those of a key, unless its rule keeps none that old.
    func keep(_ windows: [KeptWindow], of customer: Customer?, in account: inout Account) {
        guard let last = windows.last, let customer, let ofRule = account.policy,
            case let policy = account.policy(ofRule, keeping: last.billed.end, as: customer.key),
            windows.contains(where: { policy.span(ofCounter: $0.counter) != nil && policy.keeps($0, at: now.clock) })
        else { return }
        account.kept = KeptWindows((account.kept?.all ?? []) + windows, under: policy, at: now.clock)
        name(&account, as: customer, usedUntil: account.kept?.keptUntil ?? 0)
    }

    /// Ends an open window, and begins a whole one. The bill of the ended window stays as it was recorded.
    ///
    /// If it `isReset`, the new window stays closed until a request opens it. An application may reset a key at each
    /// login. So if the key has many windows already, the ended one extends the window before it, unless that is final.
    func beginWindow(
        _ terms: CounterTerms, per period: Period, of customer: Customer, isReset: Bool = false,
        in account: inout Account
    ) {
        let (tally, old): (Tally, Window) = (account[counter: terms.id], account.window(terms, at: now))
        guard old.isOpen || terms.hasWindows else { return }
        if !now.semantics.chargesLateCommitsNow { account.effects.append(.changeHolds(.endWindows(at: now.time))) }
        var bill: Bill = tally.bill(of: old, at: now)
        var leaving: [KeptWindow] = tally.windows(displacedBy: old, at: now)
        var counter = Counter(start: now.time, end: terms.end(ofWindowAt: now.time), limit: terms.limit)
        (counter.previousUsed, counter.era, counter.stamp) = (old.counter.previousUsed, now.steps.era, 1)
        // A window without usage has no row, and does not push the one before it out of its export.
        if old.counter.used > 0 {
            let before = KeptWindow(counter: period.counter, used: counter.previousUsed, billed: bill.previous)
            var ended: KeptWindow = tally.recorded(old, per: period)
            ended.billed.end = now.time
            if isReset, before.used > 0, account.kept?.bytes.count ?? 0 > Bookkeeper.crowdedBytes,
                !before.billed.hasRoundEnd, !now.closing.isClosed(before.billed.end, of: terms.period, at: now.clock)
            {
                ended = Splitter(at: now).join(before, ended, in: &account)
            } else if before.used > 0 {
                leaving.append(before)
            }
            (counter.previousUsed, bill.previous) = (ended.used, ended.billed)
        }
        counter = dated(counter, by: terms, of: customer, in: &account)
        (bill.current, bill.keptUntil) = (terms.billed(counter, end: counter.end), counter.keptUntil)
        bill.current.start = now.time
        keep(leaving, of: customer, in: &account)
        name(&account, as: customer, usedUntil: counter.keptUntil)
        counter.isReset = isReset
        account[counter: terms.id].ownBill = bill
        account[counter: terms.id].counter = counter
        // The next window has its own notices, even if it has the same end.
        account[counter: terms.id].told = nil
    }

    /// Takes back the window that has begun at `time`, because the clock was set back before that.
    func undoWindow(begunAt time: Int64, _ terms: CounterTerms, per period: Period, in account: inout Account) {
        let window: Window = account.window(terms, at: now)
        guard window.isOpen, var bill = account[counter: terms.id].bill(of: window.counter) else { return }
        var counter: Counter = window.counter
        if counter.previousUsed > 0, bill.previous.end == time {
            let before = KeptWindow(counter: period.counter, used: counter.previousUsed, billed: bill.previous)
            let both: KeptWindow = Splitter(at: now).join(
                before, account[counter: terms.id].recorded(window, per: period), in: &account)
            (counter.used, counter.previousUsed, counter.start) = (both.used, 0, both.billed.start)
            counter.granted = min(Quota.maximumTokens, counter.granted + before.billed.granted)
            if !terms.isFixed { counter.end = terms.end(ofWindowAt: counter.start) }
            (bill.current, bill.previous) = (both.billed, terms.billed(unusedUntil: both.billed.start))
            bill.current.end = counter.end
        } else if bill.current.start == time {
            bill.current.start = counter.previousUsed > 0 ? bill.previous.end : terms.start(ofWindowEnding: counter.end)
        }
        counter.stamp = 1
        account[counter: terms.id].ownBill = bill
        account[counter: terms.id].counter = counter
    }

    /// Gives a key's counters back the windows that a leap of the clock has displaced. Call it when the leap is undone.
    package func reopenKeptWindows(of account: inout Account) {
        guard let name = account.name, let policy = account.policy, var rest = account.kept?.all else { return }
        for (terms, period) in account.counters(requesting: name.plan, at: now.time).withWindows where terms.isFixed {
            func take(ending end: Int64) -> KeptWindow? {
                let place: Int? = rest.firstIndex { $0.counter == period.counter && $0.billed.end == end }
                return place.map { rest.remove(at: $0) }
            }
            let window: Window = account.window(terms, at: now)
            guard window.isOpen, window.counter.previousUsed == 0 else { continue }
            var counter: Counter = window.counter
            var bill: Bill = account[counter: terms.id].bill(of: window, keptUntil: counter.keptUntil, at: now)
            let current: KeptWindow? = take(ending: counter.end)
            let previous: KeptWindow? = take(ending: current?.billed.start ?? bill.current.start)
            guard current != nil || previous != nil else { continue }
            if let current {
                counter.used = (Amount(counter.used) + current.used).value
                (counter.start, bill.current.start) = (current.billed.start, current.billed.start)
                // The bill of the wrong window may have this one as its previous, and then has its credits already.
                if now.semantics.billsWholeWindows || account[counter: terms.id].ownBill?.previous.end != counter.end {
                    bill.current.fromCredits = (Amount(bill.current.fromCredits) + current.billed.fromCredits).value
                }
                // A kept window has its grants only as a part of its limit.
                if current.billed.plan == terms.plan, let tokens = terms.tokens {
                    counter.granted = min(Quota.maximumTokens, max(counter.granted, current.billed.limit - tokens))
                }
            }
            if let previous { (counter.previousUsed, bill.previous) = (previous.used, previous.billed) }
            counter.stamp = 1
            account[counter: terms.id].ownBill = bill
            account[counter: terms.id].counter = counter
        }
        account.kept = KeptWindows(rest, under: policy, at: now.clock)
    }
}
