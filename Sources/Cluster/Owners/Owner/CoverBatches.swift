import MillraceClusterState
import MillraceLimiterCore

/// An owner's batches of covers on their way to the log, and how long that takes. Times are in nanoseconds.
struct CoverBatches {
    struct Batch {
        let number: UInt64
        /// When it was first proposed.
        let since: ClockTime
        /// When it was last proposed.
        fileprivate(set) var proposedAt: ClockTime
        fileprivate(set) var covers: [Cover]
    }

    private(set) var inFlight: [Batch] = []
    /// How long a commit takes: a slowly falling maximum.
    private(set) var commitTime: Int64 = 2_000_000
    private var nextNumber: UInt64 = 1
    /// When the current stall began: batches have been in flight since then, and none has been applied.
    private var stalledSince: ClockTime?

    static let maximumCount: Int = 2
    /// The longest time that counts as the duration of a commit. A longer one was an outage, which says nothing about
    /// the next commit.
    static let maximumCommitTime: Int64 = 250_000_000
    /// The owner counts as cut off from the log if none of its proposals is applied for this long.
    static let logTimeout: Int64 = 1_000_000_000
    /// The shortest and the longest time before a proposal is repeated.
    private static let timeouts: ClosedRange<Int64> = 150_000_000...500_000_000
    /// A proposal that is dated to this time is overdue, and is repeated with the next tick.
    static let longAgo = ClockTime(ns: -timeouts.upperBound)

    /// How long a proposal may take before it is repeated.
    var timeout: Int64 { min(max(Self.timeouts.lowerBound, 4 * commitTime), Self.timeouts.upperBound) }

    func hasLostTheLog(at now: ClockTime) -> Bool { now - (stalledSince ?? now) > Self.logTimeout }

    func hasCover(of range: RangeID, epoch: UInt64) -> Bool {
        inFlight.contains { $0.covers.contains { $0.range == range && $0.epoch == epoch } }
    }

    /// Returns the new batch's number.
    mutating func add(_ covers: [Cover], now: ClockTime) -> UInt64 {
        precondition(inFlight.count < Self.maximumCount && !covers.isEmpty, "a batch too many, or an empty one")
        stalledSince = stalledSince ?? now
        inFlight.append(Batch(number: nextNumber, since: now, proposedAt: now, covers: covers))
        nextNumber += 1
        return nextNumber - 1
    }

    /// Notes that a batch is proposed again, with what is left of its covers.
    mutating func repeated(at i: Int, with covers: [Cover], now: ClockTime) {
        (inFlight[i].covers, inFlight[i].proposedAt) = (covers, now)
    }

    /// Notes that the log has all of a batch.
    mutating func applied(at i: Int, now: ClockTime) {
        let batch: Batch = inFlight.remove(at: i)
        commitTime = max(min(now - batch.since, Self.maximumCommitTime), commitTime - commitTime / 16)
        stalledSince = now
    }

    /// Forgets the batches that the log no longer needs.
    mutating func keep(where isNeeded: (Batch) -> Bool) {
        inFlight.removeAll { !isNeeded($0) }
        if inFlight.isEmpty { stalledSince = nil }
    }

    /// Makes all batches due for a repeat with the next tick, since they may have been lost.
    mutating func repeatSoon() { for i in inFlight.indices { inFlight[i].proposedAt = Self.longAgo } }
}
