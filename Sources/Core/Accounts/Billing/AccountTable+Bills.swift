import LimiterCore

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
        var counter: Counter = isKept ? window.counter : terms.stored(window.counter, keepsEnds: knowsCalls)
        if knowsCalls, let customer {
            let stamp: UInt64 = window.stamp(requested: customer.plan)
            if let usage = window.slide {
                books.store(
                    Slide(usage: usage, length: terms.period!.length, keptUntil: counter.keptUntil), as: terms.id)
            } else if counter.stamp != stamp || !isKept {
                books.bills.set(terms.id, to: bill(of: window, keptUntil: counter.keptUntil))
                if terms.plan != .none, books.planNames[terms.plan] == nil,
                    books.planNames.count < KeyBooks.maximumPlanNames
                {
                    books.planNames[terms.plan] = policies[customer.rule]?.tiers.first { $0.id == terms.plan }?.name
                }
            }
            if counter.stamp != stamp || !isKept {
                counter.stamp = name(customer, usedUntil: counter.keptUntil) ? stamp : 0
            }
        }
        store(counter, as: terms.id)
    }

    func storedBill(_ id: BucketID, at clock: ClusterClock) -> Bill? {
        books.bills[id].flatMap { clock.isPast($0.keptUntil) ? nil : $0 }
    }

    /// A window's bill. A counter from before log format 12 has none, and gets its dates from its period.
    func bill(of window: Window, keptUntil: UInt32 = 0) -> Bill {
        let terms: CounterTerms = window.terms
        func billed(_ counter: Counter, end: Int64) -> Bill.Window {
            Bill.Window(
                start: terms.start(ofWindowEnding: end), end: end, limit: terms.limit(of: counter) ?? -1,
                plan: terms.plan)
        }
        var current: Bill.Window = billed(window.counter, end: window.counter.end)
        current.fromCredits = window.fromCredits
        var bill = Bill(current: current, previous: current, keptUntil: keptUntil, isFixed: terms.isFixed)
        guard let stored = window.stored else { return bill }
        let known: Bill? = storedBill(terms.id, at: clock).flatMap { $0.current.end == stored.end ? $0 : nil }
        if clock.time < stored.end {
            if let known, !stored.isReset { bill.current.start = known.current.start }
            bill.previous = known?.previous ?? billed(Counter(start: 0, end: 0, limit: terms.limit), end: current.start)
        } else {
            bill.previous = known?.current ?? billed(stored, end: stored.end)
            if terms.isFixed, clock.time < terms.end(ofWindowAfter: stored.end) { bill.current.start = stored.end }
        }
        return bill
    }

    /// Keeps an account's name for as long as it has anything. Returns false if the name is not known.
    @discardableResult
    mutating func name(_ customer: Customer, usedUntil: UInt32 = 0) -> Bool {
        let (id, rule) = (customer.account, customer.rule)
        guard knowsCalls, var name = books.name(of: id, at: clock) ?? newName(for: customer) else { return false }
        let plan: StoredPlan? = plans[id]
        if let plan, plan.rule == 0 { store(StoredPlan(plan: plan.plan, rule: rule), as: id) }
        name.heldUntil = plan != nil || books.terms[id] != nil ? .max : UInt32((blockedUntil(id, at: clock) ?? 0) >> 31)
        (name.usedUntil, name.plan) = (max(name.usedUntil, usedUntil), customer.plan ?? name.plan)
        books.store(clock.isPast(name.keptUntil) ? nil : name, as: id)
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
        let requested: PlanID = customer.plan ?? books.name(of: customer.account, at: clock)?.plan ?? .none
        let plan: PlanID = tier(of: customer.account, in: policy, requested: requested).tier.id
        for terms in allCounters(of: customer.account, by: .rule(customer.rule, plan: plan)) {
            let window: Window = window(terms, at: clock)
            if window.isOpen {
                store(window, of: customer)
            } else if var ended = window.stored, ended.stamp == 0, name(customer, usedUntil: ended.keptUntil) {
                ended.stamp = 1
                store(ended, as: terms.id)
            }
        }
    }
}

extension AccountTable.Window {
    /// A hash of what its bill and its name say. It is never 0.
    fileprivate func stamp(requested: PlanID?) -> UInt64 {
        var state = SipState((terms.plan.rawValue, requested?.rawValue ?? .max))
        state.absorb(UInt64(limit ?? .max))
        state.absorb(UInt64(fromCredits))
        return state.finish64(rounds: 2) | 2
    }
}
