package import MillraceLimiterCore

extension Decision {
    /// The limit of an account that this decision describes; nil if it lists none.
    package var nearestLimit: LimitStanding? {
        account?.limits.first { $0.limitWithCredits == limit && $0.resetAfter == resetAfter }
            ?? account?.limits.min { $0.remaining < $1.remaining }
    }
}
