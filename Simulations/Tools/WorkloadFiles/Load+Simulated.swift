import MillraceFaultFiles
import MillraceRuleFiles
import MillraceSimulator

extension Load {
    /// The load as the simulator has it.
    var simulated: Workload.Load {
        var load = Workload.Load(rule, keys: keys, perSecond: perSecond, cost: cost, isOverDemand: isOverDemand)
        if case .bursts(let every, let count) = pattern { load.pattern = .bursts(every: every, of: Int(count)) }
        if case .node(let node) = at {
            load.onlyNode = node - 1
        } else if at == .one || pattern == .hot {
            load.onlyNode = 0
        }
        load.criticalPercent = criticalPercent == 0 ? nil : criticalPercent
        (load.plan, load.keyName, load.work, load.service) = (plan, key, work, isPerNode ? nil : service)
        return load
    }
}

extension Workload.Load {
    /// The entry of `load` that gives exactly this load. Defaults are left out.
    var line: String {
        var fields: [String?] = [asked, rate]
        if case .bursts(let every, let count) = pattern {
            fields.append("pattern: {bursts: {every: \(DurationText.render(every)), of: \(count)}}")
        }
        fields += [
            onlyNode.map { "at: \($0 + 1)" },
            criticalPercent.map { "critical: \($0)%" },
            work.map { "work: \(DurationText.render($0))" },
            service?.slotWait.map { "wait: \(Measure.text(ofTime: $0))" },
            service?.party.map { "client: \(RuleFile.quoted($0))" },
            service?.reservation.map { "reserve: {for: \(Measure.text(ofTime: $0.work)), use: \($0.usedPercent)%}" },
            service?.embedded.map { "embedded: \($0.count)" + ($0.weight == 1 ? "" : ", weight: \($0.weight)") },
            isOverDemand ? "overDemand: true" : nil,
        ]
        return "{\(fields.compactMap { $0 }.joined(separator: ", "))}"
    }

    private var rate: String? {
        guard service != nil else {
            return "perNode: \(Int64(exactly: perSecond)?.description ?? perSecond.description)"
        }
        return perSecond > 0 ? "perSecond: \(DecimalText.text(Int64((perSecond * 1e6).rounded()), places: 6))" : nil
    }

    private var asked: String {
        guard let further = service?.further else { return permit }
        let form: String = if case .chain = further { "chain" } else { "permits" }
        return "\(form): [\(parts.map { "{\($0.permit)}" }.joined(separator: ", "))]"
    }

    private var permit: String {
        let cost: String = minimumCost == maximumCost ? "\(minimumCost)" : "{from: \(minimumCost), to: \(maximumCost)}"
        let fields: [String?] = [
            "rule: \(FaultTarget.quoted(rule))",
            keys == 1 ? nil : "keys: \(keys)",
            keyName.map { "key: \(RuleFile.quoted($0))" },
            plan.map { "plan: \(FaultTarget.quoted($0))" },
            maximumCost == 1 ? nil : "cost: \(cost)",
        ]
        return fields.compactMap { $0 }.joined(separator: ", ")
    }
}
