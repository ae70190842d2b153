import MillraceLimiterCore
import MillraceSimulator
import Raft
import TestSupport
import Testing

@testable import MillraceNodeRuntime

struct CompactionTests {
    /// A cluster whose log has 1,000 bounds, which take more than the bytes after which it is compacted.
    private func filled(period: Int64) throws -> SimulatedCluster {
        let cluster = cluster(seed: 1, [try rule("r", 1, per: period, exact: true)]) { $0.compactAfterBytes = 24_000 }
        #expect(cluster.decide((0..<1_000).map { "k\($0)" }).count(where: \.isAllowed) == 1_000)
        cluster.run(for: 100 * millisecond)
        return cluster
    }

    private func hasSnapshot(_ cluster: SimulatedCluster) -> Bool {
        cluster.nodes[0].process!.runtime.replica.raft.snapshotIndex > 0
    }

    @Test func boundsOfSlowLimitsAreCompactedSoon() throws { #expect(hasSnapshot(try filled(period: day))) }

    @Test(.long) func boundsOfFastLimitsAreCompactedLater() throws {
        let cluster = try filled(period: second)
        #expect(!hasSnapshot(cluster))
        for _ in 0..<5 {
            cluster.run(for: 2 * second)
            _ = cluster.decide((0..<1_000).map { "k\($0)" })
        }
        #expect(hasSnapshot(cluster))
    }
}
