import MillraceBasics
import MillraceLimiterCore
import MillraceNodeRuntime
import MillraceSimulator
import Raft
import TestSupport
import Testing

/// An idle node counts several ticks at once.
@Suite struct IdlingTests {
    private func restingCluster(seed: UInt64) throws -> SimulatedCluster {
        let cluster = cluster(seed: seed, [try Rule(name: "r", limit: limit(100, burst: 20))])
        try #require(cluster.run(atMost: 5 * second) { $0.resting == $0.living })
        return cluster
    }

    @Test(.slow) func anIdleClusterRestsAndKeepsItsLeaderAndOwners() throws {
        let cluster = try restingCluster(seed: 1)
        // The nodes compare their states ten seconds after their start.
        cluster.run(for: 15 * second)
        let events = cluster.events.count
        #expect(!cluster.run(atMost: 30 * second) { $0.resting != $0.living })
        #expect(cluster.events.count == events)
    }

    @Test func aRequestEndsTheRestOfAllNodesThatItConcerns() throws {
        let cluster = try restingCluster(seed: 2)
        let key = cluster.key("k", rule: "r", ownedBy: 1)
        cluster.request(0, rule: "r", key: key)
        #expect(cluster.resting == [1, 2])
        // The owner renews its horizon, so every node writes to its log.
        cluster.run(for: 100 * millisecond)
        #expect(cluster.resting.isEmpty)
        cluster.run(for: 1_800 * millisecond)
        #expect(cluster.resting.isEmpty)
        #expect(cluster.run(atMost: second) { $0.resting == $0.living })
    }

    @Test(arguments: Tier.sample(1...5 as ClosedRange<UInt64>), [false, true])
    func restingNodesReplaceASilentOneInTime(seed: UInt64, isLeader: Bool) throws {
        let cluster = try restingCluster(seed: seed)
        let victim = isLeader ? cluster.leader! : (cluster.leader! + 1) % 3
        cluster.crash(victim, parts: 0)
        let others = cluster.living
        let isReplaced = cluster.run(atMost: (isLeader ? 1_100 : 500) * millisecond) { cluster in
            others.reduce(0) { $0 | cluster.nodes[$1].process!.runtime.served } == UInt64.max
        }
        #expect(isReplaced)
    }

    @Test(arguments: Tier.sample(1...5 as ClosedRange<UInt64>))
    func followersOfASilentLeaderStopRestingBeforeAnyElection(seed: UInt64) throws {
        let cluster = try restingCluster(seed: seed)
        cluster.crash(cluster.leader!, parts: 0)
        cluster.run(for: 170 * millisecond)
        #expect(cluster.living.allSatisfy { cluster.nodes[$0].process!.vitals.role == .follower })
        #expect(cluster.resting.isEmpty)
    }

    @Test func theEndOfAProcessEndsTheRest() throws {
        let cluster = try restingCluster(seed: 3)
        let (follower, other) = ((cluster.leader! + 1) % 3, (cluster.leader! + 2) % 3)
        cluster.act(follower) { runtime, _ in runtime.processEnded(of: NodeID(UInt32(other + 1))) }
        #expect(!cluster.resting.contains(follower))
    }
}

extension SimulatedCluster {
    fileprivate var resting: [Int] { living.filter { nodes[$0].process!.isResting } }
}
