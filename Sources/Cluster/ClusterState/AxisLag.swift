/// How far a tenure's axis is behind those of earlier tenures, at most. A node may have stored only an earlier axis
/// when an outage begins. Its reading then counts, less this time (docs/internals/owners.md, "Outages").
package struct AxisLag: Hashable, Sendable {
    /// The first epoch for which this holds.
    package let since: UInt64
    /// In nanoseconds.
    package let time: Int64

    /// No axis is longer.
    package static let longest: Int64 = 1 << 61

    /// Nil if no axis can fall back by `time`.
    package init?(since: UInt64, time: Int64) {
        guard (0...AxisLag.longest).contains(time) else { return nil }
        (self.since, self.time) = (since, time)
    }
}
