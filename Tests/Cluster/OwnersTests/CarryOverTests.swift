import MillraceBasics
import MillraceLimiterCore
import Testing

@testable import MillraceClusterState
@testable import MillraceHolders
@testable import MillraceOwners

/// The first releases stored a bucket for each version of a rule. Its usage counts under the version in force.
struct CarryOverTests {
    private static let second: Int64 = 1_000_000_000

    /// An owner whose log has ten used tokens of a version with one token a minute, under the identity `old`.
    private func bench() -> OwnerBench {
        let bound = Bound(id: old.id, time: AxisTime(ns: 600 * Self.second))
        let release = ReleaseChunk(
            range: RangeID(5), epoch: 2, chunk: (0, of: 1), stamp: AxisTime(ns: 0), tats: [bound], floors: [])
        let assignment = Assignment(range: RangeID(5), replaces: 0, node: NodeID(2), incarnation: 8)
        return OwnerBench(seconds: 0.01, burst: 100, after: [.assign([assignment]), .release(release)])
    }

    private let old = RuleDirectory.Predecessor(id: BucketID(high: 1, low: 27), emissionInterval: 60 * second, unit: 1)

    private func takeAll(_ bench: OwnerBench) -> UInt64 {
        let before = bench.owner.counters.admitted
        bench.report { item in
            item.waiting = [
                WaitingGroup(firstTicket: 1, count: 100, time: bench.terms.emissionInterval, maximumWait: 0)
            ]
            item.predecessors = [old]
        }
        return bench.owner.counters.admitted - before
    }

    @Test func theUsageIsCarriedOverOnce() {
        let bench = bench()
        #expect(takeAll(bench) == 90)
        // The old bucket refills slowly, but does not hold the new one back.
        bench.wait(seconds: 1.1)
        #expect(takeAll(bench) == 100)
    }
}
