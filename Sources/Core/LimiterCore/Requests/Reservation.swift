/// Tokens that are held for work whose cost is known only afterwards.
///
/// Call ``end(actual:on:now:)`` or ``expire(on:now:)`` exactly once. If neither is ever called, the tokens count as
/// used.
public struct Reservation: Sendable {
    /// How it ended.
    public enum End: Equatable, Sendable {
        /// The reservation was settled in time, and this many tokens are being returned.
        case returned(Int64)
        /// More was used than was reserved. All of the tokens count as used.
        case exceeded
        /// The deadline had passed. All of the tokens count as used.
        case expired
    }

    private let held: HeldTokens
    private let drift: DriftBound
    public let deadline: ClockTime

    init(_ held: HeldTokens, drift: DriftBound, deadline: ClockTime) {
        self.held = held
        self.drift = drift
        self.deadline = deadline
    }

    /// How many tokens are held.
    public var cost: Int64 { held.cost }

    /// The bucket that they are from.
    package var bucket: BucketID { held.bucket.id }

    /// The hash of the name of the bucket's rule.
    package var rule: UInt64 { held.bucket.ruleHash }

    /// Ends the reservation with `actual` tokens used (0 or more). The rest go back.
    public func end(actual: Int64, on store: some AllowanceStore, now: ClockTime) -> End {
        precondition(actual >= 0, "\(actual) tokens were used")
        guard now <= deadline else {
            expire(on: store, now: now)
            return .expired
        }
        held.settle(used: min(actual, cost), returns: true, on: store, drift: drift, now: now)
        if actual > cost { return .exceeded }
        return .returned(held.canGoBack ? cost - actual : 0)
    }

    /// Ends a reservation that was not settled in time. All of its tokens count as used.
    public func expire(on store: some AllowanceStore, now: ClockTime) {
        held.settle(used: cost, on: store, drift: drift, now: now)
    }
}
