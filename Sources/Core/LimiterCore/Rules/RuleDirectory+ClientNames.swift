// An embedded client reports the names and limits of its buckets. The node must check those limits. Otherwise it would
// hold allowances under a false limit, and admit other callers from them.

extension RuleDirectory {
    /// The name of a bucket's rule, even if the rule has changed since. Nil if it was deleted.
    package func ruleName(ofAnyVersion bucket: RequestedBucket) -> String? {
        place(of: bucket).map { rules[$0].rule.name }
    }

    /// The bucket that a client reports; nil if it does not belong to that key, or has another limit.
    ///
    /// - Parameters:
    ///   - rule: the name of the bucket's rule; empty if the caller brought the limit.
    ///   - version: the version of the rule, which may be an earlier one.
    package func bucket(
        _ reported: RequestedBucket, ofRule rule: [UInt8], version: UInt64, key: [UInt8]
    ) -> RequestedBucket? {
        if rule.isEmpty {
            guard reported.terms.canBeOfCaller else { return nil }
            let (range, id) = bucket(terms: reported.terms, key: key)
            return (range, id) == (reported.range, reported.id) ? reported : nil
        }
        let place: Int? = rules.place(ofRule: String(decoding: rule, as: UTF8.self))
        if let place, compiled[place].hasSecretKeys, key.withUnsafeBytes(KeyFingerprint.replaces) { return nil }
        if let place, let known = known(reported, ofRule: place, key: key) { return known }
        let seed: UInt64 = hash.seed(ofRule: rule.span.bytes)
        func isReported(_ variant: UInt64) -> Bool {
            hash.bucket(rule: seed, key: key.span.bytes, identity: (version, variant), tau: reported.terms.tolerance)
                == (reported.range, reported.id)
        }
        guard place.map({ rules[$0].version }) != version else { return nil }
        // No caller uses an earlier version any more, so its limit matters to nobody else.
        var earlier = reported
        if !isReported(0) {
            let plans: [PlanID] = place.map { policies[$0].tiers.map(\.id) } ?? [.none]
            guard let plan = plans.first(where: { isReported(RuleDirectory.variant(of: $0)) }) else { return nil }
            earlier.kind = .rateOfPlan
            earlier.plan = plan
        }
        // With these, the node finds the version in force, and decides by that.
        (earlier.ruleHash, earlier.ruleIndex, earlier.ruleVersion) = (seed, Int32(place ?? -1), version)
        return earlier
    }

    /// The token bucket of a rule's version in force that is the reported one.
    private func known(_ reported: RequestedBucket, ofRule index: Int, key: [UInt8]) -> RequestedBucket? {
        for tier in policies[index].tiers.indices {
            // Comparing terms is cheaper than hashing the key for each plan.
            let terms: BucketTerms = templates[template(ofRule: index, tier: tier)].terms
            guard compiled[index].hasOverrides || terms.hasSameArithmetic(as: reported.terms) else { continue }
            let known: RequestedBucket = rate(ofRule: index, tier: tier, key: key)
            guard (known.range, known.id) == (reported.range, reported.id) else { continue }
            return known.terms.hasSameArithmetic(as: reported.terms) ? known : nil
        }
        return nil
    }

    /// The bucket of a key under terms that the caller supplies.
    package func bucket(terms: BucketTerms, key: [UInt8]) -> (RangeID, BucketID) {
        KeyedHash.bucket(adHocPrefix, key: key.span.bytes, identity: terms.identity) { _ in terms.tolerance }
    }
}
