import MillraceClusterState
import MillraceLimiterCore

/// An upper limit of each range's axis, from which a new owner computes its ``AxisLag``
/// (docs/internals/owners.md, "Outages").
///
/// The holder's brackets are not enough. A holder has none for a range without requests, and its bracket may come from
/// a tenure that never gets a cover.
struct TakeoverBrackets {
    private struct Bracket {
        var epoch: UInt64
        var axis: AxisTime
        /// A time at which the axis had not passed ``axis``.
        var askedAt: ClockTime
    }

    /// A bracket widens with the drift, so it is renewed at this age. In nanoseconds.
    private static let renewal: Int64 = 30_000_000_000
    /// A slower answer would make a wide bracket. In nanoseconds.
    private static let longestWait: Int64 = 1_000_000_000

    private var brackets: [Bracket?] = Array(repeating: nil, count: RangeID.count)
    /// Earlier questions were timed by a clock that is no longer trusted.
    private var firstAskedAt: ClockTime?

    /// Whether the owner of `epoch` should be asked now.
    mutating func asks(about range: RangeID, epoch: UInt64, now: ClockTime) -> Bool {
        firstAskedAt = firstAskedAt ?? now
        guard let known = brackets[range.index] else { return true }
        return known.epoch < epoch || now - known.askedAt >= TakeoverBrackets.renewal
    }

    /// Takes the readings of covered tenures, which their owner took after `askedAt`.
    mutating func take(_ readings: [Stamp], askedAt: ClockTime, now: ClockTime) {
        guard let firstAskedAt, firstAskedAt <= askedAt, askedAt <= now, now - askedAt <= TakeoverBrackets.longestWait
        else { return }
        for reading in readings where reading.epoch >= brackets[reading.range.index]?.epoch ?? 0 {
            brackets[reading.range.index] = Bracket(epoch: reading.epoch, axis: reading.axis, askedAt: askedAt)
        }
    }

    /// The axis lag of a new tenure whose axis reads `axis` now; nil without a bracket.
    func axisLag(of range: RangeID, axis: AxisTime, now: ClockTime, drift: DriftBound) -> AxisLag? {
        guard let known = brackets[range.index] else { return nil }
        let highest: AxisTime = known.axis + drift.longest(max(0, now - known.askedAt))
        return AxisLag(since: known.epoch, time: max(0, highest - axis))
    }
}
