import MillraceClusterState
import MillraceLimiterCore
import MillraceNodeRuntime
import MillraceSimulator
import MillraceSlots
import TestSupport
import Testing

/// Requests in progress: whole clusters whose callers take slots, work and give them back.
@Suite struct SlotTests {
    private typealias Work = SimulatedCluster.SlotWork

    private func cluster(seed: UInt64, slots: Int, lease: Int64 = 2 * second, weights: [Concurrency.Weight] = []) throws
        -> SimulatedCluster
    {
        let cluster = NodeRuntimeTests.cluster(
            seed: seed,
            [
                try Rule(name: "slots", limit: .unlimited).limiting(
                    to: Concurrency(slots: slots, lease: lease, weights: weights))
            ])
        cluster.invariants = Invariant.all(rho: cluster.parameters.rho)
        return cluster
    }

    private func problems(_ cluster: SimulatedCluster) -> [String] {
        cluster.problems() + cluster.invariants.flatMap(\.violations).map(\.what)
    }

    @Test("Callers at all nodes share four slots, and one more is refused")
    func limits() throws {
        let cluster = try cluster(seed: 1, slots: 4)
        for i in 0..<5 {
            cluster.takeSlot(i % 3, rule: "slots", key: "gpu", Work(duration: second))
            cluster.run(for: 50 * millisecond)
        }
        #expect(cluster.slotsInUse.count == 4 && cluster.slotCallers.refused == 1)
        #expect(cluster.slotsInUse.map { $0.slot! }.sorted() == [0, 1, 2, 3])
        let counted = cluster.nodes[1].process!.runtime.decisionsByRule
        #expect(counted.map(\.decisions) == [RuleDecisions(allowed: 1, limited: 1)])
        cluster.run(for: 2 * second)
        #expect(cluster.slotsInUse.isEmpty)
        cluster.takeSlot(2, rule: "slots", key: "gpu", Work(duration: second))
        cluster.run(for: 50 * millisecond)
        #expect(cluster.slotsInUse.count == 1 && problems(cluster).isEmpty, "\(problems(cluster))")
    }

    @Test(
        "Under demand, at least 0.95 of the slots are in use, also if all callers are at one node", .long,
        arguments: [true, false])
    func utilisation(isAtOneNode: Bool) throws {
        let cluster = try cluster(seed: 2, slots: 4)
        let end = cluster.time + 10 * second
        // Eight callers for four slots. Each comes back at once.
        for i in 0..<8 {
            cluster.load(perSecond: 40, until: end) {
                $0.takeSlot(
                    isAtOneNode ? 1 : i % 3, rule: "slots", key: "gpu", wait: second, Work(duration: 50 * millisecond))
            }
        }
        cluster.run(for: second)
        var (used, looks) = (0, 0)
        while cluster.time < end - second {
            cluster.run(for: 7 * millisecond)
            used += cluster.slotsInUse.count
            looks += 1
        }
        #expect(Double(used) >= 0.95 * Double(4 * looks), "\(Double(used) / Double(4 * looks)) in use")
        #expect(problems(cluster).isEmpty, "\(problems(cluster))")
    }

    @Test("Three clients with weights 1, 1 and 2 that want everything get 25, 25 and 50 %", .long)
    func shares() throws {
        let cluster = try cluster(seed: 3, slots: 8, weights: [.init(client: "c", weight: 2)])
        let end = cluster.time + 8 * second
        for (i, client) in ["a", "b", "c"].enumerated() {
            cluster.load(perSecond: 300, until: end) {
                $0.takeSlot(
                    i, rule: "slots", key: "gpu", client: client, wait: second, Work(duration: 40 * millisecond))
            }
        }
        cluster.run(for: 2 * second)
        var counts: [String: Int] = [:]
        while cluster.time < end - second {
            cluster.run(for: 10 * millisecond)
            for caller in cluster.slotsInUse { counts[caller.client, default: 0] += 1 }
        }
        let total = Double(counts.values.reduce(0, +))
        for (client, share) in ["a": 0.25, "b": 0.25, "c": 0.5] {
            #expect(abs(Double(counts[client] ?? 0) / total - share) < 0.03, "\(counts)")
        }
    }

    @Test(
        "A leader dies: those at work keep their slots, and free ones are granted within 1.2 s",
        arguments: Tier.sample(0..<5))
    func leaderDies(seed: UInt64) throws {
        let cluster = try cluster(seed: 10 + seed, slots: 4, lease: 5 * second)
        let leader = cluster.leader!
        let others = (0..<3).filter { $0 != leader }
        for node in others { cluster.takeSlot(node, rule: "slots", key: "gpu", Work(duration: 8 * second)) }
        cluster.run(for: 100 * millisecond)
        cluster.crash(leader)
        for node in others {
            cluster.takeSlot(node, rule: "slots", key: "gpu", wait: 2 * second, Work(duration: 8 * second))
        }
        cluster.run(for: 1_200 * millisecond)
        #expect(cluster.slotsInUse.count == 4)
        cluster.run(for: 5 * second)
        #expect(cluster.slotsInUse.count == 4 && problems(cluster).isEmpty, "\(problems(cluster))")
    }

    @Test("A caller that dies keeps its slot until its lease is over, and no longer")
    func callerDies() throws {
        let cluster = try cluster(seed: 20, slots: 1)
        cluster.takeSlot(0, rule: "slots", key: "gpu", Work(duration: 100 * millisecond, ends: false))
        cluster.run(for: 1_900 * millisecond)
        cluster.takeSlot(1, rule: "slots", key: "gpu", Work(duration: second))
        cluster.run(for: 50 * millisecond)
        #expect(cluster.slotCallers.granted == 1 && cluster.slotCallers.refused == 1)
        cluster.run(for: 300 * millisecond)
        cluster.takeSlot(1, rule: "slots", key: "gpu", Work(duration: second))
        cluster.run(for: 50 * millisecond)
        #expect(cluster.slotCallers.granted == 2 && problems(cluster).isEmpty, "\(problems(cluster))")
    }

    @Test("A node that dies no longer waits for its callers' slots")
    func nodeDies() throws {
        let cluster = try cluster(seed: 21, slots: 1, lease: 10 * second)
        let dying = (cluster.leader! + 1) % 3
        let other = 3 - dying - cluster.leader!
        cluster.takeSlot(other, rule: "slots", key: "gpu", Work(duration: 2 * second))
        cluster.run(for: 50 * millisecond)
        for _ in 0..<5 { cluster.takeSlot(dying, rule: "slots", key: "gpu", wait: 8 * second, Work(duration: second)) }
        cluster.run(for: 50 * millisecond)
        cluster.crash(dying)
        cluster.takeSlot(other, rule: "slots", key: "gpu", wait: 8 * second, Work(duration: second))
        cluster.run(for: 2_100 * millisecond)
        #expect(cluster.slotsInUse.map(\.machine) == [other])
    }

    @Test("Slots that come free just after a node's death reach living callers within 1.2 s", arguments: [0, 1])
    func offers(afterLeader: Int) throws {
        let cluster = try cluster(seed: 22, slots: 4, lease: 30 * second)
        cluster.run(for: 50 * millisecond)
        let dying = (cluster.leader! + afterLeader) % 3
        let other = (dying + 1) % 3
        for (node, work) in [(other, 160 * millisecond), (dying, second), (other, 8 * second)] {
            for _ in 0..<4 { cluster.takeSlot(node, rule: "slots", key: "gpu", wait: 8 * second, Work(duration: work)) }
            cluster.run(for: 50 * millisecond)
        }
        cluster.crash(dying)
        cluster.run(for: 1_200 * millisecond)
        #expect(cluster.slotsInUse.map(\.machine) == [other, other, other, other])
        #expect(cluster.slotCallers.granted == 8 && problems(cluster).isEmpty, "\(problems(cluster))")
    }

    @Test("A slot that a node has kept is granted in no time, and is renewed and given back after the node's death")
    func keptSlot() throws {
        let cluster = try cluster(seed: 23, slots: 2)
        cluster.run(for: 50 * millisecond)
        for _ in 0..<2 {
            cluster.takeSlot(0, rule: "slots", key: "gpu", Work(duration: 10 * millisecond))
            cluster.run(for: 50 * millisecond)
        }
        cluster.takeSlot(0, rule: "slots", key: "gpu", Work(duration: 4 * second))
        #expect(cluster.slotsInUse.count == 1)
        cluster.crash(0)
        cluster.run(for: 3_900 * millisecond)
        #expect(cluster.slotsInUse.count == 1)
        cluster.run(for: 150 * millisecond)
        for node in 1...2 { cluster.takeSlot(node, rule: "slots", key: "gpu", Work(duration: second)) }
        cluster.run(for: 50 * millisecond)
        #expect(cluster.slotsInUse.count == 2 && problems(cluster).isEmpty, "\(problems(cluster))")
    }

    @Test("Once a lower limit is confirmed, a node that has not heard of it hands out no spare")
    func lowered() throws {
        let cluster = try cluster(seed: 25, slots: 4)
        let (leader, follower) = (cluster.leader!, (cluster.leader! + 1) % 3)
        cluster.takeSlot(leader, rule: "slots", key: "gpu", Work(duration: second))
        cluster.run(for: 50 * millisecond)
        for _ in 0..<2 {
            cluster.takeSlot(follower, rule: "slots", key: "gpu", Work(duration: 10 * millisecond))
            cluster.run(for: 30 * millisecond)
        }
        cluster.nodes[follower].isCutFromLog = true
        let lower = try Rule(name: "slots", limit: .unlimited).limiting(to: Concurrency(slots: 1, lease: 2 * second))
        var number: UInt64 = 0
        cluster.act(leader) { runtime, _ in number = runtime.change(rules: [.put(lower)]) }
        #expect(cluster.run(atMost: second) { $0.completions[number] != nil })
        cluster.takeSlot(follower, rule: "slots", key: "gpu", Work(duration: second))
        #expect(cluster.slotsInUse.count == 1)
    }

    @Test("An embedded client passes its slot on, and gives it up for a caller that does not want to wait")
    func embedded() throws {
        let cluster = try cluster(seed: 24, slots: 1)
        let client = cluster.addClient()
        cluster.run(for: 200 * millisecond)
        let place = SlotCache.Place(rule: "slots", key: "gpu", client: "")
        for _ in 0..<3 {
            cluster.takeSlot(embedded: client, place, wait: 0, Work(duration: 10 * millisecond))
            cluster.run(for: 30 * millisecond)
        }
        cluster.takeSlot(1, rule: "slots", key: "gpu", Work(duration: second))
        cluster.run(for: 50 * millisecond)
        #expect(cluster.marks[.slotKeptByClient] == 2 && cluster.slotsInUse.map(\.machine) == [1])
        #expect(problems(cluster).isEmpty, "\(problems(cluster))")
    }
}
