// A scene in which a customer's limit goes up and down, while its calls pay credits and overage, and come back.

extension ScriptGenerator {
    /// Seats, grants, mistyped rules and an annual contract. Streams expire, and are committed in the next window.
    mutating func changingLimits() -> [ScriptStep] {
        let period: Model.Period = .calendar(pick([unit, .hour]))
        var rule = Model.Rule("limits", quotas: [Model.Quota(10, per: period)])
        rule.plans["a"] = Model.Plan(quotas: [Model.Quota(20, per: period)])
        rule.plans["a"]!.overage = pick([25, Model.unlimited])
        rule.plans["annual"] = Model.Plan(quotas: [Model.Quota(60, per: .calendar(.year))])
        rule.journal = chance(50) ? period : nil
        var steps: [ScriptStep] = some([(100, .put(rule)), (90, changeOfLimits(.plan("a")))])
        var undos: [Model.Call] = []
        var streams: [Int] = []
        for _ in 0..<8 {
            let permit = Model.Permit("limits", "k", cost: pick([4, 9, 20]))
            lastReservation += 1
            streams.append(lastReservation)
            undos.append(.undo(id: "limits\(lastReservation)", .acquire([permit]), attempt: "first"))
            rule.plans["a"]!.quotas = [Model.Quota(pick([20, 20, 5, 200]), per: period)]
            steps += some([
                (70, .once(id: "limits\(lastReservation)", .acquire([permit]), attempt: "first")),
                (50, .reserve(id: lastReservation, [permit], life: 300, billsProgress: chance(75))),
                (10, .charge(permit)), (20, .put(rule)), (60, changeOfLimits(changeOfLimit(per: period))),
                (30, pick(undos)), (40, .commit(id: pick(streams), actual: pick([0, 1, 4]))),
                (50, changeOfLimits(.look)),
            ])
            if chance(15) { steps.append(.wait(seconds: pick([400, 1_900]))) }
        }
        let reads: [Model.Call] = [
            changeOfLimits(.look), .pastUsage(rule: "limits", key: "k", per: period, seconds: 3 * period.length),
            .usage(rule: "limits", key: "k"), .journal(rule: "limits"),
        ]
        return steps + some(streams.map { (60, .commit(id: $0, actual: 3)) } + reads.map { (100, $0) })
    }

    private func changeOfLimits(_ change: Model.Change) -> Model.Call { .key(rule: "limits", key: "k", change) }

    private mutating func changeOfLimit(per period: Model.Period) -> Model.Change {
        guard chance(60) else { return .quota(pick([15, 30, 50, nil]).map { Model.Quota($0, per: period) }) }
        return pick([
            .credit(6), .credit(15), .credit(15), .grant(7), .refund(5), .plan("a"), .plan(pick(["annual", nil])),
        ])
    }
}
