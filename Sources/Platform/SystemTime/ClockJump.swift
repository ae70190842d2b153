public import MillraceLimiterCore

/// Notices when the difference between the wall clock and ``SystemClock`` jumps. One of them may have stopped, so
/// nothing that was computed with ours may be used any more (design, section 4).
///
/// Call it at every tick.
public struct ClockJump: Sendable {
    /// The smallest jump, in nanoseconds. Time daemons make smaller corrections.
    public static let minimum: Int64 = 250_000_000

    /// How far the wall clock was ahead of ours at the last call.
    private var lead: Int64?

    /// No call has been made yet.
    public init() {}

    /// How many nanoseconds the wall clock has jumped ahead of ours since the last call (negative: behind); nil if it
    /// has not jumped.
    public mutating func step(now: ClockTime, wall: Int64) -> Int64? {
        let new = wall - now.ns
        defer { lead = new }
        guard let lead, abs(new - lead) > ClockJump.minimum else { return nil }
        return new - lead
    }
}
