// A scene in which a customer has an annual term, and is in several rules.

extension ScriptGenerator {
    /// Its changes go together, and some of them are wrong. Between them, it calls and months pass.
    mutating func contract() -> [ScriptStep] {
        let year: Model.Period = .calendar(
            .year, zone: pick(["UTC", "Pacific/Auckland"]), startDay: pick([1, 15, 29]),
            startMonth: pick([1, 2, 3, 12]))
        let rules: [Model.Rule] = [("annual", year), ("seats", .calendar(.month))].map { name, period in
            var rule = Model.Rule(name, quotas: [Model.Quota(20, per: period)])
            rule.plans = ["a": Model.Plan(quotas: [Model.Quota(50, per: period)])]
            return rule
        }
        let keys: [Model.Permit] = [.init("annual", "k", cost: 9), .init("seats", "k"), .init("seats", "m", cost: 7)]
        let looks: [Model.Call] = keys.map { .key(rule: $0.rule, key: $0.key, .look) }
        var steps: [ScriptStep] = rules.map { .call(.put($0)) }
        for _ in 0..<3 {
            steps += some(keys.map { (70, .acquire([$0])) })
            let changes: [Model.Call] = keys.map { key in
                .key(rule: chance(4) ? "unknown" : key.rule, key: key.key, term(isAnnual: key.rule == "annual"))
            }
            steps += [.together(changes, node: pick([0, 1, 2]))] + some(looks.map { (100, $0) })
            if chance(50) { steps.append(.wait(seconds: pick([20, 100, 370]) * 86_400)) }
        }
        return steps + some(looks.map { (100, $0) })
    }

    private mutating func term(isAnnual: Bool) -> Model.Change {
        guard isAnnual ? chance(70) : chance(5) else {
            return chance(7) ? .plan("unknown") : pick([.plan("a"), .plan(nil), .setCredits(5), .erase])
        }
        let start: [Model.Change] = [.startMonth(pick([2, 2, 7, 12, 13, nil])), .startDay(pick([1, 29, 31]))]
        return .all(start.filter { _ in chance(85) } + [pick([.newWindow, .cap(3)])])
    }
}
