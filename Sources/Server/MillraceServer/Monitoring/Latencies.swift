import Histogram
import MillraceObservations

/// How long requests took, to within 1 %, in an HdrHistogram. All times are in nanoseconds.
struct Latencies: Sendable {
    /// Longer durations are clamped to this value, except in the sum.
    private static let longest: UInt64 = 60_000_000_000

    private var histogram = Histogram<UInt64>(
        lowestDiscernibleValue: 8, highestTrackableValue: Latencies.longest, numberOfSignificantValueDigits: .two)
    private(set) var sum: Double = 0

    var count: UInt64 { histogram.totalCount }

    /// Counts `count` durations of this length. Negative ones count as 0.
    mutating func add(_ duration: Int64, count: Int) {
        histogram.record(min(UInt64(clamping: duration), Latencies.longest), count: UInt64(count))
        sum += Double(max(0, duration)) * Double(count)
    }

    /// Counts the durations in the histogram buckets with these upper limits. Each limit must be at least 2 % above the
    /// previous one.
    ///
    /// The library's iterators are of no use here: they add up all durations, and trap when that overflows.
    func counts(endingAt ends: [UInt64]) -> [UInt64] {
        var start: UInt64 = 0
        return ends.map { end in
            defer { start = histogram.nextNonEquivalentForValue(end) }
            return histogram.count(within: start...end)
        }
    }

    /// The coarser form that nodes send each other.
    var summary: DurationHistogram {
        let ends = (0..<DurationHistogram.bucketCount).map { bucket in
            DurationHistogram.end(ofBucket: bucket).map { UInt64($0) } ?? Latencies.longest
        }
        return DurationHistogram(counts: counts(endingAt: ends))
    }
}
