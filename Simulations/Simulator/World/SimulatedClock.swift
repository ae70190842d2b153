package import MillraceLimiterCore

/// A clock that starts at any time and has its own rate. It never runs backwards, except when a fault makes it jump.
package struct SimulatedClock {
    /// The clock's reading when its rate last changed.
    private var reading: Int64
    private var since: Int64 = 0
    /// How much faster than true time it runs, in parts in 10^9.
    private(set) var drift: Int64

    package init(start: Int64, drift: Int64) {
        reading = start
        self.drift = drift
    }

    package func reading(at time: Int64) -> ClockTime {
        let elapsed = time - since
        // 128-bit division is slow, and only long runs need it.
        let (product, overflow) = elapsed.multipliedReportingOverflow(by: drift)
        let gain = overflow ? Int64(Int128(elapsed) * Int128(drift) / 1_000_000_000) : product / 1_000_000_000
        return ClockTime(ns: reading + elapsed + gain)
    }

    func trueTime(of ns: Int64) -> Int64 { Int64(Int128(ns) * 1_000_000_000 / Int128(1_000_000_000 + drift)) }

    package mutating func setDrift(_ drift: Int64, at time: Int64) {
        reading = self.reading(at: time).ns
        since = time
        self.drift = drift
    }

    mutating func step(by ns: Int64) { reading += ns }
}
