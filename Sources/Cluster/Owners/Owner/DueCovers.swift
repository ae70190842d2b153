import MillraceLimiterCore

/// The ranges of an owner that have something for the log, one bit each.
struct DueCovers {
    /// The ranges that need a batch of covers now.
    private(set) var urgent: UInt64 = 0
    /// The ranges that can wait for the next batch.
    private var deferred: UInt64 = 0
    /// The first tick at which any was deferred.
    private var deferredSince: ClockTime?
    /// The range that comes first in the next batch.
    private var first = RangeID(0)

    /// How long a bound that is not urgent may wait to be batched, in nanoseconds.
    static let batchingTime: Int64 = 40_000_000

    /// The urgent ranges, in round-robin order, since a batch may not have room for all.
    var inTurn: RangeMask { RangeMask(urgent, from: first) }

    mutating func needNow(_ range: RangeID) { urgent |= range.bit }
    mutating func needLater(_ range: RangeID) { deferred |= range.bit }

    /// Makes the deferred ranges urgent if they have waited long enough.
    mutating func tick(now: ClockTime) {
        let since: ClockTime = deferredSince ?? now
        deferredSince = deferred == 0 ? nil : since
        if now - since >= DueCovers.batchingTime { urgent |= deferred }
    }

    /// Adds the deferred ranges to the batch that is about to leave.
    mutating func beginBatch() { (urgent, deferred, deferredSince) = (urgent | deferred, 0, nil) }

    /// Notes that a range has put bounds into the batch.
    mutating func hadTurn(_ range: RangeID) { first = RangeID((range.index + 1) % RangeID.count) }

    mutating func covered(_ range: RangeID) { urgent &= ~range.bit }

    mutating func forget(_ range: RangeID) { (urgent, deferred) = (urgent & ~range.bit, deferred & ~range.bit) }
}
