import MillraceClusterState
import MillraceLimiterCore
import MillraceNodeRuntime
import MillraceSlots

/// Callers that take slots at nodes and embedded clients: short and long work, and callers that die while working.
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
        try Rule(name: "slots", limit: .unlimited).limiting(
            to: Concurrency(slots: slots, lease: 1_000_000_000, weights: [.init(client: "b", weight: 2)]))
    }

    func start(_ cluster: SimulatedCluster) {
        guard perSecond > 0 else { return }
        // Slots are kept only while nobody waits, so some runs have few other callers.
        let isCalm = cluster.draws.below(3, .slots) == 0
        let gap = 2_000_000_000 / Int64(perSecond) * (isCalm ? 40 : 1)
        for i in 0..<cluster.nodes.count + min(3, cluster.clients.count) {
            again(i, gap: gap, cluster)
            if isCalm, i == 0 || i == cluster.nodes.count { steadily(i, cluster) }
        }
        if cluster.draws.below(2, .slots) == 0 { changeRule(cluster) }
    }

    /// Changes the number of slots now and then, or deletes the rule. Restores the original rule at the end.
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

    /// Starts callers on a machine, at most `gap` nanoseconds apart.
    private func again(_ i: Int, gap: Int64, _ cluster: SimulatedCluster) {
        cluster.after(cluster.draws.within(0...gap, .slots, i)) { [self] cluster in
            guard cluster.time < end else { return }
            let short = cluster.draws.below(4, .slots, i) > 0
            var work = SimulatedCluster.SlotWork(
                duration: cluster.draws.within(0...(short ? 200_000_000 : 3_000_000_000), .slots, i),
                ends: cluster.draws.below(8, .slots, i) > 0)
            work.isLate = work.duration % 3 == 0
            let wait = cluster.draws.below(2, .slots, i) == 0 ? 0 : cluster.draws.within(0...2_000_000_000, .slots, i)
            take(on: i, client: ["a", "b"][cluster.draws.below(2, .slots, i)], wait: wait, work, cluster)
            again(i, gap: gap, cluster)
        }
    }

    /// Starts callers that follow each other so closely that their machine keeps a slot for them.
    private func steadily(_ i: Int, _ cluster: SimulatedCluster) {
        cluster.after(cluster.draws.within(20_000_000...120_000_000, .slots, i)) { [self] cluster in
            guard cluster.time < end else { return }
            let kind = cluster.draws.below(40, .slots, i)
            var work = SimulatedCluster.SlotWork(duration: kind == 0 ? 700_000_000 : 10_000_000, ends: kind != 1)
            work.givesBackTwice = kind % 4 == 2
            take(on: i, client: "a", wait: 0, work, cluster)
            steadily(i, cluster)
        }
    }

    private func take(
        on machine: Int, client: String, wait: Int64, _ work: SimulatedCluster.SlotWork, _ cluster: SimulatedCluster
    ) {
        guard machine >= cluster.nodes.count else {
            return cluster.takeSlot(machine, rule: rule.name, key: "k", client: client, wait: wait, work)
        }
        let place = SlotCache.Place(rule: rule.name, key: "k", client: client)
        cluster.takeSlot(embedded: machine - cluster.nodes.count, place, wait: wait, work)
    }
}
