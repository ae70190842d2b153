import MillraceLimiterCore

extension Duration {
    /// Over seventy years. A few such times can be added to a clock's reading without an overflow.
    private static let longest: Duration = .nanoseconds(JointCall.maximumClientLife)

    /// The duration in whole nanoseconds, clamped to ``longest`` in either direction.
    package var nanoseconds: Int64 {
        let (seconds, attoseconds) = max(.zero - .longest, min(self, .longest)).components
        return seconds * 1_000_000_000 + attoseconds / 1_000_000_000
    }
}
