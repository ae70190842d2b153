import MillraceFaultFiles
import MillraceRuleFiles
import MillraceSimulator

extension Load {
    /// The load as the simulator has it: one for the steady requests, and one for the bursts.
    func simulated(nodes: Int) -> [Workload.Load] {
        let arrivals: Int = arrivals(of: nodes)
        var steady = Workload.Load(
            rule, keys: keys, perSecond: isPerNode ? perSecond : perSecond / Double(arrivals), cost: cost,
            isOverDemand: isOverDemand)
        if case .node(let node) = at {
            steady.onlyNode = node - 1
        } else if at == .one || pattern == .hot {
            steady.onlyNode = 0
        }
        steady.criticalPercent = criticalPercent == 0 ? nil : criticalPercent
        (steady.plan, steady.keyName, steady.work) = (plan, key, work)
        guard case .bursts(let every, let count) = pattern else { return [steady] }
        var bursts: Workload.Load = steady
        (bursts.perSecond, bursts.pattern) = (0, .bursts(every: every, of: Int(count)))
        bursts.sharesBursts = !isPerNode && arrivals > 1 ? true : nil
        return perSecond > 0 ? [steady, bursts] : [bursts]
    }
}

extension Workload.Load {
    /// The entry of `load` that gives exactly this load. Defaults are left out.
    var line: String {
        var fields: [String?] = [
            "rule: \(FaultTarget.quoted(rule))",
            keys == 1 ? nil : "keys: \(keys)",
            keyName.map { "key: \(RuleFile.quoted($0))" },
            plan.map { "plan: \(FaultTarget.quoted($0))" },
            sharesBursts == true ? nil : "perNode: \(Int64(exactly: perSecond)?.description ?? perSecond.description)",
        ]
        if case .bursts(let every, let count) = pattern {
            fields.append("pattern: {bursts: {every: \(DurationText.render(every)), of: \(count)}}")
        }
        let cost: String = minimumCost == maximumCost ? "\(minimumCost)" : "{from: \(minimumCost), to: \(maximumCost)}"
        fields += [
            maximumCost == 1 ? nil : "cost: \(cost)",
            onlyNode.map { "at: \($0 + 1)" },
            criticalPercent.map { "critical: \($0)%" },
            work.map { "work: \(DurationText.render($0))" },
            isOverDemand ? "overDemand: true" : nil,
        ]
        return "{\(fields.compactMap { $0 }.joined(separator: ", "))}"
    }
}
