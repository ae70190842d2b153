/// Where one key of a rule stands.
public struct KeyState: Hashable, Sendable {
    /// Nil for the rule's own limits.
    public var plan: String?
    /// Whether that plan is stored for the key.
    public var isPlanStored: Bool
    /// When its block ends, in nanoseconds since 1970; nil if it is not blocked.
    public var blockedUntil: Int64?
    /// The rate, then the quotas. An unlimited plan has none.
    public var limits: [LimitStanding]
    /// Its own calendar, quotas and cap, and its credits.
    public var terms = KeyTerms()
    /// Nil unless its plan will end by itself.
    public var planEnd: PlanEnd?

    public init(plan: String? = nil, isPlanStored: Bool = false, blockedUntil: Int64? = nil, limits: [LimitStanding]) {
        (self.plan, self.isPlanStored, self.blockedUntil, self.limits) = (plan, isPlanStored, blockedUntil, limits)
    }

    /// Whether it has terms, credits or a planned end. Other states have a shorter encoding.
    package var hasParticulars: Bool {
        terms != KeyTerms() || planEnd != nil || limits.contains { $0.credits > 0 || $0.fromCredits > 0 }
    }

    /// Whether it has a cap, or a plan that allows overage.
    package var hasOverage: Bool { terms.cap != nil || limits.contains { $0.overage != nil } }

    /// The tokens that a request could take now; nil if there is no limit.
    public var remaining: Int64? { blockedUntil != nil ? 0 : limits.map(\.remaining).min() }
}

/// A change of keys, as the cluster remembers it.
public struct PastKeyChange: Hashable, Sendable {
    /// The index of the log entry with the change.
    public var version: UInt64
    public var rule: String
    /// The key, cut off after ``maximumKeyBytes``. It is empty once the key is erased.
    public var key: [UInt8]
    /// A refund has the tokens that it has returned.
    public var action: KeyRequest.Action
    /// How many more changes the same request made. Of a long list, the first and the gifts are remembered.
    public var others: Int
    public var origin: ChangeOrigin
    /// For a reset, an import or an erasure, the usage that it forgot: the tokens of each period that had any.
    public var forgotten: [Quota] = []

    /// How much of a key is remembered.
    public static let maximumKeyBytes: Int = 256
    /// How many resets are remembered, how many refunds, and how many other changes.
    public static let maximumCount: Int = 4_096
    /// How many grants and changes of credits are remembered beside those. The largest request fits in.
    public static let maximumGifts: Int = 20_480

    public init(
        version: UInt64, rule: String, item: KeyRequest.Item, others: Int = 0, origin: ChangeOrigin
    ) {
        (self.version, self.rule, self.others, self.origin) = (version, rule, others, origin)
        (key, action) = (Array(item.key.prefix(PastKeyChange.maximumKeyBytes)), item.action)
    }
}
