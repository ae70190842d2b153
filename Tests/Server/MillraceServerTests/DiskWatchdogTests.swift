import MillraceLimiterCore
import Testing

@testable import MillraceServer

struct DiskWatchdogTests {
    private static let millisecond: Int64 = 1_000_000

    /// A disk watched by a node that ticks at the times that a test names, in milliseconds.
    private struct Watched {
        var watchdog = DiskWatchdog(maximumTime: 300 * millisecond)
        var now: Int64 = 5_000

        mutating func verdicts(after pauses: [Int64]) -> [Bool] {
            pauses.map { pause in
                now += pause
                return watchdog.tick(now: ClockTime(ns: now * millisecond))
            }
        }
    }

    @Test("A disk with nothing to write does not hang")
    func idle() {
        var disk = Watched()
        let pauses = Array(repeating: Int64(50), count: 20)
        #expect(!disk.verdicts(after: pauses).contains(true))
        disk.watchdog.submit(1)
        disk.watchdog.finish(1)
        #expect(!disk.verdicts(after: pauses).contains(true))
    }

    @Test("A write with a large snapshot may take longer, and the next one may not")
    func snapshot() {
        var disk = Watched()
        _ = disk.verdicts(after: [0])
        disk.watchdog.submit(1, snapshotBytes: 2_000_000)
        #expect(disk.verdicts(after: [100, 100, 100, 100, 100]) == [false, false, false, false, true])
        disk.watchdog.finish(1)
        disk.watchdog.submit(2)
        #expect(disk.verdicts(after: [100, 100, 100]) == [false, false, true])
    }

    @Test("A write that never ends is noticed after the time limit, however often the node ticks")
    func hanging() {
        for (pauses, verdicts) in [
            ([Int64(100), 100, 99, 1], [false, false, false, true]),
            ([70, 30, 100, 100], [false, false, false, true]),
        ] {
            var disk = Watched()
            _ = disk.verdicts(after: [0])
            disk.watchdog.submit(1)
            #expect(disk.verdicts(after: pauses) == verdicts)
        }
    }

    @Test("Progress restarts the count")
    func progress() {
        var disk = Watched()
        _ = disk.verdicts(after: [0])
        disk.watchdog.submit(1)
        #expect(disk.verdicts(after: [100, 100]) == [false, false])
        disk.watchdog.submit(2)
        disk.watchdog.finish(0)
        #expect(disk.verdicts(after: [100, 100]) == [true, true])
        disk.watchdog.finish(1)
        #expect(disk.verdicts(after: [100, 100, 100]) == [false, false, true])
    }

    @Test("A process that stood still does not blame its disk for that")
    func stopped() {
        var disk = Watched()
        _ = disk.verdicts(after: [0])
        disk.watchdog.submit(1)
        #expect(disk.verdicts(after: [60_000, 100, 99, 1]) == [false, false, false, true])
    }
}
