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
        isSliding = known.slide != nil
        let room: Int64 = max(0, (Amount(quota.limit) - quota.used + known.fromCredits).value)
        let paid: Int64 = min(known.credits, max(0, max(0, spent) - room))
        (fromCredits, credits) = ((Amount(known.fromCredits) + paid).value, known.credits - paid)
    }

    /// The limit that callers are told. It includes the credits, also those that this window has spent, so it is never
    /// below ``remaining``. A quota of 0 with 300 credits has 299 of 300 left after one call.
    public var limitWithCredits: Int64 { (Amount(limit) + fromCredits + credits).value }

    /// The tokens that are left, with the credits.
    public var remaining: Int64 { (Amount(max(0, (Amount(limit) - used + fromCredits).value)) + credits).value }
}
