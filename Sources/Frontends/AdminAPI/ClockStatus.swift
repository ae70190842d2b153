/// The cluster's clock beside the wall clocks: the body of `GET /v1/clock`. Times are milliseconds since 1970.
public struct ClockStatus: Codable, Equatable, Sendable {
    /// The time by which windows and blocks end.
    public var timeMs: Int64
    /// The time that a majority's wall clocks have reached.
    public var wallTimeMs: Int64
    /// How far the cluster's clock is ahead of them; negative if it is behind.
    public var offsetMs: Int64
    /// The node that answers, and its own wall clock.
    public var node: Int
    public var nodeWallTimeMs: Int64

    /// The cluster repairs an offset up to this by itself. The alert for Prometheus has the same threshold.
    private static let toleranceMs: UInt64 = 60_000

    public init(timeMs: Int64, offsetMs: Int64, node: Int, nodeWallTimeMs: Int64) {
        (self.timeMs, wallTimeMs, self.offsetMs) = (timeMs, timeMs - offsetMs, offsetMs)
        (self.node, self.nodeWallTimeMs) = (node, nodeWallTimeMs)
    }

    /// A running cluster follows no longer leap, so this one has come with a restart: two days.
    private static let longestLeapMs: Int64 = 172_800_000

    /// What an operator must do about an offset, or about a leap that the cluster has followed; nil if nothing.
    package static func problem(offsetMs: Int64, leapMs: Int64 = 0) -> String? {
        guard offsetMs.magnitude > toleranceMs else {
            guard leapMs > longestLeapMs else { return nil }
            return
                "The cluster's clock has leapt \(distance(offsetMs: leapMs)) its last known time, so past usage is "
                + "kept for longer. Check the machines' date, correct it if it is wrong, and then run "
                + "'millrace clock sync'."
        }
        return
            "The cluster's clock is \(distance(offsetMs: offsetMs)) the wall clocks. If they are wrong, correct them; "
            + "if they are right, run 'millrace clock sync'."
    }

    /// An offset in words, such as "3 days behind" or "90 seconds ahead of".
    package static func distance(offsetMs: Int64) -> String {
        let units: [(name: String, ms: UInt64)] = [("day", 86_400_000), ("hour", 3_600_000), ("minute", 60_000)]
        let (name, ms) = units.first { offsetMs.magnitude >= 2 * $0.ms } ?? ("second", 1_000)
        let count: UInt64 = (offsetMs.magnitude + ms / 2) / ms
        return "\(count) \(name)\(count == 1 ? "" : "s") \(offsetMs < 0 ? "behind" : "ahead of")"
    }
}
