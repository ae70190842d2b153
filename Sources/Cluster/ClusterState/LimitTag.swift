public import MillraceLimiterCore

/// The limit under which a key's usage is written down. It says what a nanosecond of the key's virtual time is worth,
/// and whose part of the memory the key takes (docs/internals/owners.md, "Records").
public struct LimitTag: Hashable, Sendable, BitwiseCopyable {
    /// ``KeyIdentity/rule`` with its highest bit set, or the tolerance if the caller supplied the limit.
    public var limit: UInt64
    public var emissionInterval: Int64
    public var unit: Int64
    /// ``KeyIdentity/plan``.
    public var plan: UInt32 = 0

    /// The tag of records from before ``Format/keys``, whose limit is part of their identity.
    public static let none = LimitTag(limit: 0, emissionInterval: 1, unit: 1)

    public init(limit: UInt64, emissionInterval: Int64, unit: Int64) {
        self.limit = limit
        self.emissionInterval = emissionInterval
        self.unit = unit
    }

    /// The tag of a key of this rule. `rule` is 0 if the caller supplied the terms.
    public init(rule: UInt64, plan: UInt32 = 0, terms: BucketTerms) {
        self.init(
            limit: rule == 0 ? UInt64(terms.tolerance) : LimitTag.limit(ofRule: rule),
            emissionInterval: terms.emissionInterval,
            unit: terms.unit)
        self.plan = plan
    }

    /// The ``limit`` of all keys of a rule.
    public static func limit(ofRule rule: UInt64) -> UInt64 { rule | 1 << 63 }

    /// Whether the caller supplied the limit.
    public var isOfCaller: Bool { limit != 0 && !isOfRule }

    var isOfRule: Bool { limit >> 63 == 1 }

    /// Whether virtual time is worth the same under both.
    public func hasSameRate(as other: LimitTag) -> Bool {
        emissionInterval == other.emissionInterval && unit == other.unit
    }

    var tokenTime: TokenTime { TokenTime(interval: emissionInterval, unit: unit) }

    /// The virtual time that the tokens in `time` take under another limit. It is rounded up, and at most 36 years.
    public func convert(_ time: Int64, to other: LimitTag) -> Int64 {
        tokenTime.convert(time, to: other.tokenTime)
    }
}
