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
        if let known = bucket(rule: rule.span.bytes, key: key.span.bytes), known.id == reported.id {
            let isSame = known.range == reported.range && known.terms.hasSameArithmetic(as: reported.terms)
            return isSame ? known : nil
        }
        let place = rules.place(ofRule: String(decoding: rule, as: UTF8.self))
        guard place.map({ rules[$0].version }) != version else { return nil }
        // No caller uses an earlier version any more, so its limit matters to nobody else.
        let (range, id) = KeyedHash.bucket(
            hash.prefix(ofRule: hash.seed(ofRule: rule.span.bytes)), key: key.span.bytes, identity: (version, 0)
        ) { _ in reported.terms.tolerance }
        var earlier = reported
        earlier.ruleHash = hash.seed(ofRule: rule.span.bytes)
        // With these, the node finds the version in force, and decides by that.
        earlier.ruleIndex = Int32(place ?? -1)
        earlier.ruleVersion = version
        return (range, id) == (reported.range, reported.id) ? earlier : nil
    }

    /// The bucket of a key under terms that the caller supplies.
    package func bucket(terms: BucketTerms, key: [UInt8]) -> (RangeID, BucketID) {
        KeyedHash.bucket(adHocPrefix, key: key.span.bytes, identity: terms.identity) { _ in terms.tolerance }
    }
}
