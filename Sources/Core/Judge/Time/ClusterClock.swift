import MillraceLimiterCore

/// What the leader knows of the time when it appends a batch.
public struct ClockReading: Hashable, Sendable {
    /// The time that a majority's wall clocks have reached, in nanoseconds since 1970.
    public var wall: Int64
    /// The real time that has passed at least since the batch before it in the log was appended, in nanoseconds.
    public var passed: Int64
    /// How far a majority's wall clocks have leapt ahead of their monotonic ones; 0 unless that is too far to follow.
    package var leap: Int64 = 0
    /// Nil while the log ``Semantics/leavesRatesToOwners``.
    package var refill: RefillClock.Reading?

    public init(wall: Int64, passed: Int64) { (self.wall, self.passed) = (wall, passed) }
}

/// The time of the replicated state, by which windows and blocks end (design, section 10).
package struct ClusterClock: Hashable, Sendable {
    /// In nanoseconds since 1970. Only an operator sets it back, so no window opens twice.
    package var time: Int64 = 0
    /// A count of nanoseconds that never gains on real time, whatever wall clocks do. Allowances end by it.
    package var steady: Int64 = 0
    /// How far ``time`` was ahead of the wall clocks at the last batch; negative if it was behind them.
    package var offset: Int64 = 0
    package var refill = RefillClock()
    /// How far ``retentionTime`` has come while it lags behind ``time``; `.max` otherwise.
    package var retentionLimit: Int64 = .max
    /// The time of the first batch; 0 if an earlier release has written that. No usage is older.
    package var birth: Int64 = 0

    /// A larger ``offset`` stays until an operator ends it, in nanoseconds.
    package static let tolerance: Int64 = 60_000_000_000
    /// The cluster does not follow wall clocks that leap further ahead: two days.
    package static let longestLeap: Int64 = 172_800_000_000_000
    /// An earlier time is that of machines whose clocks were not set yet.
    private static let year2020: Int64 = 1_577_836_800_000_000_000

    package init() {}

    /// Whether it is further from the wall clocks than it can repair by itself.
    package var isOff: Bool { abs(offset) > ClusterClock.tolerance }

    /// The time by which past usage expires. After a leap, it catches up at twice the speed of steady time. So a reboot
    /// with a wrong year deletes nothing before an operator has noticed.
    package var retentionTime: Int64 { min(time, retentionLimit) }

    /// Keeps ``retentionTime`` from following a leap since the last batch.
    mutating func holdRetention(since last: ClusterClock) {
        if last.time == 0 { birth = time }
        let limit: Int64 = (Amount(steady - last.steady) * 2 + last.retentionTime).value
        let lags: Bool = last.time > ClusterClock.year2020 && time - limit > ClusterClock.tolerance
        retentionLimit = lags ? limit : .max
    }

    /// Follows the wall clocks if they are near, and otherwise keeps running beside them.
    package mutating func advance(by reading: ClockReading, withRates: Bool = false) {
        let before: Int64 = refill.time
        if withRates { refill.advance(by: reading) }
        // The clock of rates also knows of outages.
        let running: Int64 = (Amount(time) + max(reading.passed, refill.time - before)).value
        var followed: ClockReading = reading
        if running - reading.wall > ClusterClock.tolerance {
            followed.wall = running
        } else if reading.wall - running > ClusterClock.longestLeap {
            let believed: Int64 = offset < -ClusterClock.tolerance ? running : reading.wall - reading.leap
            if believed > ClusterClock.year2020 { followed.wall = believed }
        }
        follow(followed)
        offset = time - reading.wall
    }

    /// If the wall clocks were set back, the time runs a tenth slower until they have caught up. Standing still would
    /// keep all windows shut for that long.
    package mutating func follow(_ reading: ClockReading) {
        assert(reading.passed >= 0, "steady time would run backwards")
        steady = min(Period.latestTime, (Amount(steady) + reading.passed).value)
        time = min(Period.latestTime, max(reading.wall, (Amount(time) + reading.passed / 10 * 9).value))
    }
}
