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

    public init(kind: Kind, limit: Int64, used: Int64, resetAfter: Int64, window: Int64) {
        (self.kind, self.limit, self.used, self.resetAfter, self.window) = (kind, limit, used, resetAfter, window)
    }

    /// A token bucket after a decision.
    public init(rate bucket: RequestedBucket, _ decision: Decision) {
        self.init(
            kind: .rate, limit: decision.limit, used: decision.limit - decision.remaining,
            resetAfter: decision.resetAfter, window: bucket.room)
    }

    /// The tokens that are left.
    public var remaining: Int64 { max(0, (Amount(limit) - used).value) }
}
