import ClusterState
import LimiterCore
import NodeRuntime

/// Callers that take slots at all nodes: short and long work, and callers that die at work.
final class SlotDriver {
    private let perSecond: Int
    private let end: Int64
    private let rule: Rule

    init(_ rule: Rule, perSecond: Int, until end: Int64) {
        self.rule = rule
        self.perSecond = perSecond
        self.end = end
    }

    /// The rule of a run's slots.
    static func rule(slots: Int = 4) throws -> Rule {
        try Rule(
            name: "slots", limit: .unlimited,
            concurrency: Concurrency(slots: slots, lease: 1_000_000_000, weights: [.init(client: "b", weight: 2)]))
    }

    func start(_ cluster: SimulatedCluster) {
        guard perSecond > 0 else { return }
        for i in cluster.nodes.indices { again(i, cluster) }
        if cluster.draws.below(2, .slots) == 0 { changeRule(cluster) }
    }

    /// Changes the number of slots now and then, or deletes the rule. At last it is what it was.
    private func changeRule(_ cluster: SimulatedCluster) {
        cluster.after(cluster.draws.within(100_000_000...1_500_000_000, .slots)) { [self] cluster in
            let slots = cluster.time < end ? [0, 1, 2, 4, 6][cluster.draws.below(5, .slots)] : 4
            if let node = cluster.living.first(where: { cluster.nodes[$0].pausedUntil <= cluster.time }) {
                let change: RuleChange =
                    slots == 0 ? .delete(rule.name) : .put((try? SlotDriver.rule(slots: slots)) ?? rule)
                cluster.act(node) { runtime, _ in _ = runtime.change(rules: [change]) }
            }
            changeRule(cluster)
        }
    }

    private func again(_ i: Int, _ cluster: SimulatedCluster) {
        cluster.after(cluster.draws.within(0...2_000_000_000 / Int64(perSecond), .slots, i)) { [self] cluster in
            guard cluster.time < end else { return }
            let short = cluster.draws.below(4, .slots, i) > 0
            var work = SimulatedCluster.SlotWork(
                duration: cluster.draws.within(0...(short ? 200_000_000 : 3_000_000_000), .slots, i),
                ends: cluster.draws.below(8, .slots, i) > 0)
            work.isLate = work.duration % 3 == 0
            let wait = cluster.draws.below(2, .slots, i) == 0 ? 0 : cluster.draws.within(0...2_000_000_000, .slots, i)
            cluster.takeSlot(
                i, rule: rule.name, key: "k", client: ["a", "b"][cluster.draws.below(2, .slots, i)], wait: wait, work)
            again(i, cluster)
        }
    }
}
