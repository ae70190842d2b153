import MillraceBasics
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
        /// The keys with overrides, in the rule's order.
        var overridden: [(range: RangeID, id: BucketID)] = []
    }

    /// By ``LimitTag/limit``.
    private var rules: [UInt64: Rates] = [:]
    /// Rules that were deleted lately. Their allowances may be out when they come back.
    private var deleted: [UInt64: Rates] = [:]
    private var overrides: [BucketID: (terms: BucketTerms, since: UInt64)] = [:]
    private var overridden = [[BucketID]](repeating: [], count: RangeID.count)
    /// The directory that all this was made of.
    private var directory: RuleDirectory?

    private static let maximumDeleted: Int = 4_096

    init() {}

    /// Takes the rules of a new directory. Its work is with those that differ from the last one's.
    mutating func follow(_ new: RuleDirectory) {
        let differences: [RuleDifference] = RuleDifference.all(from: directory?.rules ?? [], to: new.rules)
        let (oldHashes, hashes): ([UInt64], [UInt64]) = (directory?.ruleHashes ?? [], new.ruleHashes)
        let old: [UInt64] = differences.compactMap(\.old).map { LimitTag.limit(ofRule: oldHashes[$0]) }
        var fresh: [(limit: UInt64, rates: Rates)] = []
        var freshOverrides: [BucketID: (terms: BucketTerms, since: UInt64)] = [:]
        for index in differences.compactMap(\.new) {
            let limit: UInt64 = LimitTag.limit(ofRule: hashes[index])
            var rates: Rates = rates(ofRule: index, in: new, limit: limit)
            for override in new.rules[index].rule.overrides {
                let key = Array(override.key.utf8)
                let bucket = new.rate(ofRule: index, tier: 0, key: key)
                let id = new.identity(of: bucket, key: key.span.bytes).id
                let isSame: Bool = (overrides[id]?.terms).hasRate(of: bucket.terms)
                freshOverrides[id] = (bucket.terms, isSame ? overrides[id]!.since : rates.version)
                rates.overridden.append((bucket.range, id))
            }
            fresh.append((limit, rates))
        }
        let touchesOverrides: Bool = !freshOverrides.isEmpty || old.contains { rules[$0]?.overridden.isEmpty == false }
        if deleted.count >= RulesInForce.maximumDeleted { deleted = [:] }
        for limit in old {
            guard var rates = rules.removeValue(forKey: limit) else { continue }
            for key in rates.overridden.takeAll() { overrides[key.id] = nil }
            deleted[limit] = rates
        }
        for (limit, rates) in fresh { (rules[limit], deleted[limit]) = (rates, nil) }
        overrides.merge(freshOverrides) { $1 }
        directory = new
        if touchesOverrides { listOverridden(ofRules: hashes) }
    }

    /// The rates of a directory's rule, which follow those that it has had so far.
    private func rates(ofRule index: Int, in directory: RuleDirectory, limit: UInt64) -> Rates {
        let versioned: VersionedRule = directory.rules[index]
        var rates = Rates(version: versioned.version, differ: versioned.rule.plans.contains { $0.limit != nil })
        let known: Rates? = rules[limit]
        (rates.hasNewRate, rates.isInLog) = (known?.hasNewRate == true, versioned.isInLog)
        let former: Rates? = known ?? deleted[limit]
        for (place, tier) in directory.policies[index].tiers.enumerated() {
            let terms: BucketTerms? = tier.limit.map { _ in directory.terms(ofRule: index, tier: place) }
            let last: BucketTerms? = terms ?? former?.plans[tier.id.number]?.last
            let since: UInt64? = former?.plans[tier.id.number].flatMap { $0.last.hasRate(of: last) ? $0.since : nil }
            rates.plans[tier.id.number] = (terms, last, tier.isUnlimited, since ?? versioned.version)
            if place > 0, terms != nil, known?.plans[tier.id.number]?.terms == nil { rates.hasNewRate = true }
        }
        return rates
    }

    /// Sorts the keys with overrides into their ranges, in the order of their rules.
    private mutating func listOverridden(ofRules hashes: [UInt64]) {
        overridden = [[BucketID]](repeating: [], count: RangeID.count)
        for hash in hashes {
            for key in rules[LimitTag.limit(ofRule: hash)]?.overridden ?? [] {
                overridden[key.range.index].append(key.id)
            }
        }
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
