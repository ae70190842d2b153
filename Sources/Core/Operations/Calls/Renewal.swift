import MillraceLimiterCore

/// A sign of life from a reservation's caller. Times are nanoseconds on one steady clock.
package enum Renewal {
    /// The new deadline of a reservation: a minute from now, but at most an hour after its start. It never moves back.
    ///
    /// The hour is what a row waits anyway before it becomes final, so no renewal delays a bill.
    package static func deadline(after old: Int64, start: Int64, now: Int64) -> Int64 {
        max(old, min(now + Call.defaultTTL * 1_000_000, start + JointCall.maximumLife))
    }
}
