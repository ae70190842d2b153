import MillraceAccounts
import MillraceBasics
import MillraceClusterState
import MillraceLimiterCore
import Testing

@testable import MillraceNodeRuntime

struct SavedAxesTests {
    private let saved = SavedAxes(
        cluster: 3, time: MachineTime(boot: 7, clock: ClockTime(ns: 100 * second), wall: 5_000 * second),
        stamps: [Stamp(range: RangeID(2), epoch: 9, axis: AxisTime(ns: 4))])

    private func seconds(boot: UInt64, clock: Int64, wall: Int64, _ refills: OutageRefill = .always) -> Int64? {
        let now = MachineTime(boot: boot, clock: ClockTime(ns: clock * second), wall: wall * second)
        let outage = saved.outage(until: now, refills: refills)
        #expect(outage.map { $0.isCertain == (boot == 7) } ?? true)
        return outage.map { $0.time / second }
    }

    @Test func theSameBootNeedsBothClocks() {
        #expect(seconds(boot: 7, clock: 130, wall: 5_030) == 30)
        #expect(seconds(boot: 7, clock: 130, wall: 900_000) == 30)
        #expect(seconds(boot: 7, clock: 900_000, wall: 5_030) == 30)
        #expect(seconds(boot: 7, clock: 130, wall: 5_030, .never) == nil)
    }

    @Test func aRebootLeavesOnlyTheWallClock() {
        #expect(seconds(boot: 8, clock: 900_000, wall: 5_030) == 29)
        #expect(seconds(boot: 0, clock: 5, wall: 0) == 0)
        #expect(seconds(boot: 8, clock: 5, wall: 5_030, .sameBoot) == nil)
    }

    @Test(arguments: [0, 2], [false, true]) func anyDamageIsNoticed(leftovers: Int, hasRates: Bool) throws {
        var (saved, batch) = (
            saved,
            AccountBatch(proposer: NodeProcessID(node: NodeID(1), incarnation: 2), number: 3, after: 4, operations: [])
        )
        batch.deadline = 0
        saved.leftovers = Array(repeating: batch, count: leftovers)
        if hasRates { saved.refill = RefillClock.Estimate(run: 5, time: 6 * second, isCertain: true) }
        // An earlier release can read the file while the log has its format.
        #expect(saved.encoded[0] == (hasRates ? 3 : leftovers == 0 ? 1 : 2))
        let bytes = saved.encoded
        #expect(try SavedAxes(decoding: bytes) == saved)
        for i in bytes.indices {
            var damaged = bytes
            damaged[i] ^= 1
            #expect(throws: DecodingFailure.self) { try SavedAxes(decoding: damaged) }
            #expect(throws: DecodingFailure.self) { try SavedAxes(decoding: Array(bytes.prefix(i))) }
        }
    }
}
