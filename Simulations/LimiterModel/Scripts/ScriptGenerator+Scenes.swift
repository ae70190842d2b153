// Steps that follow each other too rarely if each is drawn by itself.

extension ScriptGenerator {
    /// A caller that stays within its rate, and asks for all that is left after a crash.
    mutating func lastTokens() -> [ScriptStep] {
        var rule: Model.Rule = rules[pick(["r", "s"])]!
        (rule.rate, rule.blockFor, rule.isShadow) = (Model.Rate(1, per: pick([1, 5, 900]), burst: 50), 3_600, false)
        if chance(70) { rule.quotas = [] }
        rule.dropWhatNeedsWindows()
        guard rule.isValid else { return [] }
        rules[rule.name] = rule
        func take(_ cost: Int) -> Model.Call { .acquire([Model.Permit(rule.name, "last", cost: cost)]) }
        let (cost, times, node): (Int, Int, Int) = (pick([1, 5]), pick([1, 4]), pick([0, 1, 2]))
        let before: [ScriptStep] = [
            .call(.put(rule)), .hurriedCall(take(cost), node: node, times: times),
            .crashAfter(take(cost), node: node, killed: [0, 1, 2]),
        ]
        let pause: [ScriptStep] = chance(50) ? [.wait(seconds: 20)] : []
        return before + pause + [.call(take(50 - cost * (times + 1)), node: pick([0, 1, 2]))]
    }

    /// Some periods in the life of a customer, under a rule that stays as it is.
    mutating func customer() -> [ScriptStep] {
        func quotas(_ tokens: Int) -> [Model.Quota] { [Model.Quota(tokens, per: .calendar(unit))] }
        var rule = Model.Rule("shop", rate: chance(30) ? rate() : nil, quotas: quotas(20))
        rule.plans = [
            "a": Model.Plan(quotas: quotas(40)), "b": Model.Plan(rate: chance(30) ? rate() : nil, quotas: quotas(100)),
        ]
        (rule.keepWindows, rule.countsDays, rule.notifyAt) = (pick([nil, 2, 12]), chance(50), [10, 50, 80, 100])
        (rule.notifyAtCredits, rule.journal) = ([8, 0], pick([nil, .calendar(unit), .calendar(.day)]))
        rules[rule.name] = rule
        func make(_ change: Model.Change) -> Model.Call { .key(rule: "shop", key: "k", change) }
        var steps: [ScriptStep] = [.call(.put(rule))]
        for _ in 0..<8 {
            let asked = Model.Permit("shop", "k", cost: pick([3, 8, 15]))
            let changes: [Model.Change] = [
                planEnd(), planEnd(), upgrade(), .refund(5), .refund(20), .credit(10),
                pick([.erase, .reset, .grant(9)]),
            ]
            let calls: [Model.Call] = [
                pick([.acquire([asked]), .charge(asked)]), reservation(of: asked), make(pick(changes)),
            ]
            steps += calls.map { .call($0, node: pick([0, 1, 2])) } + [step(pick([.longWait, .longWait, .shortWait]))]
            if chance(10) { steps.append(step(pick([.crash, .restart]))) }
        }
        let reads: [Model.Call] = [
            pastUsage(of: "shop", key: "k"), pastUsage(of: "shop", key: "k"), .notices(rule: "shop"), make(.look),
            .journal(rule: "shop"),
        ]
        return steps + reads.map { .call($0, node: pick([0, 1, 2])) }
    }

    /// A reservation that may outlive the bills of some of its windows, and the repeat of its commit.
    mutating func lateCommit() -> [ScriptStep] {
        var rule: Model.Rule = rules[pick(["r", "s"])]!
        let other: Model.Period? = pick([nil, nil, .duration(90), .sliding(7_200), .calendar(.month)])
        rule.quotas = [pick([.duration(30), .aligned(60)]), other].compactMap(\.self).map { Model.Quota(10, per: $0) }
        guard rule.isValid else { return [] }
        rules[rule.name] = rule
        func change(_ change: Model.Change) -> ScriptStep { .call(.key(rule: rule.name, key: "late", change)) }
        func permit(_ cost: Int) -> Model.Permit { Model.Permit(rule.name, "late", cost: cost) }
        lastReservation += 1
        let commit: Model.Call = .once(id: "late", .commit(id: lastReservation, actual: pick([0, 1, 3])))
        let meanwhile: [ScriptStep] = [
            .call(.acquire([permit(1)])), change(.reset), change(.used(2, per: rule.quotas[0].period)),
            .crash([0, 1, 2]), .restart([pick([0, 1, 2])]), change(.plan(pick(["a", "b"]))),
        ]
        var steps: [ScriptStep] = [.call(.put(rule)), change(.credit(pick([1, 20]))), .call(.acquire([permit(9)]))]
        steps.removeLast(pick([0, 0, 1, 2]))
        steps.append(.call(.reserve(id: lastReservation, permit(3), life: 3_600)))
        for _ in 0..<pick([1, 2, 3]) { steps += [.wait(seconds: pick([7, 25, 50, 200])), pick(meanwhile)] }
        return steps + (0..<2).map { _ in .call(commit, node: pick([0, 1, 2])) } + [change(.look)]
    }

    /// A call whose answer must hold although its nodes crash at once. Most return tokens that the log has covered.
    mutating func lastWord() -> [ScriptStep] {
        var taken: Model.Permit = permit(pick(["r", "s"]))
        taken.cost = max(1, (rules[taken.rule]!.limits(of: taken.key, plan: taken.plan).rate?.burst ?? 0) / 2)
        let (own, look): (Model.Rate, Model.Call) = (rate(), .key(rule: taken.rule, key: taken.key, .look))
        lastReservation += 1
        var calls: [Model.Call] = pick([
            [
                .reserve(id: lastReservation, taken, life: 3_600), .commit(id: lastReservation, actual: pick([0, 1])),
                look,
            ],
            [own.burst / 2, -own.burst / 2, own.burst].map { .throttle(key: "last", own, cost: $0) },
            [.acquire([taken]), .acquire([taken, taken]), look],
        ])
        if chance(30), case .call(let other, _, _) = step(pick(Kind.allCases)) { calls[1] = other }
        let node: Int = pick([0, 1, 2])
        let crash: ScriptStep = .crashAfter(calls[1], node: node, killed: pick([[node], [0, 1, 2], [0, 1, 2]]))
        return [.call(calls[0], node: pick([0, 1, 2])), .wait(seconds: 6), crash, .wait(seconds: 20), .call(calls[2])]
    }

    /// A call, another one, and the first again, without pauses. What its node has kept of the answer may be stale.
    mutating func echo(around kind: Kind) -> [ScriptStep] {
        let (outer, inner) = (step(kind == .callersLimit ? kind : .acquire), step(kind))
        guard case .call(let call, let node, _) = outer, case .call(let other, let otherNode, 1) = inner else {
            return [outer, inner]
        }
        return [.hurriedCall(call, node: node), .hurriedCall(other, node: otherNode), outer]
    }

    /// Calls that come to wait for their turn, and then disconnect or meet a stop.
    mutating func queue() -> [ScriptStep] {
        let (name, node): (String, Int) = (pick(["r", "s"]), pick([0, 1, 2]))
        var rule: Model.Rule = rules[name]!
        (rule.delay, rule.criticalPercent, rule.isShadow) = (pick([2, 600, 3_600]), 0, false)
        guard rule.isValid else { return [] }
        rules[name] = rule
        var asked: Model.Permit = permit(name)
        asked.cost = max(1, (rule.limits(of: asked.key, plan: asked.plan).rate?.burst ?? 0) / pick([1, 2, 3]))
        var choices: [Model.Call] = [.acquire([asked])]
        for _ in 0..<pick([0, 2, 3]) {
            choices.append(.once(id: "id\(repeatable.count)", choices[0]))
            repeatable.append(("id\(repeatable.count)", choices[0]))
        }
        let caller: Int = chance(40) ? ScriptStep.client : node
        let calls: [ScriptStep] = (0..<3 + choices.count).map { _ in
            .hurriedCall(pick(choices), node: pick([caller, caller, 0, 1, 2]))
        }
        let meanwhile: [ScriptStep] =
            (chance(30) ? [.call(choices[0], node: caller, times: pick([3, 8]))] : [])
            + (chance(30) ? [step(pick([.plan, .change, .rule, .restart, .crash, .shortWait]))] : [])
            + (chance(30) ? [.hangUp(node: pick([0, 1, 2]))] : [])
        let end: ScriptStep = pick([.restart([node]), .restart([0, 1, 2]), .shutDown(last: node), .hangUp(node: node)])
        let look: ScriptStep = .call(.key(rule: name, key: asked.key, plan: asked.plan, .look))
        let ends: [ScriptStep] = caller == node ? [end] : (chance(50) ? [end] : []) + [.hangUp(node: caller)]
        return [.call(.put(rule))] + calls + meanwhile + ends + [look]
            + (chance(50) ? [.call(choices.last!), look] : [])
    }

    /// A reservation that ends while others wait behind it, perhaps after a crash.
    mutating func returnBelowQueue() -> [ScriptStep] {
        var rule: Model.Rule = rules[pick(["r", "s"])]!
        (rule.rate, rule.delay) = (Model.Rate(1, per: pick([5, 60]), burst: 10), 3_600)
        (rule.criticalPercent, rule.isShadow) = (0, false)
        if chance(70) { rule.quotas = [] }
        rule.dropWhatNeedsWindows()
        guard rule.isValid else { return [] }
        rules[rule.name] = rule
        func permit(_ cost: Int) -> Model.Permit { Model.Permit(rule.name, "queue", cost: cost) }
        lastReservation += 1
        let (id, node): (Int, Int) = (lastReservation, pick([0, 1, 2]))
        var steps: [ScriptStep] = [.call(.put(rule)), .call(.reserve(id: id, permit(pick([5, 10])), life: 3_600))]
        var calls: [ScriptStep] = (0..<5).map { _ in
            .call(.acquire([permit(pick([2, 5, 10]))]), node: pick([0, 1, 2]))
        }
        let faults: [ScriptStep] = (0..<pick([0, 1, 1, 2])).map { _ in pick([.crash([node]), .restart([node])]) }
        calls.insert(contentsOf: faults + [.wait(seconds: 20), .call(.commit(id: id, actual: pick([0, 1])))], at: 3)
        if chance(30), case .call(let call, let at, _) = calls[2] {
            calls[2] = .crashAfter(call, node: at, killed: pick([[node], [0, 1, 2]]))
        }
        if chance(50) { calls.insert(.hangUp(node: pick([0, 1, 2])), at: pick([3, 5])) }
        steps += calls
        return steps + [.call(.key(rule: rule.name, key: "queue", .look))]
    }

    /// Callers that disconnect in the middle of a queue, and new ones that may not wait until its end.
    mutating func deadTurns() -> [ScriptStep] {
        var rule: Model.Rule = rules[pick(["r", "s"])]!
        (rule.rate, rule.delay) = (Model.Rate(1, per: 60, burst: pick([3, 5, 10])), 3_600)
        (rule.criticalPercent, rule.isShadow, rule.blockFor) = (0, false, pick([nil, 3_600]))
        if chance(70) { rule.quotas = [] }
        rule.dropWhatNeedsWindows()
        guard rule.isValid else { return [] }
        let (name, burst, node): (String, Int, Int) = (rule.name, rule.rate!.burst, pick([0, 1, 2]))
        func permit(_ cost: Int) -> Model.Permit { Model.Permit(name, "queue", cost: cost) }
        var steps: [ScriptStep] = [.call(.put(rule)), .call(.acquire([permit(burst)]))]
        steps += (0..<5).map { _ in .call(.acquire([permit(pick([1, 2, 3]))]), node: pick([node, 0, 1, 2])) }
        rule.delay = pick([150, 270, 390, 3_600])
        rules[name] = rule
        steps += [pick([.hangUp(node: node), .hangUp(node: node), .restart([node])]), .call(.put(rule))]
        for _ in 0..<5 {
            lastReservation += 1
            let asked: Model.Permit = permit(pick([1, 1, 2, 3]))
            let others: [ScriptStep] = [
                .call(.charge(asked)), .call(.reserve(id: lastReservation, asked, life: 3_600)),
                .wait(seconds: pick([45, 200])), .hangUp(node: pick([0, 1, 2])),
                .call(.acquire([asked]), node: node, times: 3),
            ]
            steps.append(chance(50) ? pick(others) : .call(.acquire([asked]), node: pick([0, 1, 2])))
        }
        return steps + [.call(.key(rule: name, key: "queue", .look))]
    }

    /// Calls that make a node borrow tokens, and then one that needs about all that is left.
    mutating func rush() -> [ScriptStep] {
        let (name, times): (String, Int) = (pick(["r", "s"]), pick([7, 15, 22]))
        var rule: Model.Rule = rules[name]!
        // No answer of a shadow rule says whether borrowed tokens were missing.
        rule.isShadow = false
        // Small limits lend nothing.
        if chance(70) {
            rule.rate?.burst = 100
            for i in rule.quotas.indices where !rule.quotas[i].period.slides {
                rule.quotas[i].tokens = pick([100, 500])
            }
        }
        rules[name] = rule
        let small = Model.Permit(name, pick(["k", "busy"]), plan: permit(name).plan)
        let limits: Model.Limits = rule.limits(of: small.key, plan: small.plan)
        var large: Model.Permit = small
        large.cost = max(1, (limits.rate?.burst ?? limits.quotas.first?.tokens ?? 0) - times + pick([0, 0, 0, 2]))
        let others: [Model.Permit] = chance(60) ? [] : [permit(name == "r" ? "s" : "r")]
        let node: Int = pick([0, 1, 2])
        let start: [ScriptStep] = [.call(.put(rule)), .hurriedCall(.acquire([small]), node: node, times: times)]
        guard chance(60) else { return start + detour(from: rule, with: small, at: node) }
        return start + [perhapsInHandover(.acquire([large] + others), at: pick([node, 0, 1, 2]))]
    }

    /// Calls at all nodes under a fast rate, and then a slow one: by the rule, a stored plan or a request's plan.
    mutating func slowDown() -> [ScriptStep] {
        var rule: Model.Rule = rules[pick(["r", "s"])]!
        (rule.isShadow, rule.rate) = (false, Model.Rate(pick([100, 1_000]), per: 1))
        rule.plans["b"] = Model.Plan(rate: Model.Rate(pick([100, 500]), per: 86_400), quotas: rule.plans["b"]?.quotas)
        var slow: Model.Rule = rule
        slow.rate = rule.plans["b"]!.rate
        guard rule.isValid, slow.isValid else { return [] }
        let key: String = pick(["k", "busy"])
        let change: Model.Call = pick([
            .put(slow), .key(rule: rule.name, key: key, .plan("b")),
            .acquire([Model.Permit(rule.name, key, plan: "b")]),
        ])
        rules[rule.name] = change == .put(slow) ? slow : rule
        let calls: [ScriptStep] = (0..<3).map {
            .hurriedCall(.acquire([Model.Permit(rule.name, key)]), node: $0, times: 12)
        }
        let look: Model.Call = .key(rule: rule.name, key: key, plan: "b", .look)
        return [.call(.put(rule))] + calls + [perhapsInHandover(change, at: pick([0, 1, 2])), .call(look)]
    }

    mutating func perhapsInHandover(_ call: Model.Call, at node: Int) -> ScriptStep {
        guard chance(30) else { return .call(call, node: node) }
        return .handover(from: [(node + pick([1, 2])) % 3], milliseconds: pick([2, 10, 20, 60]), call, node: node)
    }

    /// Replaces or deletes a rule while its tokens are borrowed, and brings it back.
    private mutating func detour(from rule: Model.Rule, with permit: Model.Permit, at node: Int) -> [ScriptStep] {
        var (other, last): (Model.Rule, Model.Rule) = (rule, rule)
        if chance(50) { (other.rate, other.delay, other.criticalPercent) = (nil, nil, 0) }
        other.quotas = [Model.Quota(500, per: .calendar(pick([.day, .week, .month])))]
        if chance(50) { last.rememberIdsFor = 600 }
        rules[rule.name] = last
        let away: [ScriptStep] =
            other.isValid && chance(80)
            ? [
                .hurriedCall(.put(other), node: node),
                .hurriedCall(.acquire([permit]), node: node, times: pick([1, 22])),
            ]
            : [.hurriedCall(.delete(rule: rule.name), node: node)]
        return away + [.call(.put(last)), .call(.key(rule: rule.name, key: permit.key, plan: permit.plan, .look))]
    }

    /// Calls at all nodes that each need most of the same two rates.
    mutating func contest() -> [ScriptStep] {
        let permits: [Model.Permit] = ["r", "s"].map {
            Model.Permit($0, "k", cost: (rules[$0]!.limits(of: "k", plan: nil).rate?.burst ?? 0) / 2 + 1)
        }
        let calls: [Model.Call] = (0..<3).map { _ in
            let call: Model.Call = .acquire(chance(50) ? permits : permits.reversed())
            guard chance(40) else { return call }
            repeatable.append(("id\(repeatable.count)", call))
            return .once(id: repeatable.last!.id, call)
        }
        return permits.map { .call(.key(rule: $0.rule, key: $0.key, .reset)) } + [.race(calls, nil)]
    }

    /// Calls that may all wait for their rate, and of which their quota has room for only some.
    mutating func lastTurns() -> [ScriptStep] {
        var rule: Model.Rule = rules["r"]!
        (rule.rate, rule.delay) = (Model.Rate(1, per: pick([5, 100]), burst: 5), 3_600)
        let used: Int = pick([0, 3, 5])
        rule.quotas = [Model.Quota(used + pick([5, 6, 8]), per: .calendar(.month))]
        guard rule.isValid else { return [] }
        rules[rule.name] = rule
        let calls: [Model.Call] = (0..<3).map { _ in
            let call: Model.Call = .acquire([Model.Permit(rule.name, "k", cost: pick([1, 3, 5, 5]))])
            guard chance(30) else { return call }
            repeatable.append(("id\(repeatable.count)", call))
            return .once(id: repeatable.last!.id, call)
        }
        return [
            .call(.put(rule)), .call(.key(rule: rule.name, key: "k", .reset)),
            .call(.acquire([Model.Permit(rule.name, "k", cost: used)])), .race(calls, nil),
        ]
    }

    /// A charge beside two calls that their rate has room for, but their quota has not.
    mutating func lastOfQuota() -> [ScriptStep] {
        var rule: Model.Rule = rules["r"]!
        (rule.rate, rule.delay) = (Model.Rate(1, per: pick([5, 900]), burst: 10), nil)
        rule.quotas = [Model.Quota(6, per: .calendar(.month))]
        guard rule.isValid else { return [] }
        rules[rule.name] = rule
        let half = Model.Permit(rule.name, "k", cost: 5)
        lastReservation += 1
        var calls: [Model.Call] = [
            .acquire(chance(70) ? [half] : [half, permit("s")]),
            pick([.acquire([half]), .reserve(id: lastReservation, half, life: 3_600)]),
        ]
        calls.insert(.charge(Model.Permit(rule.name, "k", cost: pick([4, 8]))), at: pick([0, 1, 2]))
        return [.call(.put(rule)), .call(.key(rule: rule.name, key: "k", .reset)), .race(calls, nil)]
    }
}
