// A scene in which a client draws the ids, and releases them.

extension ScriptGenerator {
    /// Calls under a meter, until its quota is used up. Releases come late, twice or never, and between them the other
    /// calls are repeated and undone.
    mutating func automaticCalls() -> [ScriptStep] {
        var rule = Model.Rule("meter", rate: chance(30) ? Model.Rate(1, per: 60, burst: 40) : nil)
        (rule.quotas, rule.journal) = ([Model.Quota(pick([12, 30]), per: .calendar(.month))], .calendar(.month))
        var steps: [ScriptStep] = [.call(.put(rule))]
        var (kept, released): ([(id: String, call: Model.Call)], [String]) = ([], [])
        for number in 0..<pick([5, 8]) {
            kept.append(("\(ScriptStep.automaticPrefix)\(number)", meteredCall()))
            steps += some([(100, attempt(of: kept[kept.count - 1])), (40, attempt(of: pick(kept)))])
            let (id, call): (String, Model.Call) = pick(kept)
            steps += some([(20, .undo(id: id, call, attempt: "only"))])
            if chance(50) { released.append(kept.remove(at: pick(Array(kept.indices))).id) }
            guard !released.isEmpty, chance(60) else { continue }
            steps.append(.release(released.filter { _ in chance(80) }, node: pick([0, 1, 2])))
            steps.append(pick([.wait(seconds: 10), .wait(seconds: 10), .crash([pick([0, 1, 2])])]))
        }
        let books: [Model.Call] = [.key(rule: "meter", key: "k", .look), .journal(rule: "meter")]
        return steps + some((kept.map { attempt(of: $0) } + books).map { (100, $0) })
    }

    private mutating func meteredCall() -> Model.Call {
        let permits: [Model.Permit] = (chance(30) ? ["k", "team"] : ["k"]).map {
            Model.Permit("meter", $0, cost: pick([2, 5, 9]))
        }
        return chance(25) ? .reserve(id: 0, permits, life: 3_600) : .acquire(permits)
    }

    private mutating func attempt(of invocation: (id: String, call: Model.Call)) -> Model.Call {
        .once(id: invocation.id, renumbered(invocation.call), attempt: "only")
    }
}
