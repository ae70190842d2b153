// A scene in which a customer has trials, quotas of its own and a cap, and is loaded from an export.
extension ScriptGenerator {
    /// "a" has overage, so that only "b" and the rule's own limits can be trials.
    mutating func trials() -> [ScriptStep] {
        let period: Model.Period = .calendar(unit)
        var rule = Model.Rule("trials", quotas: [Model.Quota(10, per: period)])
        rule.plans = [
            "a": Model.Plan(quotas: [Model.Quota(20, per: period)]),
            "b": Model.Plan(quotas: [Model.Quota(30, per: period)]),
        ]
        rule.plans["a"]!.overage = pick([10, Model.unlimited])
        rule.plans["b"]!.overage = pick([nil, 0])
        rule.notifyAt = pick([[], [100]])
        rule.journal = chance(50) ? period : nil
        var steps: [ScriptStep] = [.call(.put(rule))]
        for _ in 0..<5 {
            let call: Model.Call = .acquire([Model.Permit("trials", "k", cost: pick([6, 9, 18]))])
            steps += some([
                (90, changeOfTrials(move(period))), (35, changeOfTrials(agreement(period))), (90, call), (50, call),
                (15, changeOfTrials(.refund(7))), (40, changeOfTrials(.look)),
            ])
            if chance(25) { steps.append(.wait(seconds: 40)) }
        }
        let reads: [Model.Call] = [
            changeOfTrials(.look), .pastUsage(rule: "trials", key: "k", per: period, seconds: 3 * period.length),
            .notices(rule: "trials"),
        ]
        return steps + reads.map { .call($0) }
    }

    private func changeOfTrials(_ change: Model.Change) -> Model.Call { .key(rule: "trials", key: "k", change) }

    /// A change of the plan, or of its end.
    private mutating func move(_ period: Model.Period) -> Model.Change {
        let plan: Model.Change = .plan(pick(["a", "a", "b", nil]))
        let end: Model.Change = .until(
            .after(seconds: 30), then: pick(["a", "b", nil]), newWindow: pick([nil, nil, false]))
        return pick([
            plan, plan, end, .all([.plan("b"), end]), .all([plan, end]), .all([plan, .startDay(17)]),
            .all([plan, .quota(Model.Quota(40, per: period))]), .all([plan, .used(8, per: period)]),
        ])
    }

    private mutating func agreement(_ period: Model.Period) -> Model.Change {
        let payers = Model.Payers(credits: pick([0, 5, 15]), overage: pick([0, 4, 30]))
        return pick([
            .quota(Model.Quota(pick([5, 40]), per: period)), .cap(pick([0, 4, 8])),
            .used(pick([18, 35]), per: pick([period, nil]), paidBy: payers),
        ])
    }
}
