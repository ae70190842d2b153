// A scene in which a customer changes plans in the middle of a window, with streams open across the changes.
extension ScriptGenerator {
    /// Upgrades, downgrades, trials, resets and overage, and then the export.
    mutating func month() -> [ScriptStep] {
        let period: Model.Period = .calendar(unit)
        var rule = Model.Rule("month", rate: chance(25) ? Model.Rate(1, per: 900, burst: 30) : nil)
        rule.quotas = [Model.Quota(pick([0, 10]), per: period)]
        rule.plans = ["a": Model.Plan(quotas: [Model.Quota(30, per: period)]), "b": Model.Plan()]
        rule.plans["a"]!.overage = pick([nil, 15, Model.unlimited])
        if chance(50) { rule.plans["b"]!.isUnlimited = true } else { rule.plans["b"]!.overage = 20 }
        (rule.notifyAt, rule.notifyAtCredits) = ([80, 100, 150], pick([[], [8], [20, 0]]))
        (rule.journal, rule.countsDays) = (chance(70) ? period : nil, chance(25))
        var steps: [ScriptStep] = some([(100, .put(rule)), (60, changeOfMonth(.credit(pick([6, 25]))))])
        var open: [Int] = []
        for _ in 0..<6 {
            let permit = Model.Permit("month", "k", cost: pick([4, 9, 20]), plan: chance(15) ? pick(["a", "b"]) : nil)
            lastReservation += 1
            let stream: Model.Call = .reserve(id: lastReservation, [permit], life: 300, billsProgress: chance(75))
            let call: Model.Call = .acquire(
                chance(85) ? [permit] : [permit, Model.Permit("month", "k", cost: 2, plan: "a")])
            let id: String = "month\(lastReservation)"
            open.append(lastReservation)
            let ending: Int = pick(open)
            if chance(70) { open.removeAll { $0 == ending } }
            steps += some([
                (80, stream), (50, .once(id: id, call, attempt: "first")), (15, .charge(permit)),
                (20, .progress(id: ending, used: [2])), (60, changeOfMonth(changeInMonth())),
                (15, .once(id: "terms\(lastReservation)", changeOfMonth(pick([.plan("a"), .plan("gone"), .cap(5)])))),
                (15, changeOfMonth(.replay(pick([4, 20]), paid: pick([0, 0, 4])))),
                (20, .undo(id: id, call, attempt: "first")), (60, .commit(id: ending, actual: pick([0, 1, 4]))),
                (40, changeOfMonth(.look)),
            ])
            if chance(20) {
                steps.append(chance(70) ? .wait(seconds: pick([40, 400])) : step(pick([.longWait, .crash])))
            }
        }
        let reads: [Model.Call] = [
            changeOfMonth(.look), .usage(rule: "month", key: "k"),
            .pastUsage(rule: "month", key: "k", per: period, seconds: 3 * period.length), .notices(rule: "month"),
            .journal(rule: "month"),
        ]
        return steps + some(open.map { (80, .commit(id: $0, actual: 3)) } + reads.map { (100, $0) })
    }

    private func changeOfMonth(_ change: Model.Change) -> Model.Call { .key(rule: "month", key: "k", change) }

    private mutating func changeInMonth() -> Model.Change {
        guard chance(50) else { return .plan(pick(["a", "a", "b", nil])) }
        return pick([
            .reset, .refund(pick([3, 12])), .credit(10), .credit(-20), .setCredits(0), .cap(pick([0, 5, nil])),
            .grant(5),
            .used(pick([2, 25]), per: .calendar(unit)), .quota(Model.Quota(5, per: .calendar(unit))),
            .all([.plan("a"), .until(.after(seconds: 30), then: nil, newWindow: pick([nil, false]))]),
        ])
    }
}
