import MillraceLimiterCore
import MillraceNodeRuntime
import MillraceSystemCalls
import MillraceSystemTime

// The process may pause between the readings of two clocks. Each order below can only make an outage seem shorter.

extension MachineTime {
    /// The clocks, for axes that are about to be stored.
    static func beforeOutage(by wallClock: WallClock) -> MachineTime {
        let clock: ClockTime = SystemClock.now()
        return MachineTime(boot: thisBoot, clock: clock, wall: wallClock.now)
    }

    /// The clocks, for axes that were just read.
    static func afterOutage(by wallClock: WallClock) -> MachineTime {
        let wall: Int64 = wallClock.now
        return MachineTime(boot: thisBoot, clock: SystemClock.now(), wall: wall)
    }

    private static let thisBoot: UInt64 = boot(fromID: Kernel.bootID() ?? "")

    /// Folds the UUID that the kernel draws at each boot into one number; 0 if the text is not a UUID.
    static func boot(fromID text: String) -> UInt64 {
        let digits: String = text.filter { $0 != "-" && !$0.isNewline }
        guard digits.count == 32, let high = UInt64(digits.prefix(16), radix: 16),
            let low = UInt64(digits.suffix(16), radix: 16)
        else { return 0 }
        return high ^ low
    }
}
