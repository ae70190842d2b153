import Glibc

/// The clock by which nodes decide. All processes of a machine read the same one, so decision logs and the test's own
/// records can be compared.
enum MachineClock {
    /// The time since the machine started in nanoseconds, including sleep.
    static func now() -> Int64 {
        let away = read(CLOCK_BOOTTIME) - read(CLOCK_MONOTONIC)
        // A difference below a millisecond is only the time between the two readings.
        return read(CLOCK_MONOTONIC_RAW) + (away > 1_000_000 ? away : 0)
    }

    private static func read(_ clock: clockid_t) -> Int64 {
        var time = timespec()
        clock_gettime(clock, &time)
        return Int64(time.tv_sec) * 1_000_000_000 + Int64(time.tv_nsec)
    }
}

/// Sleeps this thread.
func pause(seconds: Double) { usleep(UInt32(seconds * 1e6)) }

/// Checks repeatedly until `condition` holds. Returns false if it does not in time.
func eventually(within seconds: Double, every interval: Double = 0.02, _ condition: () throws -> Bool) rethrows -> Bool
{
    let deadline = MachineClock.now() + Int64(seconds * 1e9)
    while MachineClock.now() < deadline {
        if try condition() { return true }
        pause(seconds: interval)
    }
    return try condition()
}

/// The time in milliseconds, as text for people.
func milliseconds(_ nanoseconds: Int64) -> String { "\(nanoseconds / 1_000_000) ms" }

/// The time in microseconds, as text for people.
func microseconds(_ nanoseconds: Int64) -> String { "\(nanoseconds / 1_000) us" }

/// An error in the tests' own tools.
struct HarnessError: Error, CustomStringConvertible {
    let description: String
    init(_ description: String) { self.description = description }
}
