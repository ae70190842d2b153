/// When a key's plan ends by itself, and what the key has then.
public struct PlanEnd: Hashable, Sendable {
    /// The ways in which a request can name that time.
    public enum Time: Hashable, Sendable {
        /// So many nanoseconds after the change.
        case after(Int64)
        /// In nanoseconds since 1970. It must be in the future.
        case at(Int64)
        /// When a date begins in the key's time zone. The number is the time at which that date begins in UTC.
        case date(Int64)
        /// When the current window of the key's longest quota ends.
        case windowEnd
    }

    /// In nanoseconds since 1970.
    public var until: Int64
    /// The plan that is stored from then on; nil if none is.
    public var then: String?
    /// Whether a new window begins then. Embedded clients are not told.
    public var beginsWindow: Bool = false

    public init(until: Int64, then: String?) { (self.until, self.then) = (until, then) }
}
