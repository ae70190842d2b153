package import MillraceLimiterCore
import MillraceSlots

/// The requests of a load whose rule is more than an enforced rate: it has quotas, plans, blocks or slots, or is a
/// shadow rule.
struct PlainLoad {
    private let load: Workload.Load
    private let rule: Rule
    private let policy: AccountPolicy

    /// Nil if ledgers can follow the load's keys.
    init?(_ load: Workload.Load, in workload: Workload) {
        guard let rule = try? workload.rules.first(where: { $0.name == load.rule })?.rule(), !rule.isPlainRate else {
            return nil
        }
        (self.load, self.rule, policy) = (load, rule, AccountPolicy(rule))
    }

    /// Asks for tokens and then for a slot, as far as the rule limits them.
    func ask(for key: String, cost: Int64, priority: Priority, at node: Int, _ cluster: SimulatedCluster) {
        guard rule.limitsTokens else { return takeSlot(of: key, at: node, cluster) }
        cluster.ask(node, for: cost, under: (rule, policy), key: key, plan: load.plan, priority: priority) {
            [unowned cluster] decision in
            cluster.trace.fold(UInt64(decision.outcome.rawValue))
            guard decision.isAllowed, rule.concurrency != nil else { return }
            cluster.after(decision.dueIn) { takeSlot(of: key, at: node, $0) }
        }
    }

    private func takeSlot(of key: String, at node: Int, _ cluster: SimulatedCluster) {
        let (id, asked, work) = (cluster.drawSlotID(node), cluster.time, max(0, load.work ?? 0))
        let index: Int? = cluster.see(rule: rule.name, key: key, cost: 1, of: nil)
        if let index { cluster.seen[index].workEnd = asked + work }
        let request: SlotRequest = .take(id, rule: rule.name, key: Array(key.utf8), client: "", wait: 0)
        cluster.ask(node, request) { [unowned cluster] answer in
            if let index { cluster.seen[index].heard = cluster.time }
            if let index, case .refused = answer { cluster.seen[index].outcome = .refused }
            guard case .granted(_, _, let lease, let kept) = answer else { return }
            if let index { cluster.seen[index].outcome = .admitted }
            SlotJob(id: kept ?? id, seen: index, end: cluster.time + work, leaseEnd: asked + lease).goOn(cluster)
        }
    }
}

extension Rule {
    /// Whether it is an enforced rate and nothing else.
    package var isPlainRate: Bool { !hasAccounts && concurrency == nil && !shadow }
}
