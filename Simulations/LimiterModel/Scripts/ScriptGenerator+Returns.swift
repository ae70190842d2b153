// Scenes in which tokens or credits could come back twice, or to a key that is gone. Each has a rule of its own, and
// makes its calls in a fixed order, but leaves some of them out.

extension ScriptGenerator {
    /// The last scene of a script, if it has one.
    mutating func returns() -> [ScriptStep] {
        guard chance(60) else { return [] }
        return chance(60) ? waitingCall() : chance(50) ? erasure() : chance(50) ? negativeHits() : queueAtOwner()
    }

    /// A queue at an owner whose rate keeps changing, while its callers come and go.
    private mutating func queueAtOwner() -> [ScriptStep] {
        let rates: [Model.Rate] = [60, 200, 20, 1].map { Model.Rate(1, per: $0, burst: 10) }
        var rule = Model.Rule("queue", rate: rates[0])
        (rule.delay, rule.plans) = (3_600, ["a": Model.Plan(rate: pick(rates))])
        func permit(_ cost: Int) -> Model.Permit { Model.Permit("queue", "k", cost: cost) }
        func make(_ change: Model.Change) -> Model.Call { .key(rule: "queue", key: "k", change) }
        var steps: [ScriptStep] = some([(100, .put(rule)), (100, .acquire([permit(10)]))])
        for _ in 0..<4 {
            rule.rate = pick(rates)
            steps += some([
                (80, .acquire([permit(pick([2, 9]))])), (40, .acquire([permit(pick([2, 9]))])),
                (70, pick([.put(rule), make(.plan(pick(["a", nil])))])), (10, .charge(permit(3))),
            ])
            if chance(20) { steps.append(step(pick([.crash, .restart]))) }
            if chance(35) { steps.append(.hangUp(node: pick([0, 1, 2]))) }
            if chance(50) { steps.append(.wait(seconds: pick([30, 110, 590]))) }
        }
        return steps + some([(100, make(.look)), (100, .acquire([permit(10)]))])
    }

    /// Changes of the rate, a cancelled reservation, refunds and notices, while a call waits for its turn.
    private mutating func waitingCall() -> [ScriptStep] {
        var rule = Model.Rule("wait", rate: Model.Rate(1, per: 60, burst: 10))
        let slower = Model.Rate(9, per: 600, burst: 10)
        let tokens: Int? = pick([nil, 10, 20, 20, 100])
        rule.quotas = tokens.map { [Model.Quota($0, per: .calendar(unit))] } ?? []
        rule.plans = ["a": Model.Plan(rate: slower), "b": Model.Plan(quotas: [])]
        (rule.delay, rule.notifyAt, rule.otherFields) = (3_600, [50, 80, 100], chance(70) ? ["countedBy: log"] : [])
        (rule.notifyAtCredits, rule.journal) = ([5, 0], .calendar(unit))
        rule.dropWhatNeedsWindows()
        var changed: Model.Rule = rule
        changed.rate = pick([slower, slower, Model.Rate(1, per: pick([30, 1]), burst: 10)])
        func permit(_ cost: Int, plan: String? = nil) -> Model.Permit {
            Model.Permit("wait", "k", cost: cost, plan: plan)
        }
        func make(_ change: Model.Change) -> Model.Call { .key(rule: "wait", key: "k", change) }
        lastReservation += 1
        let (id, node): (Int, Int) = (lastReservation, pick([0, 1, 2]))
        let waiter: Model.Call = .acquire([permit(pick([4, 8, 10]), plan: chance(10) ? "b" : nil)])
        let undo: Model.Call = .undo(id: "wait", waiter, attempt: "first")
        let start: [Model.Call] = [
            .put(rule), make(tokens == 10 || chance(30) ? .credit(10) : .look),
            pick([.acquire([permit(10)]), .reserve(id: id, permit(10))]),
            chance(35) ? .once(id: "wait", waiter, attempt: "first") : waiter,
        ]
        let changes: [Model.Call] = [
            make(.plan("a")), make(.plan("a")), .put(changed), .acquire([permit(1, plan: "a")]),
        ]
        var meanwhile: [ScriptStep] = some([
            (70, pick(changes)), (80, .commit(id: id, actual: pick([0, 0, 3]))), (50, make(.refund(pick([5, 20])))),
            (30, .charge(permit(3))), (50, .acquire([permit(pick([2, 8, 10]))])), (25, make(.reset)),
            (30, .notices(rule: "wait")), (40, undo),
        ])
        if chance(15) { meanwhile.insert(step(pick([.crash, .restart])), at: meanwhile.count / 2) }
        let end: [ScriptStep] =
            (chance(70) ? [.hangUp(node: node)] : []) + (chance(40) ? [.wait(seconds: pick([300, 700]))] : [])
            + some([
                (100, make(.look)), (50, .acquire([permit(pick([2, 8, 10]))])), (30, make(.refund(20))),
                (30, undo), (100, .notices(rule: "wait")), (100, make(.look)), (100, .journal(rule: "wait")),
            ])
        return start.map { .call($0, node: node) } + meanwhile + end
    }

    /// Tokens that Envoy gives back while a call waits for its turn, perhaps after a crash.
    private mutating func negativeHits() -> [ScriptStep] {
        var rule = Model.Rule("hits", rate: Model.Rate(1, per: 60, burst: 10))
        (rule.delay, rule.otherFields) = (3_600, chance(25) ? ["countedBy: log"] : [])
        func take(_ cost: Int) -> Model.Call { .acquire([Model.Permit("hits", "k", cost: cost)]) }
        return some([(100, .put(rule)), (100, take(10)), (80, take(pick([5, 10])))])
            + (chance(70) ? [step(pick([.crash, .crash, .restart]))] : []) + [.wait(seconds: 20)]
            + some([
                (100, take(pick([-4, -10]))), (100, take(pick([5, 10]))), (100, .key(rule: "hits", key: "k", .look)),
            ])
    }

    /// A key that is erased while its rule has another period or is deleted, and the late ends of its calls.
    private mutating func erasure() -> [ScriptStep] {
        let periods: [Model.Period] = [.duration(14 * 86_400), .calendar(.month), .calendar(.day), .sliding(7_200)]
        var rule = Model.Rule("gone", rate: chance(30) ? Model.Rate(1, per: 900, burst: 20) : nil)
        (rule.quotas, rule.notifyAt) = ([Model.Quota(20, per: pick(periods))], [10, 50])
        rule.journal = chance(50) ? .calendar(.month) : nil
        var other: Model.Rule = rule
        other.quotas[0].period = pick(periods)
        rule.dropWhatNeedsWindows()
        other.dropWhatNeedsWindows()
        func permit(_ cost: Int) -> Model.Permit { Model.Permit("gone", "k", cost: cost) }
        func make(_ change: Model.Change) -> Model.Call { .key(rule: "gone", key: "k", change) }
        lastReservation += 1
        let id: Int = lastReservation
        return some([
            (100, .put(rule)), (30, make(.credit(5))), (100, .acquire([permit(9)])), (50, .reserve(id: id, permit(10))),
            (60, .put(other)), (40, .acquire([permit(1)])), (30, .delete(rule: "gone")), (100, make(.erase)),
            (100, .put(rule)), (40, .charge(permit(4))), (50, .commit(id: id, actual: pick([0, 10, 14]))),
            (30, make(.refund(5))),
            (100, make(.look)), (100, .acquire([permit(20)])), (100, .usage(rule: "gone", key: "k")),
            (100, .notices(rule: "gone")), (100, .journal(rule: "gone")),
        ])
    }

    /// Makes each call with its chance, at any node.
    mutating func some(_ calls: [(percent: Int, call: Model.Call)]) -> [ScriptStep] {
        calls.filter { chance($0.percent) }.map { .call($0.call, node: pick([0, 1, 2])) }
    }
}
