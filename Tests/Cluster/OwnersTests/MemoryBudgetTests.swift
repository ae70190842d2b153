import MillraceLimiterCore
import Testing

@testable import MillraceClusterState
@testable import MillraceHolders
@testable import MillraceOwners

/// Floods of a range that has 144 KiB.
struct MemoryBudgetTests {
    private static let bytes: Int = 144 << 10

    /// Returns how many keys find room.
    private func flood(_ bench: OwnerBench) -> Int {
        bench.commit(.budget(keys: Self.bytes / KeyBudget.unit * RangeID.count))
        return (UInt64(0)..<20).reduce(0) { $0 + bench.take(1, keys: 50 * $1..<50 * $1 + 50) }
    }

    @Test(arguments: [(1_000, 144), (30, 336), (1, 336)] as [(Double, Int)])
    func aKeyCountsAsWhatItTakes(seconds: Double, bytes: Int) {
        let bench = OwnerBench(seconds: seconds, burst: 100)
        #expect(flood(bench) == Self.bytes * 8 / 9 / bytes + 1)
        #expect((0.88...0.9).contains(bench.owner.budgetUsed(state: bench.state)))
        bench.rule = 9
        #expect(bench.take(1, keys: 5_000..<5_020) == 20)
    }

    @Test func theLogKeepsSomeRoomIfTheOwnersHaveOutgrownTheBudget() {
        let bench = OwnerBench(seconds: 1_000, burst: 1)
        bench.commit(.budget(keys: Self.bytes / KeyBudget.unit * RangeID.count))
        let room: Int = KeyBudget(bench.state).roomInLog(besideKeys: 1_000, bytes: 2 * Self.bytes)
        #expect(room == 1_024)
    }

    @Test func limitsThatKeysBringCountToo() {
        let bench = OwnerBench(seconds: 1_000, burst: 1)
        bench.commit(.budget(keys: Self.bytes / KeyBudget.unit * RangeID.count))
        let keys: Int = (UInt64(0)..<320).reduce(0) { count, key in
            bench.terms = OwnerBench.terms(seconds: 1_000, burst: Int64(key) + 1)
            return count + bench.take(1, keys: key..<key + 1)
        }
        #expect((270...290).contains(keys))
        bench.rule = 9
        #expect(bench.take(1, keys: 5_000..<5_005) == 5)
    }

    @Test func quietKeysThatAllGetRecordsGiveThemUpAgain() {
        let bench = OwnerBench(seconds: 1_000, burst: 100)
        let keys = UInt64(flood(bench))
        // Both a fast rate and a negative cost keep a record.
        for first in stride(from: 0, to: keys, by: 50) {
            bench.terms = OwnerBench.terms(seconds: 1, burst: 1_000)
            for cost: Int64 in [500, -1] { bench.take(cost, keys: first..<min(keys, first + 50)) }
        }
        for _ in 0..<50 { bench.wait(seconds: 0.2) }
        #expect(bench.owner.budgetUsed(state: bench.state) < 0.95 && bench.used == 490)
    }
}
