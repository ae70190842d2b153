package import MillraceLimiterCore
import Synchronization

/// A clock that only the test moves.
package final class ManualClock: Sendable {
    private let ns = Mutex<Int64>(1_000_000_000_000)

    package init() {}

    package var now: ClockTime { ClockTime(ns: ns.withLock { $0 }) }

    package func advance(_ by: Int64) { ns.withLock { $0 += by } }

    package func advance(seconds: Double) { advance(Int64((seconds * 1e9).rounded())) }
}
