import MillraceClusterState
package import MillraceLimiterCore
import MillraceNodeRuntime

extension Workload.RuleTerms {
    /// Any rule that a node takes.
    package init(_ rule: Rule) {
        self.init(
            rule.name, rule.limit.tokens, per: rule.limit.period, burst: rule.limit.burst, delay: rule.maximumWait,
            isExact: rule.exact)
        onIsolation = rule.onIsolation.name
        reserveForCritical = rule.reserveForCritical > 0 ? rule.reserveForCritical : nil
        if (try? self.rule()) != rule { whole = rule }
    }
}

extension Workload {
    /// Why a cluster would refuse these rules; nil if it takes them.
    package var refusal: String? {
        let changes: [RuleChange]
        do { changes = try rules.map { .put(try $0.rule()) } } catch { return "a rule is not valid: \(error)" }
        var options = SimulatedCluster.Options()
        options.checksStates = false
        let cluster = SimulatedCluster(seed: 1, options: options)
        cluster.form()
        switch cluster.leader.flatMap({ cluster.change($0, changes) }) {
        case .applied: return cluster.nodes[0].process?.directory.flatMap { ServiceRun.refusal(of: self, by: $0) }
        case .refused(let reason), .notProposed(let reason): return reason
        case .unknown, nil: return "the cluster does not take the rules: use fewer of them"
        }
    }

    /// The first keys of a load with their limits, if the trace has their admissions.
    package func tracedKeys(of load: Load, atMost count: Int = .max) -> [(key: String, limit: Limit)] {
        guard let rule = try? rules.first(where: { $0.name == load.rule })?.rule(), rule.isPlainRate else { return [] }
        let overrides = Dictionary(rule.overrides.map { ($0.key, $0.limit) }) { first, _ in first }
        return (0..<min(load.keys, count)).map(load.key).map { ($0, overrides[$0] ?? rule.limit) }
    }
}

extension Rule {
    /// Whether it is an enforced rate and nothing else.
    package var isPlainRate: Bool { !hasAccounts && concurrency == nil && !shadow }
}
