// A scene in which a caller keeps its reservation open.

extension ScriptGenerator {
    /// A stream that is renewed while others want its tokens, until it ends, its worker dies, or its hour is over.
    mutating func renewals() -> [ScriptStep] {
        let period: Model.Period = pick([.calendar(unit), .calendar(.hour), .aligned(120)])
        var rule = Model.Rule("streams", rate: chance(30) ? Model.Rate(1, per: 60, burst: 40) : nil)
        rule.quotas = [Model.Quota(20, per: period)]
        func permit(_ cost: Int, _ key: String = "k") -> Model.Permit { Model.Permit("streams", key, cost: cost) }
        func make(_ change: Model.Change) -> Model.Call { .key(rule: "streams", key: "k", change) }
        lastReservation += 1
        let (id, life): (Int, Double) = (lastReservation, pick([60, 60, 60, 300, 3_560]))
        let permits: [Model.Permit] = [permit(pick([14, 20]))] + (chance(25) ? [permit(3, "team")] : [])
        let stream: Model.Call = .reserve(id: id, permits, life: life, billsProgress: chance(75))
        var steps: [ScriptStep] = some([
            (100, .put(rule)), (50, make(.credit(10))), (30, .acquire([permit(8)])),
            (100, .once(id: "stream", stream, attempt: "first")),
        ])
        if life > 60 { steps.append(.wait(seconds: life - pick([30, 100]))) }
        for _ in 0..<pick([2, 4, 6]) {
            let renewal: ScriptStep = .call(.renew(id: id), node: pick([0, 1, 2]))
            let pause: ScriptStep = chance(8) ? .crash([0, 1, 2]) : .wait(seconds: pick([10, 25, 40, 40, 40, 100]))
            steps += [renewal, pause]
            steps += some([(30, .progress(id: id, used: [2])), (40, .acquire([permit(9)])), (50, make(.look))])
        }
        let ends: [Model.Call] = [
            .commit(id: id, actual: pick([0, 3])), .undo(id: "stream", stream, attempt: "first"),
        ]
        let rows: Model.Call = .pastUsage(rule: "streams", key: "k", per: period, seconds: 86_400)
        return steps + some([(70, pick(ends)), (50, .renew(id: id)), (100, make(.look)), (100, rows)])
    }
}
