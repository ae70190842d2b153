/// A bucket as one request sees it: its ``BucketTerms``, with the request's priority and the time that it may wait.
public struct RequestedBucket: Sendable {
    public var id: BucketID
    public let terms: BucketTerms
    /// The number of tokens in the whole bucket, as its rule says.
    @usableFromInline let wholeBurst: Int64
    /// How long a request over the limit may wait, in nanoseconds.
    public var maximumWait: Int64 = 0
    public var range: RangeID
    /// The priority of the request.
    public private(set) var priority = Priority.normal
    public var onIsolation = OnIsolation.deny
    public var isShadow = false
    /// Whether the rule rejects the request's plan or cost. It may have passed under an earlier version, so a call with
    /// an idempotency key is still replayed. Any other is refused, and changes nothing.
    package var isForRepeats: Bool = false
    /// Whether its decisions are reported to watchers: see ``WatchedRequest``.
    public var isWatched = false
    /// Whether an admission from an account's allowance must have its ``Decision/account``, which costs an allocation.
    public var listsLimits: Bool = false
    /// Whether the log counts its rate. Then its ``id`` is that of its key's account.
    package internal(set) var isInLog: Bool = false
    @usableFromInline var kind: Kind = .tokenBucket
    var windowOptions: CallerWindow.Options = []
    /// The rule's index in its ``RuleDirectory``; -1 if the caller supplied the limit.
    public var ruleIndex: Int32 = -1
    /// Whether the caller supplied the limit for a key of a rule, in place of the rule's own.
    package internal(set) var replacesRule: Bool = false
    /// Whether its caller needs no ``Decision/account``. With ``listsLimits``, that is only so if all its cost passes.
    package var isBrief: Bool = false
    /// Whether its key is counted by a ``KeyFingerprint``.
    var hasSecretKey: Bool = false
    /// The keyed hash of the rule's name, which finds the rule when its place has changed; 0 if the key belongs to no
    /// rule.
    package internal(set) var ruleHash: UInt64 = 0
    /// The rule's version. Rules that were applied together have the same one.
    public var ruleVersion: UInt64 = 0
    /// See ``Kind``.
    var accountValue: Int64 = 0

    /// `burst` is the number of tokens in the whole bucket; nil if only the terms are known.
    public init(id: BucketID, range: RangeID, terms: BucketTerms, burst: Int64? = nil) {
        self.id = id
        self.range = range
        self.terms = terms
        wholeBurst = burst ?? terms.tokens(in: terms.tolerance)
    }

    /// A bucket whose limit the caller supplies.
    public init(id: BucketID, range: RangeID, limit: Limit) {
        self.init(id: id, range: range, terms: BucketTerms(limit), burst: limit.burst)
    }

    /// Whether the caller supplied the limit.
    package var isOfCaller: Bool { ruleHash == 0 || replacesRule }

    /// Whether no decision about it needs a ``Decision/account``.
    package var needsOnlyNumbers: Bool { isBrief && !listsLimits }

    /// Whether a request goes to its key's account, and not straight to an owner.
    @inline(__always)
    package var asksAccount: Bool { isAccount || isInLog }

    /// The same bucket for a request of this priority.
    @inline(__always)
    public func with(_ priority: Priority) -> RequestedBucket {
        var bucket = self
        bucket.priority = priority
        return bucket
    }

    /// The maximum number of tokens that such a request can have at a time.
    @inlinable @inline(__always)
    public var burst: Int64 { isPartlyClosed ? wholeBurst &- terms.tokens(in: terms.criticalReserve) : wholeBurst }

    /// What this request can use of the bucket, in nanoseconds of virtual time.
    @inline(__always)
    public var room: Int64 { terms.room(for: priority) }

    /// The virtual time that `cost` tokens take, or nil if this request can never have that many (or `cost` is
    /// negative).
    @inline(__always)
    public func time(of cost: Int64) -> Int64? { terms.time(of: cost, for: priority) }

    /// Whether a cost is an error, because it can never pass.
    @inline(__always)
    package func rejects(_ cost: Int64) -> Bool { time(of: cost) == nil && !isShadow && !isForRepeats }

    package func rejects(charge cost: Int64) -> Bool {
        (terms.time(ofCharge: cost) == nil || cost > Quota.maximumTokens) && !isShadow && !isForRepeats
    }

    /// Whether part of the bucket is reserved for critical requests and so closed to this one.
    @inlinable @inline(__always)
    public var isPartlyClosed: Bool { terms.criticalReserve > 0 && priority == .normal }

    /// Whether this request may wait for its turn. Requests that wait use future tokens, which would use up a reserve.
    /// So if there is a reserve, only critical requests may wait.
    public var mayWait: Bool { !isPartlyClosed }

    /// How long a request for `cost` tokens must wait in a bucket with this ``Decision/usage``; nil for ever.
    package func wait(for cost: Int64, usage: Int64) -> Int64? {
        time(of: cost).map { max(0, usage - (room - $0)) }
    }

    /// What the caller is told after a decision. `tat` is the bucket's theoretical arrival time after an admission, or
    /// its unchanged one after a refusal. `axis` is the axis reading of the decision.
    @inline(__always)
    public func decision(allowed: Bool, cost: Int64, tat: AxisTime, at axis: AxisTime) -> Decision {
        let ahead = max(0, tat - axis)
        let remaining: Int64 = terms.tokens(in: room - ahead)
        if allowed { return .admitted(limit: burst, remaining: remaining, resetAfter: ahead) }
        let wait: Wait = wait(for: cost, usage: ahead).map { .nanoseconds($0) } ?? .forever
        return .refused(by: .rate, wait: wait, limit: burst, remaining: remaining, resetAfter: ahead)
    }
}
