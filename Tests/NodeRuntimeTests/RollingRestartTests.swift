import LimiterCore
import NodeRuntime
import Simulator
import Testing

/// What drained keys notice while their ranges go to other nodes and come back.
struct RollingRestartTests {
    @Test(
        "No key pauses for more than 100 ms beyond its interval while all nodes restart in turn",
        arguments: [(20, 20), (2, 120)] as [(Int64, Int64)])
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
}
