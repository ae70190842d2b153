import ClusterState
import LimiterCore

/// The rules as an owner needs them. It knows keys only by their identities.
struct RulesInForce: Sendable {
    /// By ``LimitTag/limit``.
    private var rules: [UInt64: (version: UInt64, terms: BucketTerms)] = [:]
    /// The rules whose plans have rates of their own. An owner does not know a key's plan, so such keys are converted
    /// only at their next use.
    private var withPlans: Set<UInt64> = []
    private var overrides: [BucketID: BucketTerms] = [:]
    private var overridden = [[BucketID]](repeating: [], count: RangeID.count)

    init() {}

    init(_ directory: RuleDirectory) {
        for (index, (versioned, hash)) in zip(directory.rules, directory.ruleHashes).enumerated() {
            rules[LimitTag.limit(ofRule: hash)] = (versioned.version, directory.terms(ofRule: index))
            if versioned.rule.plans.contains(where: { $0.limit != nil }) {
                withPlans.insert(LimitTag.limit(ofRule: hash))
            }
            for override in versioned.rule.overrides {
                let key = Array(override.key.utf8)
                let bucket = directory.rate(ofRule: index, tier: 0, key: key)
                let id = directory.identity(of: bucket, key: key.span.bytes).id
                overrides[id] = bucket.terms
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

    /// Whether keys with this tag may have another rate now.
    func mayBeOutdated(_ tag: LimitTag) -> Bool {
        guard !withPlans.contains(tag.limit) else { return false }
        return rules[tag.limit].map { !LimitTag(rule: tag.limit, terms: $0.terms).hasSameRate(as: tag) } ?? false
    }

    func overriddenKeys(in range: RangeID) -> [BucketID] { overridden[range.index] }

    /// The terms of a key; nil if there is no such rule.
    func terms(of key: BucketID, limit: UInt64) -> BucketTerms? { rules[limit].map { overrides[key] ?? $0.terms } }
}
