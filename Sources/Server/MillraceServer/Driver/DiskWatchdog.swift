import MillraceLimiterCore

/// Notices a disk that hangs. While writes are waiting, it adds up the time since the last one became durable.
///
/// A long time between two ticks counts only in part, so that a process that was stopped for a while does not blame its
/// disk.
struct DiskWatchdog: Sendable {
    /// The maximum time without progress, in nanoseconds.
    let maximumTime: Int64
    private var submitted: UInt64 = 0
    private var durable: UInt64 = 0
    private var waited: Int64 = 0
    /// The last write with a snapshot, and how much longer it may take.
    private var large: (number: UInt64, time: Int64) = (0, 0)
    private var lastTick: ClockTime?

    /// The maximum time that counts between two ticks, in nanoseconds.
    static let maximumStep: Int64 = 100_000_000

    init(maximumTime: Int64) { self.maximumTime = maximumTime }

    /// Records that a write was given to the log. A snapshot in it may take a further second for each 10 MB.
    mutating func submit(_ number: UInt64, snapshotBytes: Int = 0) {
        submitted = number
        if snapshotBytes > 0 { large = (number, 100 * Int64(snapshotBytes)) }
    }

    /// Records that this write and all earlier ones are durable.
    mutating func finish(_ number: UInt64) {
        guard number > durable else { return }
        durable = number
        waited = 0
    }

    /// Adds the time since the last tick; true if the disk has made no progress for too long.
    mutating func tick(now: ClockTime) -> Bool {
        let step = lastTick.map { max(0, min(now - $0, Self.maximumStep)) } ?? 0
        lastTick = now
        guard submitted > durable else { return false }
        waited += step
        return waited >= maximumTime + (large.number > durable ? large.time : 0)
    }
}
