import MillraceBasics
package import MillraceLimiterCore

/// Finds the rate of a request, and keeps a key at the rate that its rule and its plan have now.
package enum KeyRate {
    /// What a request finds of its key's rate.
    enum Opening {
        case none
        case open(RateRuling)
        /// The log does not have this range of the rule yet.
        case moving
        case atOwners
    }

    /// A key's rate under a plan; nil if it has none.
    private static func rate(of account: Account, in policy: AccountPolicy, tier: AccountPolicy.Tier) -> RateStanding? {
        guard !tier.isUnlimited, let limit = account.setting.override ?? tier.limit else { return nil }
        return policy.standing(under: limit)
    }

    /// Opens the bucket of a request whose terms are `call`. `plan` is the plan that decides the request.
    static func open(
        for request: AccountRequest, _ call: CallTerms, under plan: PlanID, of account: Account, at now: Moment
    ) -> Opening {
        let (home, time): (RuleHome?, Int64) = (account.setting.home, now.clock.refill.time)
        var (standing, awaited, rule): (RateStanding?, UInt64, UInt64) = (nil, home?.awaited ?? 0, account.setting.rule)
        switch request.limits {
        case .window, .windowInRule: return .none
        case .ownRate(_, let terms):
            standing = RateStanding(terms: terms, burst: terms.tokens(in: terms.tolerance))
            (awaited, rule) = (awaited | account.setting.awaitedOwnLimits, 0)
        case .rule, .rateOfPlan:
            guard let policy = account.policy, let tier = policy.index(of: plan) else { return .none }
            standing = rate(of: account, in: policy, tier: policy.tiers[tier])
        }
        guard account.setting.rule == 0 || home != nil else { return .atOwners }
        guard let standing else { return .none }
        guard awaited & call.range.bit == 0, let inherited = time < home?.inheritsUntil ?? 0 ? call.inherited : 0 else {
            return .moving
        }
        let full = RateCell(tat: time, rate: TokenTime(standing.terms), rule: rule, plan: plan.number)
        return .open(
            RateRuling(
                account.bucket, or: full, for: call, under: standing, inherited: inherited, at: now.clock.refill,
                now.semantics))
    }

    /// A bucket whose usage drains at the rate of its key's stored plan, or else of `plan`. Without a rate, it drains
    /// as before.
    private static func bucket(_ old: LoggedBucket, of account: Account, following plan: UInt32, at now: Moment)
        -> LoggedBucket
    {
        guard old.cell.rule == account.setting.rule, let policy = account.policy else { return old }
        let stored: Int? = account.storedPlan(at: now.time).flatMap(policy.index)
        let tier: AccountPolicy.Tier = policy.tiers[stored ?? policy.tiers.firstIndex { $0.id.number == plan } ?? 0]
        guard let rate = rate(of: account, in: policy, tier: tier) else { return old }
        var new: LoggedBucket = old
        new.putInForce(TokenTime(rate.terms), now.semantics)
        new.cell.plan = tier.id.number
        return new
    }

    /// Converts a key's bucket after its rule has changed.
    package static func followRule(_ account: inout Account, at now: Moment) {
        guard let old = account.bucket else { return }
        let new: LoggedBucket = bucket(old, of: account, following: old.cell.plan, at: now)
        if (new.cell.rate, new.cell.plan) != (old.cell.rate, old.cell.plan) { account.bucket = new }
    }

    /// Converts a key's bucket to the plan that it has after an operator has stored or removed one.
    static func follow(_ plan: PlanID, _ account: inout Account, at now: Moment) {
        guard let old = account.bucket else { return }
        var new: LoggedBucket = bucket(old, of: account, following: plan.number, at: now)
        new.cell.plan = plan.number
        account.bucket = new
    }

    /// Fills a key's bucket. While the key may still inherit usage from the owners, a cell must remember the reset.
    static func reset(_ account: inout Account, at now: Moment) {
        account.bucket = nil
        guard let home = account.setting.home, home.mayInherit(at: now.clock) else { return }
        let time: Int64 = now.clock.refill.time
        let full = RateCell(tat: time, rate: TokenTime(interval: 1, unit: 1), rule: account.setting.rule, plan: 0)
        var new = LoggedBucket(full, at: time)
        new.reset(rememberedUntil: max(home.inheritsUntil, home.awaited == 0 ? 0 : time + Rule.maximumDelay))
        account.bucket = new
    }

    /// Takes over what a key has used at its owner: so much virtual `time` from now on, at `rate`. Turns may wait in
    /// the first `queued` nanoseconds of it.
    package static func inherit(
        _ time: Int64, queued: Int64, at rate: TokenTime, plan: UInt32, _ account: inout Account, at now: Moment
    ) {
        let full = RateCell(tat: now.clock.refill.time, rate: rate, rule: account.setting.rule, plan: plan)
        var new: LoggedBucket = account.bucket ?? LoggedBucket(full, at: full.tat)
        guard !new.cell.wasReset else { return }
        new.inherit(rate.convert(time, to: new.cell.rate))
        if queued > 0, !now.semantics.forgetsTurnsAtNewRate { new.inheritQueue(endingIn: queued) }
        // The oldest bounds do not name their plans. Such keys are converted at their next use.
        account.bucket = plan == 0 ? new : bucket(new, of: account, following: plan, at: now)
    }
}
