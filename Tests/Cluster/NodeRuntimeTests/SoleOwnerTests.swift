import MillraceHolders
import MillraceLimiterCore
import MillraceNodeRuntime
import MillraceSimulator
import TestSupport
import Testing

/// A node that has nearly all misses gets all ranges.
@Suite struct SoleOwnerTests {
    /// Three nodes. One of them needs 100 misses a second to get all ranges.
    private func threeNodes(seed: UInt64) throws -> SimulatedCluster {
        let rules = [
            try Rule(name: "user", limit: limit(30, per: 60 * second, burst: 16)),
            try Rule(name: "daily", limit: limit(1, per: 86_400 * second, burst: 100)),
        ]
        return cluster(seed: seed, rules) { $0.conditions.minimumMissesOfSoleOwner = 100 }
    }

    @Test(arguments: Tier.sample([false, true]))
    func theDrivenNodeGetsAllRangesAndNoTokenIsLost(isLeader: Bool) throws {
        let cluster = try threeNodes(seed: 1)
        let driven = (cluster.leader! + (isLeader ? 0 : 1)) % 3
        let other = (driven + 1) % 3
        let key = cluster.key("k", rule: "daily", ownedBy: other)
        #expect(cluster.decide(other, rule: "daily", key: key, cost: 40)?.remaining == 60)
        cluster.drive(driven, perSecond: 200, for: 7 * second)
        #expect(cluster.run(atMost: 5 * second) { $0.servedCounts[driven] == 64 })
        cluster.run(for: 500 * millisecond)
        let reports = cluster.nodes[driven].coordinationMessagesSent
        cluster.run(for: second)
        #expect(cluster.nodes[driven].coordinationMessagesSent == reports)
        #expect(cluster.decide(other, rule: "daily", key: key)?.remaining == 59)
        #expect(cluster.nodes[driven].process!.runtime.holderCounters.unavailable == 0)
        #expect(cluster.problems().isEmpty)
    }

    @Test(
        "Ranges stay where they are if the misses are few, or shared",
        arguments: Tier.sample([[60, 0, 0], [200, 50, 0]]))
    func noSoleOwner(rates: [Double]) throws {
        let cluster = try threeNodes(seed: 2)
        let before = cluster.servedCounts
        for (node, rate) in rates.enumerated() where rate > 0 { cluster.drive(node, perSecond: rate, for: 4 * second) }
        #expect(!cluster.run(atMost: 4 * second) { $0.servedCounts != before })
    }

    @Test(.long) func allNodesStayReadyWhileRangesMove() throws {
        let cluster = try threeNodes(seed: 5)
        cluster.drive(0, perSecond: 200, for: 5 * second)
        for i in cluster.living { cluster.act(i) { runtime, _ in runtime.wasReady = true } }
        var unready: Set<String> = []
        for _ in 0..<5_000 {
            cluster.run(for: millisecond)
            for i in cluster.living {
                if let reason = cluster.act(i, { $0.notReadyReason(now: $1) }) { unready.insert(reason) }
            }
        }
        #expect(cluster.servedCounts == [64, 0, 0])
        #expect(unready.isEmpty)
    }

    @Test(.long) func rangesSpreadAgainTenSecondsAfterTheLoad() throws {
        let cluster = try threeNodes(seed: 3)
        cluster.drive(0, perSecond: 200, for: 5 * second)
        cluster.run(for: 5 * second)
        #expect(!cluster.run(atMost: 9 * second) { $0.servedCounts != [64, 0, 0] })
        #expect(cluster.run(atMost: 8 * second) { $0.servedCounts.sorted() == [21, 21, 22] })
    }

    @Test(.slow) func theOthersShareTheRangesOfASoleOwnerThatDies() throws {
        let cluster = try threeNodes(seed: 4)
        let driven = (cluster.leader! + 1) % 3
        cluster.drive(driven, perSecond: 200, for: 5 * second)
        cluster.run(for: 5 * second)
        try #require(cluster.servedCounts[driven] == 64)
        cluster.crash(driven, parts: 0)
        #expect(cluster.run(atMost: 600 * millisecond) { $0.servedCounts == [32, 32] })
        #expect(cluster.problems().isEmpty)
    }
}

extension SimulatedCluster {
    /// Sends each request for another user, so that all of them are misses.
    fileprivate func drive(_ node: Int, perSecond: Double, for duration: Int64) {
        load(perSecond: perSecond, until: time + duration) { $0.request(node, rule: "user", key: "\($0.time)") }
    }
}
