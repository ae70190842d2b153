// Up to log format 10, each version of a rule had records of its own, which are known only by their hash. A holder
// names them in its reports until they have refilled, and the owner carries their usage over (decision 13).

extension RuleDirectory {
    /// A key's bucket under an earlier version of its rule.
    public struct Predecessor: Hashable, Sendable {
        public var id: BucketID
        public var emissionInterval: Int64
        public var unit: Int64

        public init(id: BucketID, emissionInterval: Int64, unit: Int64) {
            self.id = id
            self.emissionInterval = emissionInterval
            self.unit = unit
        }
    }

    /// The buckets that `key` had under earlier versions of its rule, newest first, without those that have certainly
    /// refilled when the range's axis reads `axis`.
    ///
    /// The bucket may itself be of an earlier version, or its rule may have moved: rules may change while a request
    /// waits.
    public func predecessors(of bucket: RequestedBucket, key: [UInt8], axis: AxisTime = .never) -> [Predecessor] {
        guard remembersVersions, let ruleIndex = place(of: bucket) else { return [] }
        let versions = [rules[ruleIndex].current] + rules[ruleIndex].previous
        guard let at = versions.firstIndex(where: { $0.version == bucket.ruleVersion }) else { return [] }
        return versions[(at + 1)...].filter { $0.refilled > axis }.map { predecessor($0, key, ruleIndex: ruleIndex) }
    }

    private func predecessor(_ earlier: VersionedRule.Earlier, _ key: [UInt8], ruleIndex: Int) -> Predecessor {
        let limit = earlier.limit(for: key)
        let (_, id) = KeyedHash.bucket(
            prefix(ofRule: ruleIndex), key: key.span.bytes, identity: (earlier.version, 0)
        ) { _ in limit.tolerance }
        return Predecessor(id: id, emissionInterval: limit.emissionInterval, unit: limit.unit)
    }
}

extension BucketTerms {
    /// Converts `ahead` nanoseconds of an earlier version's bucket to virtual time of this one: the same number of
    /// tokens, rounded up. The result is never more than the bucket holds.
    package func time(ofTokensIn ahead: Int64, of old: RuleDirectory.Predecessor) -> Int64 {
        guard ahead > 0 else { return 0 }
        let units = (ahead - 1) / old.emissionInterval + 1
        let (tokens, isTooMany) = units.multipliedReportingOverflow(by: old.unit)
        guard !isTooMany else { return tolerance }
        let time = Amount((tokens - 1) / unit + 1) * emissionInterval
        return min(tolerance, time.value)
    }
}
