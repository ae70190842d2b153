import MillraceBasics

/// Decides when to dial a peer again, by exponential backoff with full jitter. A node waits longer if the other one
/// should dial.
///
/// The node with the higher id dials (the *primary*). If the other node is not dialled in time, it dials too, in case a
/// firewall allows connections in one direction only. Once that has worked, it no longer waits. When a node starts, it
/// dials at once in any case. It should not have to wait until others notice that it is back.
package struct DialSchedule: Sendable {
    private let base: Duration
    private let cap: Duration
    private let healthyAfter: Duration
    private let reverseDialAfter: Duration
    private var waitsForPrimary: Bool
    private var failures = 0
    private var generator: SplitMix64

    package init(
        isPrimary: Bool, base: Duration, cap: Duration, healthyAfter: Duration, reverseDialAfter: Duration, seed: UInt64
    ) {
        waitsForPrimary = !isPrimary
        self.base = base
        self.cap = cap
        self.healthyAfter = healthyAfter
        self.reverseDialAfter = reverseDialAfter
        generator = SplitMix64(seed: seed)
    }

    /// Records a failed dial. Returns how long to wait before the next one.
    package mutating func failed() -> Duration { next() }

    /// Records the loss of a connection after `lifetime`. Returns how long to wait before the next dial.
    package mutating func lost(after lifetime: Duration, dialledByUs: Bool) -> Duration {
        if dialledByUs { waitsForPrimary = false }
        if lifetime >= healthyAfter { failures = 0 }
        return next()
    }

    private mutating func next() -> Duration {
        // 2^20 times any sensible base is beyond any sensible cap.
        let ceiling = min(cap, base * (1 << min(failures, 20)))
        failures += 1
        return (waitsForPrimary ? reverseDialAfter : .zero) + generator.duration(upTo: ceiling)
    }
}

extension SplitMix64 {
    /// A random duration from zero to `ceiling`, in whole microseconds.
    fileprivate mutating func duration(upTo ceiling: Duration) -> Duration {
        let microseconds = UInt64(ceiling / .microseconds(1))
        return .microseconds(Int64(next(below: microseconds + 1)))
    }
}
