import MillraceClusterState
import MillraceLimiterCore

/// The rules as an owner needs them. It knows keys only by their identities.
struct RulesInForce: Sendable {
    private struct Rates {
        var version: UInt64
        /// By ``PlanID/number``. `terms` is nil if the plan has no rate, and its keys then keep draining at the `last`
        /// rate. `since` is the version of the rule that introduced that rate.
        var plans: [UInt32: (terms: BucketTerms?, last: BucketTerms?, isUnlimited: Bool, since: UInt64)] = [:]
        /// Whether a plan has a rate of its own.
        var differ: Bool
        /// Whether a plan has got a rate since the last search. Keys that stored the plan earlier may have any tag.
        var hasNewRate: Bool = false
        /// Whether the rule has moved to the log, so that no owner serves it.
        var isInLog: Bool = false
    }

    /// By ``LimitTag/limit``.
    private var rules: [UInt64: Rates] = [:]
    /// Rules that were deleted lately. Their allowances may be out when they come back.
    private var deleted: [UInt64: Rates] = [:]
    private var overrides: [BucketID: (terms: BucketTerms, since: UInt64)] = [:]
    private var overridden = [[BucketID]](repeating: [], count: RangeID.count)

    private static let maximumDeleted: Int = 4_096

    init() {}

    init(_ directory: RuleDirectory, after earlier: RulesInForce) {
        for (index, (versioned, hash)) in zip(directory.rules, directory.ruleHashes).enumerated() {
            var rates = Rates(version: versioned.version, differ: versioned.rule.plans.contains { $0.limit != nil })
            let known: Rates? = earlier.rules[LimitTag.limit(ofRule: hash)]
            (rates.hasNewRate, rates.isInLog) = (known?.hasNewRate == true, versioned.isInLog)
            let former: Rates? = known ?? earlier.deleted[LimitTag.limit(ofRule: hash)]
            for (place, tier) in directory.policies[index].tiers.enumerated() {
                let terms: BucketTerms? = tier.limit.map { _ in directory.terms(ofRule: index, tier: place) }
                let last: BucketTerms? = terms ?? former?.plans[tier.id.number]?.last
                let since: UInt64? = former?.plans[tier.id.number].flatMap {
                    $0.last.hasRate(of: last) ? $0.since : nil
                }
                rates.plans[tier.id.number] = (terms, last, tier.isUnlimited, since ?? versioned.version)
                if place > 0, terms != nil, known?.plans[tier.id.number]?.terms == nil { rates.hasNewRate = true }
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
        let older: [UInt64: Rates] = earlier.deleted.count < RulesInForce.maximumDeleted ? earlier.deleted : [:]
        deleted = older.merging(earlier.rules) { $1 }.filter { rules[$0.key] == nil }
    }

    /// Whether a request names the version of its rule that is in force after the entry `applied`. Requests for a
    /// deleted rule are still decided, unless that rule had moved to the log.
    func isCurrent(_ key: KeyIdentity, applied: UInt64) -> Bool {
        guard key.rule != 0 else { return true }
        let limit: UInt64 = LimitTag.limit(ofRule: key.rule)
        guard let rates = rules[limit] else { return key.version <= applied && deleted[limit]?.isInLog != true }
        return rates.version == key.version && !rates.isInLog
    }

    /// Whether a key's rate has not changed since the version of the rule that `key` names.
    func hasKeptRate(_ key: KeyIdentity) -> Bool {
        guard key.rule != 0, let rates = rules[LimitTag.limit(ofRule: key.rule)] else { return true }
        return key.version >= overrides[key.id]?.since ?? rates.plans[key.plan]?.since ?? 0
    }

    /// Whether keys with this tag may have another rate or plan now.
    func mayBeOutdated(_ tag: LimitTag) -> Bool {
        guard let rates = rules[tag.limit], !rates.isInLog else { return false }
        return rates.hasNewRate || rate(of: .none, writtenIn: tag, plan: nil)?.tag ?? tag != tag
    }

    /// Notes that all ranges were searched for the keys of plans with a new rate.
    mutating func forgetNewRates() { for at in rules.values.indices { rules.values[at].hasNewRate = false } }

    /// Whether a tag's rule has this plan, or had it when it was deleted. Any other stored plan has no effect.
    func has(_ plan: PlanID, under tag: LimitTag) -> Bool {
        plan == .none || (rules[tag.limit] ?? deleted[tag.limit])?.plans[plan.number] != nil
    }

    func overriddenKeys(in range: RangeID) -> [BucketID] { overridden[range.index] }

    /// The rate in force for a key: the rate of `plan` if the rule has that plan, or else of the plan of the key's last
    /// request. Nil if there is no such rate, and then the key's usage drains as before.
    func rate(of key: BucketID, writtenIn old: LimitTag, plan: PlanID?) -> (tag: LimitTag, terms: BucketTerms)? {
        guard let rates = rules[old.limit], !rates.isInLog else { return nil }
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
