/// The identities under which nodes keep what they know of a key in one rule. They do not reveal the key.
public struct KeyIdentities: Hashable, Sendable {
    /// The keyed hash of the rule's name.
    public let rule: UInt64
    public let range: RangeID
    /// That of its account, and of its owner's record.
    public let own: BucketID
    /// Those of its token buckets, one for each plan.
    public let rates: [BucketID]
    public let slots: BucketID

    public init(rule: UInt64, range: RangeID, own: BucketID, rates: [BucketID], slots: BucketID) {
        (self.rule, self.range, self.own, self.rates, self.slots) = (rule, range, own, rates, slots)
    }

    /// Those under which tokens are refused.
    public var ofTokens: [BucketID] { [own] + rates }
    public var all: [BucketID] { ofTokens + [slots] }
}

extension RuleDirectory {
    /// The identities of a key. Its rule may be gone.
    package func identities(of key: [UInt8], inRule name: String) -> KeyIdentities {
        let (rule, named): ([UInt8], [UInt8]) = (Array(name.utf8), self.name(of: key, inRule: name))
        let seed: UInt64 = hash.seed(ofRule: rule.span.bytes)
        let (range, own): (RangeID, BucketID) = hash.bucket(rule: seed, key: named.span.bytes, identity: (0, 0), tau: 0)
        let ofRates: [BucketID] = rules.place(ofRule: name).map { rates(ofRule: $0, key: named).map(\.id) } ?? []
        return KeyIdentities(
            rule: seed, range: range, own: own, rates: Set(ofRates).subtracting([own]).sorted(),
            slots: slots(ofRule: name, key: named))
    }
}
