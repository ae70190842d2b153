import MillraceBasics
package import MillraceLimiterCore

// Finds the rate of a request, and keeps the keys at the rates that their rules and plans have now.

extension AccountTable {
    /// A key's bucket as of the last batch; nil if it is full.
    func bucket(of account: BucketID) -> LoggedBucket? { rates.bucket(of: account, in: keys, at: clock.refill.time) }

    mutating func store(_ bucket: LoggedBucket?, as account: BucketID) { rates.store(bucket, as: account, in: &keys) }

    /// Changes a key's bucket, unless that is full.
    mutating func updateBucket(of account: BucketID, _ change: (inout LoggedBucket) -> Void) {
        guard var bucket = bucket(of: account) else { return }
        change(&bucket)
        store(bucket, as: account)
    }

    /// A key's rate under a plan; nil if it has none.
    private func rate(of account: BucketID, in policy: AccountPolicy, tier: AccountPolicy.Tier) -> RateStanding? {
        guard !tier.isUnlimited, let limit = overrides[account] ?? tier.limit else { return nil }
        return policy.standing(under: limit)
    }

    /// What a request finds of its key's rate.
    enum RateOpening {
        case none
        case open(RateRuling)
        /// The rule, or this range of it, has not arrived in the log yet.
        case atOwners
    }

    /// Opens the bucket of a request's key. `plan` is the plan that decides the request.
    func openRate(for request: AccountRequest, _ call: CallTerms, plan: PlanID, at clock: ClusterClock) -> RateOpening {
        let (now, rule): (Int64, UInt64) = (clock.refill.time, request.limits.rule ?? 0)
        var standing: RateStanding?
        var inheritedFrom: RuleHomes.Home?
        switch request.limits {
        case .window, .windowInRule: return .none
        case .ownRate(_, let terms):
            standing = RateStanding(terms: terms, burst: terms.tokens(in: terms.tolerance))
            inheritedFrom = homes[RuleHomes.ownLimits]
        case .rule, .rateOfPlan:
            guard let policy = policies[rule], let tier = policy.index(of: plan) else { return .none }
            standing = rate(of: request.account, in: policy, tier: policy.tiers[tier])
        }
        let home: RuleHomes.Home? = rule == 0 ? nil : homes[rule]
        guard rule == 0 || home != nil else { return .atOwners }
        guard let standing else { return .none }
        guard ((home?.awaited ?? 0) | (inheritedFrom?.awaited ?? 0)) & call.range.bit == 0 else { return .atOwners }
        guard let inherited = now < home?.inheritsUntil ?? 0 ? call.inherited : 0 else { return .atOwners }
        let isOwn: Bool = if case .ownRate = request.limits { true } else { false }
        let full = RateCell(tat: now, rate: TokenTime(standing.terms), rule: isOwn ? 0 : rule, plan: plan.number)
        return .open(
            RateRuling(
                rates.bucket(of: request.account, in: keys, at: now), or: full, under: standing,
                inherited: inherited, at: clock.refill, semantics))
    }

    /// Whether a rule's keys may have usage that the log could not take over with their bounds.
    package func mayInherit(_ rule: UInt64) -> Bool {
        homes[rule].map { $0.awaited != 0 || clock.refill.time < $0.inheritsUntil } ?? true
    }

    // MARK: Changes of rules and keys

    /// Lets a key's usage drain at the rate of its stored plan, or else of `plan`. Without a rate, it drains as before.
    private func follow(_ bucket: inout LoggedBucket, of account: BucketID, plan: UInt32) {
        guard let policy = policies[bucket.cell.rule] else { return }
        let stored: Int? = storedPlan(of: account).flatMap(policy.index)
        let tier: AccountPolicy.Tier = policy.tiers[stored ?? policy.tiers.firstIndex { $0.id.number == plan } ?? 0]
        guard let rate = rate(of: account, in: policy, tier: tier) else { return }
        bucket.putInForce(TokenTime(rate.terms), semantics)
        bucket.cell.plan = tier.id.number
    }

    /// Notes that these rules may have other rates.
    package mutating func noteChange(ofRules names: [String]) {
        rates.changedRules.formUnion(names.map { hash(ofRule: $0) }.filter { homes[$0] != nil })
    }

    /// Whether a batch is due, because keys wait for their rules' new rates.
    package var hasChangedRules: Bool { !rates.changedRules.isEmpty }

    mutating func followChangedRules() {
        let rules: Set<UInt64> = rates.changedRules
        rates.changedRules = []
        guard keys.mayHaveRates(of: rules) else { return }
        let old: KeyStore = keys
        old.forEachRate { account, cell in
            guard cell.keptUntil > clock.refill.time, rules.contains(cell.rule), var bucket = bucket(of: account) else {
                return
            }
            follow(&bucket, of: account, plan: cell.plan)
            if (bucket.cell.rate, bucket.cell.plan) != (cell.rate, cell.plan) { store(bucket, as: account) }
        }
    }

    /// Converts a key's bucket to the plan that it has after an operator has stored or removed one.
    mutating func followPlan(_ plan: PlanID, of account: BucketID) {
        guard var bucket = bucket(of: account) else { return }
        follow(&bucket, of: account, plan: plan.number)
        bucket.cell.plan = plan.number
        store(bucket, as: account)
    }

    /// Fills a key's bucket. While the key may still inherit usage from the owners, a cell must remember the reset.
    mutating func resetRate(of account: BucketID, rule: UInt64) {
        guard let home = homes[rule], mayInherit(rule) else { return store(nil as LoggedBucket?, as: account) }
        let now: Int64 = clock.refill.time
        var bucket = LoggedBucket(
            RateCell(tat: now, rate: TokenTime(interval: 1, unit: 1), rule: rule, plan: 0), at: now)
        bucket.reset(rememberedUntil: max(home.inheritsUntil, home.awaited == 0 ? 0 : now + Rule.maximumDelay))
        store(bucket, as: account)
    }

    // MARK: The move

    /// What a key has used at its owner, as virtual time from now on.
    package struct Inheritance {
        let account: BucketID
        let rule: UInt64
        let plan: UInt32
        let rate: TokenTime
        let time: Int64

        package init(of account: BucketID, rule: UInt64, plan: UInt32, rate: TokenTime, time: Int64) {
            (self.account, self.rule, self.plan, self.rate, self.time) = (account, rule, plan, rate, time)
        }
    }

    /// Takes over a key's usage from its owner. Call it right after a batch, whose time is later than the owner's
    /// grants.
    package mutating func inherit(_ key: Inheritance) {
        let now: Int64 = clock.refill.time
        let full = RateCell(tat: now, rate: key.rate, rule: key.rule, plan: key.plan)
        var bucket: LoggedBucket = self.bucket(of: key.account) ?? LoggedBucket(full, at: now)
        guard !bucket.cell.wasReset else { return }
        bucket.inherit(key.rate.convert(key.time, to: bucket.cell.rate))
        // Before log format 12, bounds did not name their plans. Such keys are converted at their next use.
        if key.plan != 0 { follow(&bucket, of: key.account, plan: key.plan) }
        store(bucket, as: key.account)
    }

    /// Notes that the log has taken over these rules' keys in one range. For `doubt` more nanoseconds, requests may
    /// bring usage that had no bound.
    package mutating func tookOver(_ rules: [UInt64], from range: RangeID, doubt: Int64) {
        let until: Int64 = doubt > 0 ? clock.refill.time + min(doubt, Limit.maximumTolerance) : 0
        for rule in rules { homes.arrived(rule, from: range, inheritsUntil: until) }
    }

    /// Moves a rule because a request needs the log.
    mutating func move(for request: AccountRequest, reserves: Bool, at index: LogIndex) {
        guard let rule = request.limits.rule else { return }
        let cause: MoveCause =
            switch request.limits {
            case .ownRate: .ownLimit
            default: reserves ? .reservation : request.id != nil ? .idempotencyKey : .severalPermits
            }
        if homes.move(rule, for: cause, at: index) { movedRules.append(rule) }
    }
}
