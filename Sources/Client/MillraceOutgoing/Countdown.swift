import Synchronization

/// A time that runs out, such as a pause.
protocol Countdown: Sendable {
    /// How much of the time is left; nil if it is over.
    func left() -> Duration?
    /// Makes it last for at least `duration` from now.
    func extend(to duration: Duration)
}

extension Clock where Duration == Swift.Duration {
    /// A countdown by this clock.
    func countdown(from duration: Duration) -> any Countdown { ClockCountdown(self, from: duration) }
}

private final class ClockCountdown<C: Clock>: Countdown where C.Duration == Duration {
    private let clock: C
    private let end: Mutex<C.Instant>

    init(_ clock: C, from duration: Duration) {
        self.clock = clock
        end = Mutex(clock.now.advanced(by: duration))
    }

    func left() -> Duration? {
        let left: Duration = clock.now.duration(to: end.withLock { $0 })
        return left > .zero ? left : nil
    }

    func extend(to duration: Duration) {
        let instant: C.Instant = clock.now.advanced(by: duration)
        end.withLock { $0 = max($0, instant) }
    }
}
