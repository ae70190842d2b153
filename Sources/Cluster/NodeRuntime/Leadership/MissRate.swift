/// Measures how many requests a second this node's table cannot decide. The leader places ranges by this figure.
struct MissRate {
    /// How long each measurement takes, in nanoseconds.
    private static let window: Int64 = 250_000_000

    /// The result of the last measurement.
    private(set) var perSecond: UInt32 = 0
    private let windowTicks: UInt64
    private let ticksPerSecond: UInt64
    private var missesBefore: UInt64 = 0

    init(_ timing: NodeConfiguration.Timing) {
        windowTicks = timing.ticks(MissRate.window)
        ticksPerSecond = timing.ticks(1_000_000_000)
    }

    /// Counts a tick. `misses` is their number since the start of the process.
    mutating func tick(_ tick: UInt64, misses: UInt64) {
        guard tick % windowTicks == 0 else { return }
        perSecond = UInt32(clamping: (misses - missesBefore) * ticksPerSecond / windowTicks)
        missesBefore = misses
    }
}
