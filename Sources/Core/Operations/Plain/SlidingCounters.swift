package import MillraceLimiterCore

/// A request to the counters of two windows, of which the previous one counts by the part that still overlaps.
package struct SlidingCounters: Hashable, Sendable {
    package enum Style: UInt8, Sendable {
        /// The counters' expiries tell the time. When its window ends, the current one becomes the previous one.
        case rolling
        /// The same, but it counts nothing.
        case rollingLook
        /// The caller names other keys for each window, and brings the ``overlap``.
        case named
    }

    package var style: Style
    package var previous: BucketID
    /// In milliseconds.
    package var length: Int64
    package var limit: Int64
    package var cost: Int64
    package var overlap: Double

    package init(_ style: Style, previous: BucketID, length: Int64, limit: Int64, cost: Int64, overlap: Double = 0) {
        (self.style, self.previous, self.length) = (style, previous, length)
        (self.limit, self.cost, self.overlap) = (limit, cost, overlap)
    }

    /// What counts of the previous counter, which has `left` milliseconds to live.
    package func weight(of count: Int64, left: Int64) -> Double {
        (style == .named ? overlap * Double(count) : Double(count) * Double(max(0, left)) / Double(length))
            .rounded(.down)
    }
}
