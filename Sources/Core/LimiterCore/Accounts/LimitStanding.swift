/// Where a key stands with one of its limits.
public struct LimitStanding: Hashable, Sendable {
    /// The kinds of limits.
    public enum Kind: UInt8, Sendable {
        case rate, quota
    }

    public var kind: Kind
    /// The burst of a rate, or the tokens of a quota's window with what was granted to it.
    public var limit: Int64
    /// The tokens that are used. Charges, and a limit that was lowered, can take this above the limit.
    public var used: Int64
    /// Nanoseconds until the bucket is full or the window ends; 0 if no window is open.
    public var resetAfter: Int64
    /// The usual length of a window, or the time in which an empty bucket fills, in nanoseconds.
    public var window: Int64
    /// The unit, if a quota follows the calendar.
    public var unit: CalendarUnit?
    /// When the window ends by the cluster's clock, in nanoseconds since 1970. Nil for a rate, and for a window that
    /// only a request will open.
    public var endsAt: Int64?
    /// The tokens that were used in the window before.
    public var previousUsed: Int64 = 0
    /// The part of ``used`` that credits have paid for.
    public var fromCredits: Int64 = 0
    /// The part of ``used`` that open reservations hold. Embedded clients are not told.
    public var reserved: Int64 = 0
    /// The key's credits, if they are spent once this quota is used up.
    public var credits: Int64 = 0
    /// The part of ``used`` that takes nothing of this quota: the overage of earlier plans, and what a plan without
    /// quotas has counted. Embedded clients get ``used`` without it.
    public var exempt: Int64 = 0
    /// Nil unless the key's plan allows overage after this quota.
    public var overage: Overage?
    /// Whether it is a sliding quota. Its window ends when its last token is back. Embedded clients are not told.
    public var isSliding: Bool = false

    /// For a rate, the virtual time of the tokens that its bucket lacks.
    package var usage: Int64 { resetAfter }

    public init(kind: Kind, limit: Int64, used: Int64, resetAfter: Int64, window: Int64) {
        (self.kind, self.limit, self.used, self.resetAfter, self.window) = (kind, limit, used, resetAfter, window)
    }

    /// A token bucket after a decision.
    public init(rate bucket: RequestedBucket, _ decision: Decision) {
        self.init(
            kind: .rate, limit: decision.limit, used: decision.limit - decision.remaining,
            resetAfter: decision.resetAfter, window: bucket.room)
    }

    /// A quota at a time of the cluster's clock, after `spent` more tokens than the log has said.
    package init(quota: AccountAnswer.Window, _ known: AccountAnswer.Particulars?, after spent: Int64, at time: Int64) {
        self.init(
            kind: .quota, limit: quota.limit, used: max(0, (Amount(quota.used) + spent).value),
            resetAfter: max(0, quota.end - time), window: quota.length)
        (unit, previousUsed, endsAt) = (quota.unit, quota.previousUsed, quota.end > 0 ? quota.end : nil)
        guard let known else { return }
        (isSliding, exempt, overage) = (known.slide != nil, known.exempt, known.overage)
        let room: Int64 = max(0, (Amount(quota.limit) - quota.used + known.exempt + known.fromCredits).value)
        let beyond: Int64 = max(0, max(0, spent) - room)
        let paid: Int64 = min(known.credits, beyond)
        (fromCredits, credits) = ((Amount(known.fromCredits) + paid).value, known.credits - paid)
        if let before = known.overage?.used { overage?.used = (Amount(before) + beyond - paid).value }
    }

    /// The usage that percentages go by.
    public var counted: Int64 { max(0, used - exempt) }

    /// The limit and the remaining tokens with the key's credits, and without overage.
    public var prepaid: (limit: Int64, remaining: Int64) {
        let room: Int64 = max(0, (Amount(limit) - used + exempt + fromCredits).value)
        return ((Amount(limit) + fromCredits + credits).value, (Amount(room) + credits).value)
    }

    /// The limit that callers are told. It includes the allowed overage and the credits, also those that this window
    /// has spent, so it is never below ``remaining``. A quota of 0 with 300 credits has 299 of 300 left after one call.
    public var limitWithCredits: Int64 {
        guard let overage else { return prepaid.limit }
        return overage.isUnlimited ? Quota.maximumTokens : (Amount(prepaid.limit) + overage.allowed).value
    }

    /// The tokens that are left before a refusal, with the credits and the overage.
    public var remaining: Int64 {
        guard let overage else { return prepaid.remaining }
        return overage.isUnlimited ? Quota.maximumTokens : (Amount(prepaid.remaining) + overage.left).value
    }

    /// By how many tokens a quota is beyond its point of refusal.
    package var overdraft: Int64 {
        max(0, overage.map { $0.used - $0.allowed } ?? (Amount(counted) - fromCredits - limit).value)
    }
}
