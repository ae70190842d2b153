import MillraceLimiterCore

// Keeps the names and bills of a rule's keys in step with their counters.

extension AccountTable {
    /// A key of a rule, as an operation names it.
    struct Customer {
        var account: BucketID
        var rule: UInt64
        /// Embedded clients of earlier releases do not send it.
        var key: KeyBytes?
        /// The plan that a request names; nil for other operations.
        var plan: PlanID?
    }

    /// Stores a window that has changed. Most requests change only its counter.
    mutating func store(_ window: Window, of customer: Customer?) {
        let terms: CounterTerms = window.terms
        let isKept: Bool = window.counter.end == window.stored?.end && window.stored?.isReset == false
        var counter: Counter = isKept ? window.counter : dated(window.counter, by: terms, rule: customer?.rule)
        if !isKept { keep(windows(displacedBy: window), of: customer) }
        if knowsCalls, let customer {
            let stamp: UInt64 = window.stamp(requested: customer.plan)
            let isOutdated: Bool = counter.stamp != stamp || !isKept
            if isOutdated { counter.stamp = name(customer, usedUntil: counter.keptUntil) ? stamp : 0 }
            if let usage = window.slide {
                books.store(
                    Slide(usage: usage, length: terms.period!.length, keptUntil: counter.keptUntil), as: terms.id)
            } else if isOutdated {
                let bill: Bill = bill(of: window, keptUntil: counter.keptUntil)
                let isOrdinary: Bool =
                    terms.isFixed && terms.credits == nil && counter.granted == 0 && bill.previous.granted == 0
                    && bill.current.hasRoundDates && (counter.previousUsed == 0 || bill.previous.hasRoundDates)
                books.bills.set(terms.id, to: isOrdinary && share(bill, of: counter) ? nil : bill)
                if terms.plan != .none, books.planNames[terms.plan] == nil,
                    books.planNames.count < KeyBooks.maximumPlanNames
                {
                    books.planNames[terms.plan] = policies[customer.rule]?.tiers.first { $0.id == terms.plan }?.name
                }
            }
        }
        keys.setCounter(terms.id, of: terms.account, to: counter)
    }

    /// Most keys of a plan have the same bill, so it is stored once. Returns false if this one differs.
    private mutating func share(_ bill: Bill, of counter: Counter) -> Bool {
        guard let id = counter.sharedBill else { return false }
        var own: Bill = bill
        if counter.previousUsed == 0 { own.previous = own.current }
        if let shared = books.bill(id, at: clock) {
            // It has a later time if its rule has kept more windows before.
            guard shared.current == own.current, shared.keptUntil >= own.keptUntil else { return false }
            if counter.previousUsed == 0 || shared.previous == own.previous { return true }
            // The first key that has a previous window fills it in.
            guard shared.previous == shared.current else { return false }
            own.keptUntil = shared.keptUntil
        }
        books.bills.set(id, to: own)
        return true
    }

    func storedBill(of counter: Counter, _ id: BucketID) -> Bill? {
        let bill: Bill? = books.bill(id, at: clock) ?? counter.sharedBill.flatMap { books.bill($0, at: clock) }
        return bill?.joined(ifEnding: counter.end)
    }

    /// The bill of a stored counter as it was last written. A counter from before log format 12 has none, and gets its
    /// dates from its period.
    func recordedBill(of counter: Counter, _ terms: CounterTerms) -> Bill {
        if let known = storedBill(of: counter, terms.id), known.current.end == counter.end { return known }
        let current: Bill.Window = terms.billed(counter, end: counter.end)
        return Bill(
            current: current, previous: terms.billed(Counter(start: 0, end: 0, limit: terms.limit), end: current.start),
            keptUntil: counter.keptUntil, isFixed: terms.isFixed)
    }

    /// A window's bill under the key's present limits.
    func bill(of window: Window, keptUntil: UInt32 = 0) -> Bill {
        let terms: CounterTerms = window.terms
        var current: Bill.Window = terms.billed(window.counter, end: window.counter.end)
        current.fromCredits = window.fromCredits
        var bill = Bill(current: current, previous: current, keptUntil: keptUntil, isFixed: terms.isFixed)
        guard let stored = window.stored else { return bill }
        let known: Bill? = storedBill(of: stored, terms.id).flatMap { $0.current.end == stored.end ? $0 : nil }
        if clock.time < stored.end {
            if let known, !stored.isReset { bill.current.start = known.current.start }
            bill.previous =
                known?.previous ?? terms.billed(Counter(start: 0, end: 0, limit: terms.limit), end: current.start)
            // A reset may have brought another calendar, but no two bills overlap.
            if stored.isReset, stored.previousUsed > 0 { bill.current.start = max(current.start, bill.previous.end) }
        } else {
            bill.previous = known?.current ?? terms.billed(stored, end: stored.end)
            if terms.isFixed, clock.time < terms.end(ofWindowAfter: stored.end) { bill.current.start = stored.end }
        }
        return bill
    }

    /// Keeps an account's name for as long as it has anything. Returns false if the name is not known.
    @discardableResult
    mutating func name(_ customer: Customer, usedUntil: UInt32 = 0) -> Bool {
        let (id, rule) = (customer.account, customer.rule)
        guard knowsCalls, var name = keys.name(of: id, at: clock) ?? newName(for: customer) else { return false }
        let plan: StoredPlan? = plans[id]
        if let plan, plan.rule == 0 { store(StoredPlan(plan: plan.plan, rule: rule), as: id) }
        let isHeld: Bool = plan != nil || books.terms[id] != nil || planEnds[id] != nil
        name.heldUntil = isHeld ? .max : UInt32((blockedUntil(id, at: clock) ?? 0) >> 31)
        (name.usedUntil, name.plan) = (max(name.usedUntil, usedUntil), customer.plan ?? name.plan)
        keys.setName(of: id, to: clock.isPast(name.keptUntil) ? nil : name)
        return true
    }

    /// An embedded client could send any key with any account.
    private func newName(for customer: Customer) -> AccountName? {
        customer.key?.withBytes { bytes in
            guard account(of: bytes.bytes, rule: customer.rule) == customer.account else { return nil }
            let plan: PlanID = customer.plan ?? policies[customer.rule]?.plan(ofAddress: Array(bytes)) ?? .none
            return AccountName(key: KeyBytes(copying: bytes), rule: customer.rule, plan: plan)
        }
    }

    /// Names an account with all its counters, and puts its present limits on the bills of its open windows.
    mutating func updateBooks(of customer: Customer) {
        guard name(customer), let policy = policies[customer.rule] else { return }
        let requested: PlanID = customer.plan ?? keys.name(of: customer.account, at: clock)?.plan ?? .none
        let plan: PlanID = tier(of: customer.account, in: policy, requested: requested).tier.id
        for terms in allCounters(of: customer.account, by: .rule(customer.rule, plan: plan)) {
            let window: Window = window(terms, at: clock)
            if window.isOpen {
                store(window, of: customer)
            } else if var ended = window.stored, ended.stamp == 0, name(customer, usedUntil: ended.keptUntil) {
                ended.stamp = 1
                keys.setCounter(terms.id, of: terms.account, to: ended)
            }
        }
    }
}

extension CounterTerms {
    /// A whole window with this end, under these terms.
    func billed(_ counter: Counter, end: Int64) -> Bill.Window {
        Bill.Window(
            start: start(ofWindowEnding: end), end: end, limit: limit(of: counter) ?? -1, plan: plan,
            granted: counter.granted)
    }
}

extension AccountTable.Window {
    /// A hash of what its bill and its name say. It is even, and never 0.
    fileprivate func stamp(requested: PlanID?) -> UInt64 {
        var state = SipState((terms.plan.rawValue, requested?.rawValue ?? .max))
        state.absorb(UInt64(limit ?? .max))
        state.absorb(UInt64(fromCredits))
        state.absorb(UInt64(counter.end) &+ (terms.period?.counter ?? 0))
        return state.finish64(rounds: 2) & ~1 | 2
    }
}
