import MillraceBasics

/// All rules, in a form that finds a request's bucket in one pass over its key. It is immutable, and a new one is made
/// when rules change.
public final class RuleDirectory: Sendable {
    /// A rule as the fast path needs it. It has only plain values, so that reading it needs no reference counting.
    struct Compiled: Sendable {
        var nameHash: UInt64
        /// The keyed hash of the name, as in ``RequestedBucket/ruleHash``.
        var seed: UInt64
        /// Where the name lies in ``names``.
        var nameStart: Int32 = 0
        var nameCount: Int32
        /// The hash's state after the rule's name.
        var prefix: SipState
        var version: UInt64
        var hasOverrides: Bool
        var isInLog: Bool
        var hasSecretKeys: Bool = false
        var takesTokens: Bool
        var staysWithOwners: Bool
        /// The index of this rule's trial rule; -1 if there is none.
        var trial: Int32 = -1
        /// The index of its account in ``templates``, which its plans' rates follow; -1 if it has no accounts.
        var account: Int32 = -1
        /// Where its ``CompiledRule/otherTemplates`` lie in ``templates``.
        var others: Range<Int32> = 0..<0
    }

    /// A key's own limit, by the keyed hash of the key. `template` counts from the first of ``Compiled/others``.
    typealias Overrides = [UInt64: (key: [UInt8], template: Int)]

    /// What is different for each key. It fits into registers, which a whole ``RequestedBucket`` does not.
    @usableFromInline typealias Location = (template: Int, range: RangeID, id: BucketID)

    public let hash: KeyedHash
    /// The drift bound of this cluster's clocks.
    public let drift: DriftBound
    /// Sorted by name.
    public let rules: [VersionedRule]
    /// Nil in embedded clients, which find rules only by their names.
    public let ruleIndex: (any RuleIndex)?
    /// Whether any bucket may have predecessors.
    package let remembersVersions: Bool
    let compiled: [Compiled]
    /// The quotas and plans of each rule.
    package let policies: [AccountPolicy]
    /// A bucket for each rule, and then for overrides, accounts and plans. Only its range and identity are missing.
    @usableFromInline let templates: [RequestedBucket]
    /// The overrides of each rule. The key itself is compared on a hit.
    let overrides: [Overrides]
    /// All names, one after the other.
    private let names: [UInt8]
    /// Open addressing by the name's hash: index + 1, or 0.
    private let cells: [Int32]
    private let mask: Int
    /// The index of each rule, by its ``Compiled/seed``.
    private let places: [UInt64: Int]
    let adHocPrefix: SipState
    /// Whether all requests are recorded, including those that supply their own limit.
    package let isRecorded: Bool

    /// The maximum number of rules of a cluster.
    public static let maximumRules = 4096
    /// The name under which limits of callers are hashed. No rule can have it.
    public static let adHocName = "CL.THROTTLE"
    /// The display name for all earlier versions of rules in statistics.
    public static let earlierVersionName = "(an earlier version)"

    public convenience init(rules: [VersionedRule], hash: KeyedHash, drift: DriftBound, index: (any RuleIndex)? = nil) {
        self.init(rules: rules, hash: hash, drift: drift, index: index, after: nil)
    }

    /// Compiles only the rules that differ from those of an `earlier` directory. The result does not depend on it.
    package init(
        rules given: [VersionedRule], hash: KeyedHash, drift: DriftBound, index: (any RuleIndex)?,
        after earlier: RuleDirectory?
    ) {
        let isSorted: Bool = given.indices.dropFirst().allSatisfy { given[$0 - 1].rule.name <= given[$0].rule.name }
        let rules: [VersionedRule] = isSorted ? given : given.sorted { $0.rule.name < $1.rule.name }
        (self.rules, self.hash, self.drift, ruleIndex) = (rules, hash, drift, index)
        remembersVersions = rules.indices.contains { rules[$0].previous.contains { $0.refilled > .never } }
        let kept: [Int?]? = earlier.flatMap { $0.hash.secret == hash.secret ? $0.places(ofUnchanged: rules) : nil }
        var (compiled, policies, overrides): ([Compiled], [AccountPolicy], [Overrides]) = ([], [], [])
        var (templates, others, names): ([RequestedBucket], [RequestedBucket], [UInt8]) = ([], [], [])
        rules.span.forEachInPlace { i, versioned in
            var rule: CompiledRule = kept?[i].flatMap { earlier?.compiledRule(at: $0) } ?? CompiledRule(versioned, hash)
            let start = Int32(rules.count + others.count)
            rule.compiled.others = start..<start + Int32(rule.otherTemplates.count)
            if versioned.rule.hasAccounts { rule.compiled.account = start + Int32(versioned.rule.overrides.count) }
            (rule.compiled.nameStart, rule.compiled.trial) = (Int32(names.count), -1)
            rule.compiled.hasSecretKeys = rules.hasSecretKeys(versioned.rule)
            compiled.append(rule.compiled)
            policies.append(rule.policy)
            overrides.append(rule.overrides)
            templates.append(rule.template)
            others += rule.otherTemplates
            names += versioned.rule.name.utf8
        }
        templates += others
        for i in rules.indices {
            templates[i].ruleIndex = Int32(i)
            for other in compiled[i].others { templates[Int(other)].ruleIndex = Int32(i) }
            if let tried = rules[i].rule.tries, let at = rules.place(ofRule: tried) { compiled[at].trial = Int32(i) }
        }
        self.policies = policies
        self.templates = RuleDirectory.watch(templates, compiled, isRecorded: false)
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
        places = Dictionary(zip(compiled.map(\.seed), 0...)) { first, _ in first }
        let adHoc = Array(RuleDirectory.adHocName.utf8)
        adHocPrefix = hash.prefix(ofRule: hash.seed(ofRule: adHoc.span.bytes))
        isRecorded = false
    }

    /// A copy of `other` with recording switched on or off.
    init(_ other: RuleDirectory, isRecorded: Bool) {
        (hash, drift, rules, ruleIndex) = (other.hash, other.drift, other.rules, other.ruleIndex)
        (remembersVersions, overrides, names) = (other.remembersVersions, other.overrides, other.names)
        (cells, mask, places, adHocPrefix) = (other.cells, other.mask, other.places, other.adHocPrefix)
        (compiled, policies) = (other.compiled, other.policies)
        templates = RuleDirectory.watch(other.templates, other.compiled, isRecorded: isRecorded)
        self.isRecorded = isRecorded
    }

    /// For each of these rules, its place here if it is the same.
    private func places(ofUnchanged new: [VersionedRule]) -> [Int?] {
        var (isKept, isKnown) = ([Bool](repeating: true, count: rules.count), [Bool](repeating: true, count: new.count))
        for difference in RuleDifference.all(from: rules, to: new) {
            if let old = difference.old { isKept[old] = false }
            if let new = difference.new { isKnown[new] = false }
        }
        var kept = rules.indices.filter { isKept[$0] }.makeIterator()
        return isKnown.map { $0 ? kept.next() : nil }
    }

    private func compiledRule(at index: Int) -> CompiledRule {
        let others: Range<Int32> = compiled[index].others
        return CompiledRule(
            compiled: compiled[index], policy: policies[index], overrides: overrides[index], template: templates[index],
            otherTemplates: templates[Int(others.lowerBound)..<Int(others.upperBound)])
    }

    /// Marks the templates whose requests are reported to watchers, and those with secret keys.
    private static func watch(_ templates: [RequestedBucket], _ rules: [Compiled], isRecorded: Bool)
        -> [RequestedBucket]
    {
        templates.map { template in
            var template = template
            template.isWatched = isRecorded || rules[Int(template.ruleIndex)].trial >= 0
            template.hasSecretKey = rules[Int(template.ruleIndex)].hasSecretKeys
            return template
        }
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
    @inlinable @inline(__always)
    public func bucket(rule name: RawSpan, key: RawSpan) -> RequestedBucket? {
        let location = locate(rule: name, key: key)
        return location.template < 0 ? nil : bucket(at: location)
    }

    @inlinable @inline(__always)
    func bucket(at location: Location) -> RequestedBucket {
        var bucket = templates[location.template]
        (bucket.range, bucket.id) = (location.range, location.id)
        return bucket
    }

    /// Its `template` is -1 if there is no such rule.
    @usableFromInline
    func locate(rule name: RawSpan, key: RawSpan) -> Location {
        guard let index = index(ofRule: name) else { return (-1, RangeID(0), .none) }
        return compiled[index].hasSecretKeys
            ? locate(ruleIndex: index, secret: key) : locate(ruleIndex: index, key: key)
    }

    @inline(never)
    private func locate(ruleIndex index: Int, secret: RawSpan) -> Location {
        let name: [UInt8] = KeyFingerprint.name(of: secret.withUnsafeBytes { [UInt8]($0) })
        return locate(ruleIndex: index, key: name.span.bytes)
    }

    /// Up to this many rules are compared one by one.
    private static var fewRules: Int { 8 }

    @inline(__always)
    private func index(ofRule name: RawSpan) -> Int? {
        // A scan is faster for a few rules, because the processor predicts the match and starts hashing the key early.
        if compiled.count <= RuleDirectory.fewRules {
            for index in compiled.indices where isName(name, ofRule: index) { return index }
            return nil
        }
        guard name.byteCount <= Rule.maximumNameLength else { return nil }
        let nameHash = RuleDirectory.nameHash(name)
        var at = Int(truncatingIfNeeded: nameHash) & mask
        while cells[at] != 0 {
            let index = Int(cells[at]) &- 1
            if compiled[index].nameHash == nameHash, isName(name, ofRule: index) { return index }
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
    func locate(ruleIndex index: Int, key: RawSpan) -> Location {
        guard compiled[index].account < 0 else { return locate(accountOfRule: index, key: key) }
        guard !compiled[index].isInLog else { return locate(loggedRateOfRule: index, key: key) }
        return locate(ruleIndex: index, key: key, template: index, variant: 0)
    }

    /// A key's token bucket: that of `template`, unless the key has an override. `variant` is part of its identity.
    @inline(__always)
    func locate(ruleIndex index: Int, key: RawSpan, template: Int, variant: UInt64) -> Location {
        var template = template
        let hasOverrides = compiled[index].hasOverrides
        let (range, id) = KeyedHash.bucket(
            compiled[index].prefix, key: key, identity: (compiled[index].version, variant)
        ) { keyHash in
            if hasOverrides, let override = overrides[index][keyHash], key.hasSameBytes(as: override.key) {
                template = Int(compiled[index].others.lowerBound) + override.template
            }
            return templates[template].terms.tolerance
        }
        return (template, range, id)
    }

    /// The same bucket with its rule's settings in this directory, since some of them change without a new version.
    /// Nil if the directory does not have that version.
    package func current(_ bucket: RequestedBucket, key: KeyBytes) -> RequestedBucket? {
        guard let index = index(of: bucket), compiled[index].isInLog == bucket.isInLog else { return nil }
        let current = self.bucket(like: bucket, ofRule: index, key: key.array)
        return current.id == bucket.id ? current : nil
    }

    /// The bucket of the same key under the version of its rule that is in force. Nil if it has that version already,
    /// or if the rule is gone.
    package func successor(of bucket: borrowing RequestedBucket, key: borrowing KeyBytes) -> RequestedBucket? {
        guard let index = place(of: bucket), compiled[index].version != bucket.ruleVersion else { return nil }
        return self.bucket(like: copy bucket, ofRule: index, key: key.array).with(bucket.priority)
    }

    /// The terms of a rule's keys that have no override.
    package func terms(ofRule index: Int, tier: Int) -> BucketTerms {
        templates[template(ofRule: index, tier: tier)].terms
    }

    /// The request's bucket under the trial rule; nil if its rule has no trial.
    func trial(of request: borrowing WatchedRequest) -> RequestedBucket? {
        guard let index = index(of: request.bucket), compiled[index].trial >= 0 else { return nil }
        let trial = Int(compiled[index].trial)
        var bucket = bucket(at: locate(ruleIndex: trial, key: request.key.span.bytes)).with(request.bucket.priority)
        // Callers may override the rule's wait, and would do the same under the trial rule.
        if request.maximumWait != templates[index].maximumWait { bucket.maximumWait = request.maximumWait }
        if !bucket.mayWait { bucket.maximumWait = 0 }
        if bucket.isAccount { bucket.plan = request.decision.account?.view?.answer.plan ?? request.bucket.plan }
        bucket.isWatched = false
        return bucket
    }

    /// A number for a key of the bucket's rule, which is the same for all versions of the rule and in all processes.
    public func sample(of bucket: RequestedBucket, key: [UInt8]) -> UInt32 {
        var state = prefix(of: bucket)
        state.absorb(key.span.bytes)
        return UInt32(truncatingIfNeeded: state.finish64())
    }

    /// The name of a bucket's rule; nil if this directory does not have that version of it.
    public func ruleName(of bucket: RequestedBucket) -> String? {
        if bucket.ruleIndex < 0, bucket.ruleHash == 0 { return RuleDirectory.adHocName }
        return (bucket.replacesRule ? places[bucket.ruleHash] : index(of: bucket)).map { rules[$0].rule.name }
    }

    /// Whether the bucket's rule counts requests, but never refuses any.
    package func isShadow(_ bucket: RequestedBucket) -> Bool {
        bucket.ruleIndex >= 0 && index(of: bucket).map { templates[$0].isShadow } ?? false
    }

    /// Whether the bucket's rule is a trial rule.
    package func isTried(_ bucket: RequestedBucket) -> Bool {
        bucket.ruleIndex >= 0 && index(of: bucket).map { rules[$0].rule.tries != nil } ?? false
    }

    /// Whether nodes do without allowances for the bucket, so that every node can use all that is left.
    /// That is so if it is small and slow, and may get tokens back. Its owner can then cheaply admit each request.
    ///
    /// Giving back frees only what an owner knows to be spent. Subtracting the tokens from its `tat` would not do:
    /// allowances beyond the new `tat` would overlap with what is handed out next. So for larger limits, nodes settle
    /// their allowances with each report, and a request that gives back waits up to 50 ms for those. Tokens that were
    /// spent from an embedded client's short allowance do not come back.
    package func isNeverLent(_ bucket: RequestedBucket) -> Bool {
        let terms = bucket.terms
        guard terms.emissionInterval > RuleDirectory.slowInterval,
            terms.tokens(in: terms.tolerance) <= RuleDirectory.smallBurst
        else { return false }
        return mayGetTokensBack(bucket)
    }

    /// Whether its callers can give tokens back without a reservation: those that supply their own limit, and Envoy.
    package func mayGetTokensBack(_ bucket: RequestedBucket) -> Bool {
        bucket.ruleIndex < 0 || ruleName(of: bucket).flatMap { ruleIndex?.takesTokensBack(ruleNamed: $0) } == true
    }

    /// A bucket is slow if a token takes longer than this, in nanoseconds. Steady requests get no allowance then.
    private static let slowInterval: Int64 = 50_000_000
    private static let smallBurst: Int64 = 1_024

    /// The hash's state after the name of a rule.
    func prefix(ofRule index: Int) -> SipState { compiled[index].prefix }

    /// The keyed hashes of the names of ``rules``.
    package var ruleHashes: [UInt64] { compiled.map(\.seed) }

    /// The index of a bucket's rule, regardless of version. The bucket may come from a different directory.
    package func place(of bucket: RequestedBucket) -> Int? {
        let known = Int(bucket.ruleIndex)
        guard known >= 0 else { return nil }
        return known < compiled.count && compiled[known].seed == bucket.ruleHash ? known : places[bucket.ruleHash]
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
        rules.place(ofRule: name).map { DecisionCounts.RuleReference(index: Int32($0), hash: compiled[$0].seed) }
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
