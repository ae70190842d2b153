public import Descriptors

/// All rules, in a form that finds a request's bucket in one pass over its key. It is immutable, and a new one is made
/// when rules change.
public final class RuleDirectory: Sendable {
    /// A rule as the fast path needs it. It has only plain values, so that reading it needs no reference counting.
    private struct Compiled: Sendable {
        var nameHash: UInt64
        /// Where the name lies in ``names``.
        var nameStart: Int32
        var nameCount: Int32
        /// The hash's state after the rule's name.
        var prefix: SipState
        var version: UInt64
        var terms: BucketTerms
        var burst: Int64
        var maximumWait: Int64
        var onIsolation: OnIsolation
        var isShadow: Bool
        var hasOverrides: Bool
        /// The index of this rule's trial rule; -1 if there is none.
        var trial: Int32 = -1
        /// Whether its requests are reported to watchers.
        var isWatched = false
    }

    private typealias Overrides = [UInt64: (key: [UInt8], terms: BucketTerms, burst: Int64)]

    public let hash: KeyedHash
    /// The drift bound of this cluster's clocks.
    public let drift: DriftBound
    /// Sorted by name.
    public let rules: [VersionedRule]
    /// The domains of Envoy's rate limit service, by their names. They name the rules for their limits.
    public let domains: [String: DescriptorTree]
    /// Whether any rule has changed. If not, no bucket has predecessors.
    let remembersVersions: Bool
    private let compiled: [Compiled]
    /// For each rule, by the keyed hash of the key. The key itself is compared on a hit.
    private let overrides: [Overrides]
    /// All names, one after the other.
    private let names: [UInt8]
    /// Open addressing by the name's hash: index + 1, or 0.
    private let cells: [Int32]
    private let mask: Int
    let adHocPrefix: SipState
    /// Whether all requests are recorded, including those that supply their own limit.
    package let isRecorded: Bool

    /// The maximum number of rules of a cluster.
    public static let maximumRules = 4096
    /// The name under which limits of callers are hashed. No rule can have it.
    public static let adHocName = "CL.THROTTLE"
    /// The display name for all earlier versions of rules in statistics.
    public static let earlierVersionName = "(an earlier version)"

    public init(rules: [VersionedRule], hash: KeyedHash, drift: DriftBound, domains: [Domain] = []) {
        self.domains = Dictionary(domains.map { ($0.name, DescriptorTree($0)) }) { first, _ in first }
        self.hash = hash
        self.drift = drift
        self.rules = rules.sorted { $0.rule.name < $1.rule.name }
        remembersVersions = rules.contains { !$0.previous.isEmpty }
        var compiled: [Compiled] = []
        var overrides: [Overrides] = []
        var names: [UInt8] = []
        for versioned in self.rules {
            let rule = versioned.rule
            let name = Array(rule.name.utf8)
            let seed = hash.seed(ofRule: name.span.bytes)
            var byKey: Overrides = [:]
            for override in rule.overrides {
                let key = Array(override.key.utf8)
                byKey[hash.hash(rule: seed, key: key.span.bytes)] = (
                    key, RuleDirectory.terms(override.limit, rule), override.limit.burst
                )
            }
            compiled.append(
                Compiled(
                    nameHash: RuleDirectory.nameHash(name.span.bytes), nameStart: Int32(names.count),
                    nameCount: Int32(name.count), prefix: hash.prefix(ofRule: seed), version: versioned.version,
                    terms: RuleDirectory.terms(rule.limit, rule), burst: rule.limit.burst,
                    maximumWait: rule.maximumWait,
                    onIsolation: rule.onIsolation, isShadow: rule.shadow,
                    hasOverrides: !byKey.isEmpty))
            overrides.append(byKey)
            names += name
        }
        for (i, versioned) in self.rules.enumerated() {
            guard let tried = versioned.rule.tries, let at = self.rules.place(ofRule: tried) else { continue }
            (compiled[at].trial, compiled[at].isWatched) = (Int32(i), true)
        }
        var size = 8
        while size < compiled.count * 2 { size *= 2 }
        var cells = [Int32](repeating: 0, count: size)
        for (i, rule) in compiled.enumerated() {
            var at = Int(truncatingIfNeeded: rule.nameHash) & (size - 1)
            while cells[at] != 0 { at = (at + 1) & (size - 1) }
            cells[at] = Int32(i + 1)
        }
        self.compiled = compiled
        self.overrides = overrides
        self.names = names
        self.cells = cells
        mask = size - 1
        let adHoc = Array(RuleDirectory.adHocName.utf8)
        adHocPrefix = hash.prefix(ofRule: hash.seed(ofRule: adHoc.span.bytes))
        isRecorded = false
    }

    /// A copy of `other` with recording switched on or off.
    init(_ other: RuleDirectory, isRecorded: Bool) {
        (hash, drift, rules, domains) = (other.hash, other.drift, other.rules, other.domains)
        (remembersVersions, overrides, names) = (other.remembersVersions, other.overrides, other.names)
        (cells, mask, adHocPrefix) = (other.cells, other.mask, other.adHocPrefix)
        compiled = other.compiled.map { rule in
            var rule = rule
            rule.isWatched = isRecorded || rule.trial >= 0
            return rule
        }
        self.isRecorded = isRecorded
    }

    /// The terms of a rule's bucket with the rule's own limit, or with that of an override.
    private static func terms(_ limit: Limit, _ rule: Rule) -> BucketTerms {
        // A rule is refused where its burst cannot be divided.
        BucketTerms(limit, isExact: rule.exact, criticalReserve: limit.part(percent: rule.reserveForCritical) ?? 0)
    }

    /// A fast hash to find a rule by its name. It needs no secret, since only those who may set rules choose the names.
    @inline(__always)
    static func nameHash(_ name: RawSpan) -> UInt64 {
        name.withUnsafeBytes { bytes in
            var hash = UInt64(truncatingIfNeeded: bytes.count) &* 0x9e37_79b9_7f4a_7c15
            var offset = 0
            while offset &+ 8 <= bytes.count {
                hash = mix(hash ^ bytes.loadUnaligned(fromByteOffset: offset, as: UInt64.self))
                offset &+= 8
            }
            return mix(hash ^ SipState.rest(of: bytes, from: offset))
        }
    }

    @inline(__always)
    private static func mix(_ word: UInt64) -> UInt64 {
        let (high, low) = word.multipliedFullWidth(by: 0xd6e8_feb8_6659_fd93)
        return high ^ low
    }

    /// The bucket of `key` under the rule called `name`, or nil if there is no such rule.
    public func bucket(rule name: RawSpan, key: RawSpan) -> RequestedBucket? {
        guard name.byteCount <= Rule.maximumNameLength else { return nil }
        let nameHash = RuleDirectory.nameHash(name)
        var at = Int(truncatingIfNeeded: nameHash) & mask
        while cells[at] != 0 {
            let index = Int(cells[at]) &- 1
            if compiled[index].nameHash == nameHash, isName(name, ofRule: index) {
                return bucket(ruleIndex: index, key: key)
            }
            at = (at &+ 1) & mask
        }
        return nil
    }

    @inline(__always)
    private func isName(_ name: RawSpan, ofRule index: Int) -> Bool {
        let count = Int(compiled[index].nameCount)
        guard name.byteCount == count else { return false }
        let start = Int(compiled[index].nameStart)
        return name.withUnsafeBytes { given in
            names.withUnsafeBytes { all in
                var offset = 0
                while offset &+ 8 <= count {
                    guard
                        given.loadUnaligned(fromByteOffset: offset, as: UInt64.self)
                            == all.loadUnaligned(fromByteOffset: start &+ offset, as: UInt64.self)
                    else { return false }
                    offset &+= 8
                }
                while offset < count {
                    guard given[offset] == all[start &+ offset] else { return false }
                    offset &+= 1
                }
                return true
            }
        }
    }

    @inline(__always)
    private func bucket(ruleIndex index: Int, key: RawSpan) -> RequestedBucket {
        var terms = compiled[index].terms
        var burst = compiled[index].burst
        let hasOverrides = compiled[index].hasOverrides
        let (range, id) = KeyedHash.bucket(
            compiled[index].prefix, key: key,
            identity: (compiled[index].version, 0)
        ) { keyHash in
            if hasOverrides, let override = overrides[index][keyHash], key.hasSameBytes(as: override.key) {
                terms = override.terms
                burst = override.burst
            }
            return terms.tolerance
        }
        var bucket = RequestedBucket(id: id, range: range, terms: terms, burst: burst)
        bucket.maximumWait = compiled[index].maximumWait
        bucket.onIsolation = compiled[index].onIsolation
        bucket.isShadow = compiled[index].isShadow
        bucket.isWatched = compiled[index].isWatched
        bucket.ruleIndex = Int32(index)
        bucket.ruleHash = compiled[index].nameHash
        bucket.ruleVersion = compiled[index].version
        return bucket
    }

    /// The request's bucket under the trial rule; nil if its rule has no trial.
    func trial(of request: borrowing WatchedRequest) -> RequestedBucket? {
        guard let index = index(of: request.bucket), compiled[index].trial >= 0 else { return nil }
        let trial = Int(compiled[index].trial)
        var bucket = bucket(ruleIndex: trial, key: request.key.span.bytes).with(request.bucket.priority)
        // Callers may override the rule's wait, and would do the same under the trial rule.
        if request.maximumWait != compiled[index].maximumWait { bucket.maximumWait = request.maximumWait }
        if !bucket.mayWait { bucket.maximumWait = 0 }
        bucket.isWatched = false
        return bucket
    }

    /// The bucket of `key` under a limit that the caller supplies, which is part of the bucket's identity.
    public func bucket(limit: Limit, key: RawSpan) -> RequestedBucket {
        let (range, id) = KeyedHash.bucket(adHocPrefix, key: key, identity: limit.identity) { _ in limit.tolerance }
        var bucket = RequestedBucket(id: id, range: range, limit: limit)
        bucket.isWatched = isRecorded
        return bucket
    }

    /// A number for a key of the bucket's rule, which is the same for all versions of the rule and in all processes.
    public func sample(of bucket: RequestedBucket, key: [UInt8]) -> UInt32 {
        var state = index(of: bucket).map { compiled[$0].prefix } ?? adHocPrefix
        state.absorb(key.span.bytes)
        return UInt32(truncatingIfNeeded: state.finish64())
    }

    /// The name of a bucket's rule; nil if this directory does not have that version of it.
    public func ruleName(of bucket: RequestedBucket) -> String? {
        if bucket.ruleIndex < 0, bucket.ruleHash == 0 { return RuleDirectory.adHocName }
        return index(of: bucket).map { rules[$0].rule.name }
    }

    /// Whether the bucket's rule counts requests, but never refuses any.
    package func isShadow(_ bucket: RequestedBucket) -> Bool {
        bucket.ruleIndex >= 0 && index(of: bucket).map { compiled[$0].isShadow } ?? false
    }

    /// Whether the bucket's rule is a trial rule.
    package func isTried(_ bucket: RequestedBucket) -> Bool {
        bucket.ruleIndex >= 0 && index(of: bucket).map { rules[$0].rule.tries != nil } ?? false
    }

    /// Whether nodes do without allowances for the bucket, so that every node can use all that is left (decision 18).
    /// If a bucket is small and slow, its owner can cheaply admit each request itself.
    package func isNeverLent(_ bucket: RequestedBucket) -> Bool {
        let terms = bucket.terms
        guard terms.emissionInterval > RuleDirectory.slowInterval,
            terms.tokens(in: terms.tolerance) <= RuleDirectory.smallBurst
        else { return false }
        return mayGetTokensBack(bucket)
    }

    /// Whether its callers can give tokens back without a reservation: those that supply their own limit, and Envoy.
    package func mayGetTokensBack(_ bucket: RequestedBucket) -> Bool {
        bucket.ruleIndex < 0 || ruleName(of: bucket)?.hasPrefix(Domain.ruleNamePrefix) == true
    }

    /// A bucket is slow if a token takes longer than this, in nanoseconds. Steady requests get no allowance then.
    private static let slowInterval: Int64 = 50_000_000
    private static let smallBurst: Int64 = 1_024

    /// The hash's state after the name of a rule.
    func prefix(ofRule index: Int) -> SipState { compiled[index].prefix }

    /// The hashes of the names of ``rules``.
    var ruleHashes: [UInt64] { compiled.map(\.nameHash) }

    /// The index of a bucket's rule, regardless of version. The bucket may come from a different directory.
    package func place(of bucket: RequestedBucket) -> Int? {
        let known = Int(bucket.ruleIndex)
        guard known >= 0 else { return nil }
        if known < compiled.count, compiled[known].nameHash == bucket.ruleHash { return known }
        var at = Int(truncatingIfNeeded: bucket.ruleHash) & mask
        while cells[at] != 0 {
            let index = Int(cells[at]) - 1
            if compiled[index].nameHash == bucket.ruleHash { return index }
            at = (at + 1) & mask
        }
        return nil
    }

    /// The index of a bucket's rule if this directory has the same version of it.
    private func index(of bucket: RequestedBucket) -> Int? {
        place(of: bucket).flatMap { compiled[$0].version == bucket.ruleVersion ? $0 : nil }
    }
}

extension RuleDirectory {
    /// How a rule limits the requests in progress; nil if there is no such rule, or if it does not.
    package func concurrency(ofRule name: String) -> Concurrency? {
        rules.place(ofRule: name).flatMap { rules[$0].rule.concurrency }
    }

    /// Where a rule's decisions are counted; nil if there is no such rule.
    package func reference(toRule name: String) -> DecisionCounts.RuleReference? {
        rules.place(ofRule: name).map { DecisionCounts.RuleReference(index: Int32($0), hash: compiled[$0].nameHash) }
    }

    /// The identity of a key's slots. It does not depend on the rule's version, so that a change frees no slot.
    package func slots(ofRule name: String, key: [UInt8]) -> BucketID {
        let name = Array(name.utf8)
        return hash.bucket(
            rule: hash.seed(ofRule: name.span.bytes), key: key.span.bytes, identity: (.max, .max), tau: 0
        ).1
    }

    /// A number for a client's name, which nobody outside the cluster can predict.
    package func hash(of client: String) -> UInt64 {
        let name = Array(client.utf8)
        return hash.seed(ofRule: name.span.bytes)
    }
}

extension RawSpan {
    /// Whether both hold the same bytes.
    @inline(__always)
    func hasSameBytes(as other: [UInt8]) -> Bool {
        byteCount == other.count && withUnsafeBytes { $0.elementsEqual(other) }
    }
}
