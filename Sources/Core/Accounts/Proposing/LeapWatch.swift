package import MillraceLimiterCore

/// Notices when one machine's wall clock leaps far ahead of its monotonic clock.
package struct LeapWatch: Sendable {
    /// The furthest that the wall clock has been ahead of the monotonic one, leaps aside.
    private var offset: Int64?
    /// How far the last reading had leapt, in nanoseconds; 0 if it can be followed.
    package private(set) var leap: Int64 = 0

    package init() {}

    package mutating func read(_ wall: Int64, now: ClockTime) {
        let new: Int64 = (Amount(wall) - now.ns).value
        let gain: Int64 = (Amount(new) - (offset ?? new)).value
        leap = gain > ClusterClock.longestLeap ? gain : 0
        if leap == 0, gain >= 0 { offset = new }
    }
}
