import MillraceBasics
import MillraceClusterState
import MillraceLimiterCore
import MillraceNodeRuntime
import MillraceSimulator
import TestSupport
import Testing

/// What drained keys notice while their ranges go to other nodes and come back.
struct RollingRestartTests {
    @Test(
        "No key pauses for more than 100 ms beyond its interval while all nodes restart in turn", .slow,
        arguments: Tier.sample([(20, 20), (2, 120)] as [(Int64, Int64)]))
    func pauses(rate: Int64, burst: Int64) throws {
        let cluster = cluster(seed: UInt64(rate + burst), [try Rule(name: "r", limit: limit(rate, burst: burst))])
        let keys = (0..<3).map { cluster.key("k", rule: "r", ownedBy: $0) }
        for key in keys {
            _ = cluster.decide(0, rule: "r", key: key, cost: burst * 8 / 10)
            for i in 0..<3 { cluster.load(i, rule: "r", key: key, perSecond: 80, until: cluster.time + 10 * second) }
        }
        cluster.run(for: 2 * second)
        let start = cluster.time
        for i in 0..<3 {
            cluster.act(i) { runtime, _ in runtime.drain() }
            #expect(cluster.run(atMost: second) { $0.nodes[i].process!.runtime.hasDrained })
            cluster.crash(i, restartingAfter: 100 * millisecond, parts: 3)
            cluster.run(for: 2 * second)
        }
        for key in keys {
            let pause = cluster.ledger(rule: "r", key: key).longestGap(from: start, to: cluster.time) - second / rate
            #expect(pause <= 100 * millisecond, "\(key)")
        }
        #expect(cluster.problems().isEmpty, "\(cluster.problems())")
    }

    @Test("A leader that has lost its anchors still leaves an idle cluster when it is removed")
    func leaderWithoutAnchors() throws {
        let cluster = cluster(seed: 1, [try Rule(name: "r", limit: limit(2, burst: 120))])
        let leader = cluster.leader!
        cluster.act(leader) { runtime, now in runtime.distrustClock(now: now) }
        cluster.run(for: second)
        cluster.act(leader) { runtime, _ in _ = runtime.change(members: [.remove(NodeID(UInt32(leader + 1)))]) }
        #expect(cluster.run(atMost: 3 * second) { $0.nodes[(leader + 1) % 3].process!.runtime.electors.count == 2 })
    }

    @Test(
        "No slow key pauses for more than 100 ms while one of five nodes takes the lead and leaves",
        arguments: Tier.sample(1...2 as ClosedRange<UInt64>))
    func leaderLeaves(seed: UInt64) throws {
        let cluster = cluster(seed: seed, nodes: 5, [try Rule(name: "r", limit: limit(2, burst: 120))])
        let leaver = (cluster.leader! + 1) % 5
        let keys = ["a", "b", "c"].map { cluster.key($0, rule: "r", ownedBy: leaver) }
        for key in keys {
            _ = cluster.decide(0, rule: "r", key: key, cost: 110)
            cluster.load((leaver + 1) % 5, rule: "r", key: key, perSecond: 200, until: cluster.time + 5 * second)
        }
        cluster.run(for: second + cluster.draws.within(0...500 * millisecond, .tests))
        let (start, id) = (cluster.time, NodeID(UInt32(leaver + 1)))
        cluster.act(leaver) { runtime, _ in _ = runtime.transferLeadership(to: id) }
        #expect(cluster.run(atMost: second) { $0.leader == leaver })
        cluster.act(leaver) { runtime, _ in _ = runtime.change(members: [.remove(id)]) }
        cluster.run(for: 2 * second)
        #expect(cluster.view(leaver).served == 0)
        for key in keys {
            let gap = cluster.ledger(rule: "r", key: key).longestGap(from: start - second / 2, to: cluster.time)
            #expect(gap - second / 2 <= 100 * millisecond, "\(key)")
        }
    }
}
