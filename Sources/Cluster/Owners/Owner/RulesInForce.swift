import ClusterState
import LimiterCore

/// The rules as an owner needs them. It knows keys only by their identities.
struct RulesInForce: Sendable {
    private struct Rates {
        var version: UInt64
        /// By ``PlanID/number``. The terms are nil if the plan has no rate. `since` is the version that has last
        /// changed that rate.
        var plans: [UInt32: (terms: BucketTerms?, isUnlimited: Bool, since: UInt64)] = [:]
        /// Whether a plan has a rate of its own.
        var differ: Bool
        /// Whether the last change has added a plan, which keys may have stored before.
        var hasNewPlan: Bool = false
    }

    /// By ``LimitTag/limit``.
    private var rules: [UInt64: Rates] = [:]
    private var overrides: [BucketID: (terms: BucketTerms, since: UInt64)] = [:]
    private var overridden = [[BucketID]](repeating: [], count: RangeID.count)

    init() {}

    init(_ directory: RuleDirectory, after earlier: RulesInForce) {
        for (index, (versioned, hash)) in zip(directory.rules, directory.ruleHashes).enumerated() {
            var rates = Rates(version: versioned.version, differ: versioned.rule.plans.contains { $0.limit != nil })
            let known: Rates? = earlier.rules[LimitTag.limit(ofRule: hash)]
            for (place, tier) in directory.policies[index].tiers.enumerated() {
                let terms: BucketTerms? = tier.limit.map { _ in directory.terms(ofRule: index, tier: place) }
                let since: UInt64? = known?.plans[tier.id.number].map {
                    $0.terms.hasRate(of: terms) ? $0.since : versioned.version
                }
                rates.plans[tier.id.number] = (terms, tier.isUnlimited, since ?? versioned.version)
                if place > 0, known?.plans[tier.id.number] == nil { rates.hasNewPlan = true }
            }
            rules[LimitTag.limit(ofRule: hash)] = rates
            for override in versioned.rule.overrides {
                let key = Array(override.key.utf8)
                let bucket = directory.rate(ofRule: index, tier: 0, key: key)
                let id = directory.identity(of: bucket, key: key.span.bytes).id
                let isSame: Bool = (earlier.overrides[id]?.terms).hasRate(of: bucket.terms)
                overrides[id] = (bucket.terms, isSame ? earlier.overrides[id]!.since : versioned.version)
                overridden[bucket.range.index].append(id)
            }
        }
    }

    /// Whether a request was made by the version of its rule that is in force after the entry `applied`. A rule that
    /// was deleted decides the requests that it has left behind.
    func isCurrent(_ key: KeyIdentity, applied: UInt64) -> Bool {
        key.rule == 0
            || rules[LimitTag.limit(ofRule: key.rule)].map { $0.version == key.version } ?? (key.version <= applied)
    }

    /// Whether a key's rate is still that of the version that it names, and has been since.
    func hasKeptRate(_ key: KeyIdentity) -> Bool {
        guard key.rule != 0, let rates = rules[LimitTag.limit(ofRule: key.rule)] else { return true }
        return key.version >= overrides[key.id]?.since ?? rates.plans[key.plan]?.since ?? 0
    }

    /// Whether keys with this tag may have another rate or plan now.
    func mayBeOutdated(_ tag: LimitTag) -> Bool {
        guard let rates = rules[tag.limit] else { return false }
        return rates.hasNewPlan || rate(of: .none, writtenIn: tag, plan: nil)?.tag ?? tag != tag
    }

    /// Notes that all ranges were searched for the keys of new plans.
    mutating func forgetNewPlans() { for at in rules.values.indices { rules.values[at].hasNewPlan = false } }

    func overriddenKeys(in range: RangeID) -> [BucketID] { overridden[range.index] }

    /// The rate in force for a key: that of `plan` if the rule has it, or else that of the key's last request. Nil if
    /// there is none, so that its usage drains as before.
    func rate(of key: BucketID, writtenIn old: LimitTag, plan: PlanID?) -> (tag: LimitTag, terms: BucketTerms)? {
        guard let rates = rules[old.limit] else { return nil }
        let known: UInt32? = [plan?.number ?? 0, old.plan].first { rates.plans[$0] != nil }
        // Before log format 12, bounds did not name their plans. Such keys are converted at their next use.
        guard known != nil || old.plan != 0 || !rates.differ || overrides[key] != nil else { return nil }
        let number: UInt32 = known ?? PlanID.none.number
        guard let tier = rates.plans[number], !tier.isUnlimited, let terms = overrides[key]?.terms ?? tier.terms else {
            return nil
        }
        return (LimitTag(rule: old.limit, plan: old.plan == 0 ? 0 : number, terms: terms), terms)
    }
}

extension BucketTerms? {
    fileprivate func hasRate(of other: BucketTerms?) -> Bool {
        self?.emissionInterval == other?.emissionInterval && self?.unit == other?.unit
    }
}
