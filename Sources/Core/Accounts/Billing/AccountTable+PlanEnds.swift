package import MillraceLimiterCore

// A plan that ends by itself. Which plan a key has follows from the clock alone. The first batch after the end only
// writes that down, with the key's bills and its rate.

extension AccountTable {
    /// One batch writes down so many ends, and those of the keys that it uses.
    static let endedAtOnce: Int = 4_096

    /// The plan that is stored for a key as of the last batch. Its rule may no longer have it.
    package func storedPlan(of account: BucketID) -> PlanID? { storedPlan(of: account, at: clock.time) }

    func storedPlan(of account: BucketID, at time: Int64) -> PlanID? {
        guard planEnds.time(of: account) <= time else { return plans[account]?.plan }
        return planEnds[account]?.end.then.map(PlanID.init(name:))
    }

    /// Nil unless a key's plan is still to end.
    func planEnd(of account: BucketID) -> PlanEnd? {
        planEnds.time(of: account) > clock.time ? planEnds[account]?.end : nil
    }

    package func planEnd(of key: [UInt8], rule: String) -> PlanEnd? {
        planEnd(of: account(of: key.span.bytes, rule: hash(ofRule: rule)))
    }

    /// How many keys of a rule have a planned end, by the plan that follows it.
    package func plannedEnds(ofRule rule: String) -> [String?: Int] { planEnds.followers[hash(ofRule: rule)] ?? [:] }

    /// Stores or removes a key's plan, and cancels a planned end.
    mutating func setPlan(_ name: String?, of customer: Customer) {
        let plan: PlanID? = name.map(PlanID.init(name:))
        planEnds.set(nil, of: customer.account)
        store(plan.map { StoredPlan(plan: $0, rule: knowsCalls ? customer.rule : 0) }, as: customer.account)
        let byAddress: PlanID? = policies[customer.rule]?.plan(ofAddress: customer.key?.array ?? [])
        followPlan(plan ?? byAddress ?? .none, of: customer.account)
    }

    /// Lets a key's plan end by itself; nil cancels that.
    mutating func planEnd(_ time: PlanEnd.Time?, then: String?, of customer: Customer, by limits: AccountLimits) {
        var entry = PlanEnds.Entry(end: PlanEnd(until: 0, then: then), rule: customer.rule, isDuration: false)
        switch time {
        case nil: return planEnds.set(nil, of: customer.account)
        case .after(let length)?: (entry.end.until, entry.isDuration) = (clock.time + length, true)
        case .at(let time)?: entry.end.until = time
        case .date(let date)?:
            guard case .rule(_, let plan) = limits, let policy = policies[customer.rule] else { return }
            let tier: AccountPolicy.Tier = policy.tiers[policy.index(of: plan) ?? 0]
            entry.end.until = policy.zone(of: tier, books.terms(of: customer.account)).beginning(ofDate: date)
        case .windowEnd?:
            let quotas: [CounterTerms] = allCounters(of: customer.account, by: limits).filter(\.hasWindows)
            // A request is refused if its key would have none.
            let longest: CounterTerms = quotas.max { $0.period!.length < $1.period!.length }!
            (entry.end.until, entry.isDuration) = (window(longest, at: clock).counter.end, !longest.isFixed)
        }
        planEnds.set(entry, of: customer.account)
    }

    /// Writes down the ends since the last batch, each as of its own time. Call it before anything is swept.
    mutating func endPlans(since before: ClusterClock) {
        guard planEnds.earliest ?? .max <= clock.time else { return }
        let now: ClusterClock = clock
        defer { clock = now }
        for _ in 0..<AccountTable.endedAtOnce {
            guard let account = planEnds.takeDue(at: now.time) else { return }
            clock.time = max(before.time, planEnds.time(of: account))
            clock.refill.time = max(before.refill.time, now.refill.time - (now.time - clock.time))
            endPlanIfDue(of: account)
        }
    }

    mutating func endPlanIfDue(of account: BucketID) {
        guard planEnds.time(of: account) <= clock.time, let entry = planEnds[account] else { return }
        let customer = Customer(account: account, rule: entry.rule, key: keys.name(of: account, at: clock)?.key)
        setPlan(entry.end.then, of: customer)
        updateBooks(of: customer)
        giveNotices(to: account)
        guard homes[entry.rule] == nil, let rule = policies[entry.rule]?.name, let key = customer.key else { return }
        endedPlans.append(KeyRequest(rule: rule, key: key.array, action: .plan(entry.end.then)))
    }
}

extension AccountPolicy {
    /// A key's time zone: its own, or else that of its longest quota with a calendar, or else UTC.
    func zone(of tier: Tier, _ own: KeyTerms?) -> TimeZoneRules {
        let calendars: [Period] = quotas(of: tier, own ?? KeyTerms()).map(\.period).filter { $0.unit != nil }
        guard case .calendar(_, let zone, _)? = calendars.longestWithWindows else { return own?.timeZone ?? .utc }
        return own?.timeZone ?? zone
    }
}
