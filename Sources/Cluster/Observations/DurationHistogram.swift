/// A summary of durations that fits into a message: eight buckets for each doubling.
///
/// So a quantile is at most an eighth too high. It resolves durations from 1 us to 17 s.
public struct DurationHistogram: Equatable, Sendable {
    /// Eight buckets for each doubling from 1 us, one for everything below, and one for everything above.
    public static let bucketCount = 24 * 8 + 2

    /// How many durations fell into each bucket.
    public private(set) var counts = [UInt64](repeating: 0, count: bucketCount)

    public init() {}

    /// A histogram of these counts. There must be ``bucketCount``.
    public init(counts: [UInt64]) {
        precondition(counts.count == DurationHistogram.bucketCount, "\(counts.count) buckets")
        self.counts = counts
    }

    /// The number of durations.
    public var count: UInt64 { counts.reduce(0, &+) }

    /// Counts `count` durations of this length. Negative ones count as 0.
    public mutating func add(_ nanoseconds: Int64, count: Int = 1) {
        counts[DurationHistogram.bucket(of: nanoseconds)] &+= UInt64(max(0, count))
    }

    /// Adds all durations of another histogram.
    public mutating func add(_ other: DurationHistogram) {
        for i in counts.indices { counts[i] &+= other.counts[i] }
    }

    /// What was counted since `earlier`, an older copy of this histogram.
    public func since(_ earlier: DurationHistogram) -> DurationHistogram {
        DurationHistogram(counts: zip(counts, earlier.counts).map { $0 &- $1 })
    }

    static func bucket(of nanoseconds: Int64) -> Int {
        // The first doubling has one bucket per eighth of a microsecond.
        let eighths = UInt64(max(0, nanoseconds)) / 125
        guard eighths >= 8 else { return 0 }
        let shift = 60 - eighths.leadingZeroBitCount
        return min(bucketCount - 1, 1 + shift * 8 + Int(eighths >> UInt64(shift)) - 8)
    }

    /// The end of a bucket, in nanoseconds; nil for the last one, which has none.
    public static func end(ofBucket bucket: Int) -> Int64? {
        guard bucket > 0 else { return 1_000 }
        guard bucket < bucketCount - 1 else { return nil }
        let (shift, part) = ((bucket - 1) / 8, Int64((bucket - 1) % 8))
        return ((8 + part + 1) << Int64(shift)) * 125
    }

    /// The `part` quantile (0 to 1), in nanoseconds; nil if there are no durations. `shorter` counts additional
    /// durations that were too short to measure.
    public func quantile(_ part: Double, shorter: UInt64 = 0) -> Int64? {
        let total = Double(count) + Double(shorter)
        guard total > 0 else { return nil }
        let rank = part * total
        var seen = Double(shorter)
        if seen >= rank, shorter > 0 { return 0 }
        for i in counts.indices {
            seen += Double(counts[i])
            if seen >= rank, counts[i] > 0 {
                return DurationHistogram.end(ofBucket: i) ?? DurationHistogram.end(ofBucket: i - 1)
            }
        }
        return DurationHistogram.end(ofBucket: DurationHistogram.bucketCount - 2)
    }
}
