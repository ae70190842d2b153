/// What a ``RuleDirectory`` makes of one rule. The next directory takes it over, unless the rule has changed.
///
/// Each directory fills in what depends on the other rules: all places, the trial, and whether keys are secret.
struct CompiledRule {
    var compiled: RuleDirectory.Compiled
    let policy: AccountPolicy
    let overrides: RuleDirectory.Overrides
    /// Its bucket with its own limit.
    let template: RequestedBucket
    /// The buckets of its overrides. If it has accounts, the account and the rate of each plan follow.
    let otherTemplates: ArraySlice<RequestedBucket>
}

extension CompiledRule {
    init(_ versioned: VersionedRule, _ hash: KeyedHash) {
        let (rule, name): (Rule, [UInt8]) = (versioned.rule, Array(versioned.rule.name.utf8))
        let seed: UInt64 = hash.seed(ofRule: name.span.bytes)
        policy = AccountPolicy(rule)
        template = CompiledRule.template(of: versioned, seed: seed, limit: rule.limit)
        var (byKey, others): (RuleDirectory.Overrides, [RequestedBucket]) = ([:], [])
        for override in rule.overrides {
            let key: [UInt8] = Array(override.key.utf8)
            byKey[hash.hash(rule: seed, key: key.span.bytes)] = (key, others.count)
            others.append(CompiledRule.template(of: versioned, seed: seed, limit: override.limit))
        }
        if rule.hasAccounts {
            others.append(RuleDirectory.account(of: rule, policy, like: template))
            others += policy.tiers.map {
                CompiledRule.template(of: versioned, seed: seed, limit: $0.limit ?? .unlimited)
            }
        }
        (overrides, otherTemplates) = (byKey, others[...])
        compiled = RuleDirectory.Compiled(
            nameHash: RuleDirectory.nameHash(name.span.bytes), seed: seed, nameCount: Int32(name.count),
            prefix: hash.prefix(ofRule: seed), version: versioned.version, hasOverrides: !byKey.isEmpty,
            isInLog: versioned.isInLog, takesTokens: rule.takesTokens, staysWithOwners: rule.staysWithOwners)
    }

    /// A rule's bucket with one of its limits.
    private static func template(of versioned: VersionedRule, seed: UInt64, limit: Limit) -> RequestedBucket {
        let rule: Rule = versioned.rule
        // A rule is refused where its burst cannot be divided.
        let reserve = limit.part(percent: rule.reserveForCritical) ?? 0
        let terms = BucketTerms(limit, isExact: rule.exact, criticalReserve: reserve)
        var bucket = RequestedBucket(id: .none, range: RangeID(0), terms: terms, burst: limit.burst)
        bucket.maximumWait = rule.maximumWait
        bucket.onIsolation = rule.shadow ? .allow : rule.onIsolation
        bucket.isShadow = rule.shadow
        bucket.ruleHash = seed
        bucket.ruleVersion = versioned.version
        bucket.isInLog = versioned.isInLog
        return bucket
    }
}
