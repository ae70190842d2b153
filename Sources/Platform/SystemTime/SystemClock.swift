public import MillraceLimiterCore
import MillraceSystemCalls
import Synchronization

/// This machine's clock as Millrace needs it (design, section 4).
///
/// The proof needs a clock that no time daemon slews, and that counts the time during which the machine sleeps.
///
/// - Linux: `CLOCK_MONOTONIC_RAW` plus the time that the machine was suspended.
/// - Darwin: `CLOCK_MONOTONIC_RAW`, which counts sleep there. How exactly it does so after a wake-up depends on the
///   Mac. ``ClockJump`` compares it with the wall clock, and a difference of a quarter of a second voids everything
///   that was computed with it.
public enum SystemClock {
    /// The wall clock in nanoseconds since 1970, only for ``ClockJump``.
    public static func wall() -> Int64 { read(CLOCK_REALTIME) }

    private static func read(_ clock: clockid_t) -> Int64 {
        var time = timespec()
        clock_gettime(clock, &time)
        return Int64(time.tv_sec) * 1_000_000_000 + Int64(time.tv_nsec)
    }

    #if canImport(Darwin)
        /// The current reading.
        @Sendable
        public static func now() -> ClockTime { ClockTime(ns: read(CLOCK_MONOTONIC_RAW)) }

        /// The current reading, for a caller that decides one request.
        @Sendable
        public static func quick() -> ClockTime { now() }
    #else
        /// `CLOCK_BOOTTIME - CLOCK_MONOTONIC` when it was last computed. It only grows.
        private static let suspended = Atomic<Int64>(0)

        /// The current reading, after checking whether the machine was suspended. Call it after a wake-up, once per
        /// batch. Takes about 60 ns.
        @Sendable
        public static func now() -> ClockTime {
            let away = read(CLOCK_BOOTTIME) - read(CLOCK_MONOTONIC)
            var known = suspended.load(ordering: .relaxed)
            // The two clocks are read one after the other. So a difference of less than a millisecond is not a
            // suspension.
            if away > known + 1_000_000 {
                suspended.max(away, ordering: .relaxed)
                known = max(known, away)
            }
            return ClockTime(ns: read(CLOCK_MONOTONIC_RAW) + known)
        }

        /// `CLOCK_BOOTTIME - CLOCK_MONOTONIC_RAW` when it was last computed.
        private static let offset = Atomic<Int64>(.min)

        /// The current reading, for a caller that decides one request. Takes about 40 ns.
        ///
        /// Reads two clocks. It checks for a suspension, as ``now()`` does, only if they have drifted apart by more
        /// than a time daemon can slew in about a second.
        @Sendable
        public static func quick() -> ClockTime {
            let raw = read(CLOCK_MONOTONIC_RAW)
            let boot = read(CLOCK_BOOTTIME)
            let moved = (boot - raw).subtractingReportingOverflow(offset.load(ordering: .relaxed))
            if !moved.overflow, moved.partialValue.magnitude < 500_000 {
                return ClockTime(ns: raw + suspended.load(ordering: .relaxed))
            }
            return checkForSuspension()
        }

        @inline(never)
        private static func checkForSuspension() -> ClockTime {
            let now = now()
            offset.store(read(CLOCK_BOOTTIME) - read(CLOCK_MONOTONIC_RAW), ordering: .relaxed)
            return now
        }
    #endif
}
