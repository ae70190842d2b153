/// One guess at what the cluster has for some keys. A judge knows neither the exact time of a call, nor what a crash
/// has cost at the owners. So it puts a call to the model under several readings.
struct Reading {
    /// How many more tokens of its rate each key has used than the model says. It may be fewer.
    var extraUsage: [Model.Name: Double] = [:]
    /// The dead turns of each key that go to nobody, because a new owner or leader cannot offer them.
    var lostTurns: [Model.Name: [Int]] = [:]

    /// The model's answer under this reading, and the model after the call, without the reading.
    func apply(_ call: Model.Call, to original: Model) -> (model: Model, answer: Model.Answer) {
        var exact: Model = original
        var plain: Model.Answer = exact.apply(call, at: exact.now)
        guard case .key(let rule, let key, let plan, _) = call.plain else {
            return apply(call, to: original, exact: exact)
        }
        // No change of a key depends on its usage. Its answer is a look that follows it.
        let look: Model.Call = .key(rule: rule, key: key, plan: plan, .look)
        if plain.state != nil { plain.state = apply(look, to: exact, exact: exact).answer.state }
        return (exact, plain)
    }

    private func apply(_ call: Model.Call, to original: Model, exact: Model) -> (model: Model, answer: Model.Answer) {
        var (model, extra): (Model, [Model.Name: Double]) = (original, [:])
        for (name, tokens) in extraUsage {
            extra[name] = max(tokens, -model[name].bucket.used)
            model[name].bucket.shift(by: extra[name]!)
        }
        for (name, ids) in lostTurns { model[name].bucket.mark(ids, asDead: false) }
        let answer: Model.Answer = model.apply(call, at: model.now)
        for (name, tokens) in extra {
            model[name].bucket.shift(by: -tokens)
            // Otherwise rounding would tell equal histories apart.
            if abs(model[name].bucket.used - exact[name].bucket.used) < 1e-9 {
                model[name].bucket.used = exact[name].bucket.used
            }
        }
        for (name, ids) in lostTurns { model[name].bucket.mark(ids, asDead: true) }
        return (model, answer)
    }
}

extension Model.Bucket {
    /// Puts so many tokens ahead of all others.
    fileprivate mutating func shift(by tokens: Double) {
        (used, ends) = (max(0, used + tokens), ends.mapValues { max(0, $0 + tokens) })
        shifted += tokens
    }

    fileprivate mutating func mark(_ ids: [Int], asDead: Bool) {
        for i in turns.indices where ids.contains(where: { $0 == turns[i].id }) { turns[i].isDead = asDead }
    }
}

extension Model {
    /// Moves the turn of the last call to the time that its caller was told.
    mutating func moveLastTurn(of permit: Permit, toDueIn told: Double) {
        reservations[lastTurn]?.dueAt = now + told
        if told > 0 { reservations[lastTurn]?.isSpent = false }
        var bucket: Bucket = self[permit.name].bucket
        if let at = bucket.turns.firstIndex(where: { $0.id == lastTurn }) {
            bucket.turns[at].dueIn = told
        } else if bucket.ends[lastTurn] != nil {
            bucket.addTurn(lastTurn, of: permit.cost, dueIn: told)
        }
        bucket.drain(for: 0)
        self[permit.name].bucket = bucket
    }
}
