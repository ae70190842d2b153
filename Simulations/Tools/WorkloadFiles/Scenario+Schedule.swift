import MillraceLimiterCore
package import MillraceSimulator

extension Scenario {
    /// The rules and the load, as the simulator has them.
    package func simulated(named name: String) -> Workload {
        var loads: [Workload.Load] = loads.flatMap { $0.simulated(nodes: nodes) }
        // A trial gets the same load as the rule that it tries. A saved schedule has that load already.
        for rule in rules where !self.loads.contains(where: { $0.rule == rule.name && $0.isPerNode }) {
            for var load in loads where load.rule == rule.tries {
                load.rule = rule.name
                loads.append(load)
            }
        }
        return Workload(name: name, rules: rules.map { .init($0) }, loads: loads)
    }
}
