/// What an owner knows a key by. Unlike the identity of a bucket, it stays the same when the key's limit changes
/// (design, section 2).
public struct KeyIdentity: Hashable, Sendable, BitwiseCopyable {
    /// A keyed hash of the rule's name and the key.
    public var id: BucketID
    /// A keyed hash of the rule's name; 0 if the caller supplied the limit.
    public var rule: UInt64
    /// The version of the rule by which the request was made; 0 if the caller supplied the limit.
    public var version: UInt64
    /// The ``PlanID/number`` of the plan whose rate it asks for; 0 without a rule.
    public var plan: UInt32 = 0

    public init(id: BucketID, rule: UInt64, version: UInt64) {
        self.id = id
        self.rule = rule
        self.version = version
    }
}

extension RuleDirectory {
    /// The identity of a bucket's key, even if its rule has changed or is gone.
    public func identity(of bucket: borrowing RequestedBucket, key: RawSpan) -> KeyIdentity {
        // No bucket has these two words: versions and emission intervals count from 1.
        let (_, id) = KeyedHash.bucket(prefix(of: bucket), key: key, identity: (0, 0)) { _ in 0 }
        return KeyIdentity(id: id, rule: bucket.replacesRule ? 0 : bucket.ruleHash, version: bucket.ruleVersion)
    }

    package func identity(of bucket: RequestedBucket, key: KeyBytes) -> KeyIdentity {
        key.withBytes { identity(of: bucket, key: $0.bytes) }
    }

    /// The hash's state before the bucket's key.
    @inline(__always)
    func prefix(of bucket: borrowing RequestedBucket) -> SipState {
        bucket.ruleHash == 0 ? adHocPrefix : hash.prefix(ofRule: bucket.ruleHash)
    }
}
