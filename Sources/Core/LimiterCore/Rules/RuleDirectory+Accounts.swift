// A rule with quotas or plans has an account for each key, and behind it a token bucket for each plan's rate. All of a
// key's buckets share one record at the owner, so its usage stays when its plan changes
// (docs/internals/owners.md, "Holders").

extension RuleDirectory {
    /// The same account for a request that names a plan; nil if its rule has no such plan.
    public func bucket(_ bucket: RequestedBucket, plan name: String) -> RequestedBucket? {
        let plan = PlanID(name: name)
        guard bucket.isAccount, policy(of: bucket)?.index(of: plan) != nil else { return nil }
        var named: RequestedBucket = bucket
        named.plan = plan
        return named
    }

    /// The rule of a bucket, in its version in force; nil if the caller supplied the limit, or if the rule is gone.
    public func rule(of bucket: RequestedBucket) -> Rule? { place(of: bucket).map { rules[$0].rule } }

    /// Whether a bucket's rule limits only slots.
    @inline(__always)
    package func hasOnlySlots(_ bucket: borrowing RequestedBucket) -> Bool {
        place(of: copy bucket).map { !compiled[$0].takesTokens } ?? false
    }

    package func policy(of bucket: RequestedBucket) -> AccountPolicy? { place(of: bucket).map { policies[$0] } }

    /// Whether the log counts the rates of a bucket's rule by now.
    package func hasMoved(_ bucket: RequestedBucket) -> Bool {
        place(of: bucket).map { compiled[$0].isInLog } == true
    }

    /// The same bucket for a request that the log decides whole. If its rule is still at the owners, that moves it.
    package func inLog(_ bucket: RequestedBucket, key: KeyBytes) -> RequestedBucket {
        guard !bucket.isInLog else { return bucket }
        var logged: RequestedBucket = bucket
        if !bucket.isAccount { logged.id = identity(of: bucket, key: key).id }
        logged.isInLog = true
        return logged
    }

    /// A bucket whose limit a request of Envoy brings. Any call may ask for it together with others, so the log has it.
    package func ownLimit(_ bucket: RequestedBucket, key: [UInt8]) -> RequestedBucket {
        inLog(bucket, key: KeyBytes(key))
    }

    /// Whether a bucket's rule has a journal. Only then does a call need a ``CallNote``.
    public func hasJournal(_ bucket: RequestedBucket) -> Bool { bucket.isAccount && policy(of: bucket)?.journal != nil }

    /// Whether a bucket is a key's account under a meter.
    @inline(__always)
    package func isMetered(_ bucket: RequestedBucket) -> Bool {
        bucket.isAccount && !bucket.isOfCaller && policy(of: bucket)?.isMeter == true
    }

    /// The same for any permit that decides its call.
    package func isMetered(_ permits: [JointCall.Permit]) -> Bool {
        permits.contains { isMetered($0.bucket) && (permits.count == 1 || !$0.bucket.isShadow) }
    }

    /// Whether a call for this bucket uses an automatic id, so that its repeat counts once.
    ///
    /// Besides a meter, that is so for a rule whose tokens are all rare: under `1/day`, a lost answer would cost a day.
    /// Its calls wait for a commit in either home, so it loses nothing when the first id moves it to the log.
    @inline(__always)
    package func usesAutomaticIDs(_ bucket: RequestedBucket) -> Bool {
        isMetered(bucket) || (bucket.isAccount || bucket.terms.hasRareTokens) && hasOnlyRareTokens(bucket)
    }

    /// The same for a call with these permits.
    package func usesAutomaticIDs(_ permits: [JointCall.Permit]) -> Bool {
        permits.count == 1 ? usesAutomaticIDs(permits[0].bucket) : isMetered(permits) || permits.allSatisfy(isRare)
    }

    private func isRare(_ permit: JointCall.Permit) -> Bool { hasOnlyRareTokens(permit.bucket) }

    private func hasOnlyRareTokens(_ bucket: RequestedBucket) -> Bool {
        guard !bucket.isOfCaller, !bucket.isShadow, let place = place(of: bucket), policies[place].hasSlowRates,
            !compiled[place].staysWithOwners
        else { return false }
        return policies[place].tiers.allSatisfy { $0.limit.map { BucketTerms($0).hasRareTokens } == true }
    }

    /// The name of the rule with this ``RequestedBucket/ruleHash``; nil if there is none.
    package func name(ofRuleWithHash hash: UInt64) -> String? {
        compiled.firstIndex { $0.seed == hash }.map { rules[$0].rule.name }
    }

    /// Whether a token bucket is too slow to be lent.
    package func keepsTokens(of bucket: RequestedBucket) -> Bool {
        bucket.terms.hasRareTokens && rule(of: bucket)?.lends != true
    }

    /// The place of a permit whose charge is an error, because no rate of its key could owe so much; nil if there is
    /// none. A charge that a quota bills is never refused.
    public func rejectedCharge(among permits: [JointCall.Permit]) -> Int? {
        guard let place = permits.firstIndex(where: { $0.bucket.rejects(charge: $0.cost) }) else { return nil }
        let isBilled: Bool = permits.contains { !$0.bucket.isShadow && policy(of: $0.bucket)?.periods.isEmpty == false }
        return isBilled
            ? permits.firstIndex { $0.cost > Quota.maximumTokens && $0.bucket.rejects(charge: $0.cost) } : place
    }

    /// The account of a bucket's key. If its rule has no accounts, only a block can be in it.
    package func account(of bucket: RequestedBucket, key: @autoclosure () -> [UInt8]) -> RequestedBucket {
        guard !bucket.asksAccount else { return bucket }
        var account = RequestedBucket(
            account: identity(of: bucket, key: KeyBytes(key())).id, range: bucket.range, limit: bucket.burst,
            maximumCost: Quota.maximumTokens)
        account.takeSettings(of: bucket)
        return account
    }

    /// The token bucket that a request must pass behind its account, under a plan; nil if there is no rate, or no such
    /// rule. Requests are shadowed and watched at the account, so not here.
    package func rate(of asked: RequestedBucket, key: [UInt8], plan: PlanID) -> RequestedBucket? {
        rate(of: asked, key: KeyBytes(key), plan: plan)
    }

    package func rate(of asked: RequestedBucket, key: KeyBytes, plan: PlanID) -> RequestedBucket? {
        if asked.replacesRule, !asked.isAccount {
            var rate: RequestedBucket = asked
            rate.isWatched = false
            return rate
        }
        guard let index = place(of: asked), policies[index].hasRates else { return nil }
        let tier: Int = policies[index].index(of: plan) ?? 0
        let location: Location = key.withBytes { locate(rateOfRule: index, tier: tier, key: $0.bytes) }
        let isOverridden: Bool = location.template != template(ofRule: index, tier: tier)
        guard !policies[index].tiers[tier].isUnlimited, policies[index].tiers[tier].limit != nil || isOverridden else {
            return nil
        }
        var rate: RequestedBucket = rate(at: location, ofRule: index, tier: tier)
        (rate.isShadow, rate.isWatched) = (false, false)
        return rate
    }

    /// The token buckets that a key of a rule can have, whatever its plan.
    package func rates(ofRule index: Int, key: [UInt8]) -> [RequestedBucket] {
        policies[index].tiers.indices.map { rate(ofRule: index, tier: $0, key: key) }
    }

    /// The account or the token bucket that stands for `bucket` in the rule's version in force.
    func bucket(like bucket: RequestedBucket, ofRule index: Int, key: [UInt8]) -> RequestedBucket {
        guard bucket.asksAccount else {
            return rate(ofRule: index, tier: policies[index].index(of: bucket.plan) ?? 0, key: key)
        }
        var account: RequestedBucket = self.bucket(at: locate(ruleIndex: index, key: key.span.bytes))
        if account.isAccount { account.plan = bucket.plan }
        return account
    }

    package func rate(ofRule index: Int, tier: Int, key: [UInt8]) -> RequestedBucket {
        rate(at: locate(rateOfRule: index, tier: tier, key: key.span.bytes), ofRule: index, tier: tier)
    }

    /// The second word of the identity of a plan's bucket. It is never 0, which rules without plans have.
    static func variant(of plan: PlanID) -> UInt64 { max(1, plan.rawValue) }

    func template(ofRule index: Int, tier: Int) -> Int {
        compiled[index].account < 0 ? index : Int(compiled[index].account) + 1 + tier
    }

    private func locate(rateOfRule index: Int, tier: Int, key: RawSpan) -> Location {
        let variant: UInt64 =
            compiled[index].account < 0 ? 0 : RuleDirectory.variant(of: policies[index].tiers[tier].id)
        return locate(
            ruleIndex: index, key: key, template: template(ofRule: index, tier: tier), variant: variant)
    }

    private func rate(at location: Location, ofRule index: Int, tier: Int) -> RequestedBucket {
        var rate: RequestedBucket = bucket(at: location)
        rate.isInLog = false
        guard compiled[index].account >= 0 else { return rate }
        rate.kind = .rateOfPlan
        rate.plan = policies[index].tiers[tier].id
        return rate
    }

    /// An account has the identity of its key, so no change of the rule touches it.
    @inline(never)
    func locate(accountOfRule index: Int, key: RawSpan) -> Location {
        let (range, id) = KeyedHash.bucket(compiled[index].prefix, key: key, identity: (0, 0)) { _ in 0 }
        return (Int(compiled[index].account), range, id)
    }

    /// The same for a rule with only a rate, once that has moved to the log.
    @inline(never)
    func locate(loggedRateOfRule index: Int, key: RawSpan) -> Location {
        var template: Int = index
        let (range, id) = KeyedHash.bucket(compiled[index].prefix, key: key, identity: (0, 0)) { keyHash in
            if let override = overrides[index][keyHash], key.hasSameBytes(as: override.key) {
                template = Int(compiled[index].others.lowerBound) + override.template
            }
            return 0
        }
        return (template, range, id)
    }

    /// The template of a rule's accounts. Only the rates cap a cost: a key may have credits or quotas of its own.
    static func account(of rule: Rule, _ policy: AccountPolicy, like bucket: RequestedBucket) -> RequestedBucket {
        let overridden: Int64 = rule.overrides.map(\.limit.burst).max() ?? 0
        let bursts: [Int64] = policy.tiers.map {
            min(Quota.maximumTokens, $0.limit.map { max($0.burst, overridden) } ?? .max)
        }
        let limit: Int64 = zip(policy.tiers, bursts).map { $0.quotas.reduce($1) { min($0, $1.tokens) } }.max()!
        let countsAll: Bool = rule.quotas.contains(where: \.countsRefused)
        var account = RequestedBucket(
            account: .none, range: bucket.range, limit: limit,
            maximumCost: countsAll ? Quota.maximumTokens : bursts.max()!)
        account.takeSettings(of: bucket)
        return account
    }
}

extension RequestedBucket {
    fileprivate mutating func takeSettings(of other: RequestedBucket) {
        (maximumWait, onIsolation, isShadow) = (other.maximumWait, other.onIsolation, other.isShadow)
        (ruleIndex, ruleHash, ruleVersion) = (other.ruleIndex, other.ruleHash, other.ruleVersion)
        (replacesRule, isInLog) = (other.replacesRule, other.isInLog)
    }
}
