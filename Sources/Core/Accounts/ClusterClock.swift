import LimiterCore

/// What the leader knows of the time when it appends a batch.
public struct ClockReading: Hashable, Sendable {
    /// The time that a majority's wall clocks have reached, in nanoseconds since 1970.
    public var wall: Int64
    /// The real time that has passed at least since the batch before it in the log was appended, in nanoseconds.
    public var passed: Int64

    public init(wall: Int64, passed: Int64) { (self.wall, self.passed) = (wall, passed) }
}

/// The time of the replicated state, by which windows and blocks end (design, section 10).
package struct ClusterClock: Hashable, Sendable {
    /// In nanoseconds since 1970. It never goes back, so no window opens twice.
    package var time: Int64 = 0
    /// A count of nanoseconds that never gains on real time, whatever wall clocks do. Allowances end by it.
    package var steady: Int64 = 0

    /// If the wall clocks were set back, the time runs a tenth slower until they have caught up. Standing still would
    /// keep all windows shut for that long.
    package mutating func advance(by reading: ClockReading) {
        steady = min(Period.latestTime, (Amount(steady) + reading.passed).value)
        time = min(Period.latestTime, max(reading.wall, (Amount(time) + reading.passed / 10 * 9).value))
    }
}
