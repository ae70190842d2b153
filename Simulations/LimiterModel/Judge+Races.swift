// What calls at the same time, and calls without an answer, may have done.

extension Judge {
    /// What a call without an answer has counted. Its node may put that back after the calls beside it were decided.
    struct LateReturn: Hashable {
        var name: Model.Name
        var counter: Model.Period.Counter
        var opened: Double
        var tokens: Int
        var credits: Int
    }

    /// What a charge has said of its key's debt.
    struct Debt: Equatable {
        var look: Model.Permit
        var seconds: Double
    }

    /// The judges for one more call of a race; none if its answer is wrong here.
    func after(_ call: Histories.Concurrent, behind earlier: [Model.Call], at time: Double) -> [Judge] {
        [self, pendingCounts.isEmpty ? nil : afterPendingCounts()].compactMap(\.self).flatMap {
            $0.next(call, behind: earlier.flatMap(names), at: time)
        }.map { $0.withoutExplainedDebts(at: time) }
    }

    /// Earlier calls of the race were for the `raced` keys.
    private func next(_ call: Histories.Concurrent, behind raced: [Model.Name], at time: Double) -> [Judge] {
        guard let answer = call.answer else {
            // It may have reached only some of its keys' owners.
            return afterUnanswered(call.call).flatMap { [$0, $0.afterLostRace(call.call)] }
                + call.call.permits.map { afterLostRace(call.call, taking: $0.name) }
        }
        var judge: Judge = self
        // A refusal looks for its id before it is counted, so another call may get that id in between.
        let unnamed: [Judge] =
            answer.status != .ok && hasNewRival(call.call)
            ? next(
                Histories.Concurrent(call.call.plain, answer: answer, metFault: call.metFault), behind: raced, at: time)
            : []
        guard judge.check(call.call, [answer], isAlone: false, at: time) == nil else {
            return unnamed + beforeDebtIsRead(of: call, behind: raced, at: time)
                + afterLateLook(of: call, behind: raced, at: time)
        }
        // A fault may keep a refusal's count or block from the log.
        let unlogged: [Judge] = call.metFault && answer.status != .ok ? afterUnanswered(call.call) : []
        guard answer.status == .refused else {
            // A shadow rule does not say whether it has lost a race. Nor does a call that now can never pass.
            let mayHaveLost: Bool =
                hasNewRival(call.call) || call.call.permits.contains { model.rules[$0.rule]?.isShadow == true }
                || call.wasPossible
            return [judge] + unnamed + (mayHaveLost ? [judge.afterLostRace(call.call)] : [])
                + judge.beforeCount(of: call.call, answer, since: self) + unlogged
        }
        // A refusal does not wait until the log has its block. So others may pass or put plans in force after it.
        var (early, pending): (Judge, Judge) = (judge, judge)
        // Or it has asked its rate before those that are ahead of it, and has only looked again since.
        for name in names(of: call.call) where raced.contains(name) { early.model[name].bucket = model[name].bucket }
        for name in names(of: call.call) where answer.blocked.contains(true) {
            early.model[name].bucket = model[name].bucket
            guard judge.model[name].blockedUntil > model[name].blockedUntil else { continue }
            pending.pendingBlocks[name] = judge.model[name].blockedUntil
            pending.model[name].blockedUntil = model[name].blockedUntil
        }
        return [judge, early, pending, judge.afterLostRace(call.call)] + unlogged
    }

    /// The judge for a call that has passed its rates, but has not reached its quotas. That matters for a charge, and
    /// for who pays with credits.
    private func beforeCount(of call: Model.Call, _ answer: Model.Answer, since earlier: Judge) -> [Judge] {
        guard answer.status == .ok, names(of: call).contains(where: { model[$0].windows != earlier.model[$0].windows })
        else { return [] }
        var judge: Judge = self
        if case .charge(let permit) = call.plain {
            let old: Model.Key = earlier.model[permit.name]
            (judge.model[permit.name].windows, judge.model[permit.name].credits) = (old.windows, old.credits)
        } else {
            guard answer.dueIn ?? 0 == 0, call.permits.contains(where: { earlier.model[$0.name].credits > 0 }) else {
                return []
            }
            judge.model = earlier.model
            for name in names(of: call) { judge.model[name].bucket = model[name].bucket }
        }
        judge.pendingCounts.append(call)
        return [judge]
    }

    /// The judges for a refusal that has read its wait after another call had put its own rate in force.
    private func afterLateLook(of call: Histories.Concurrent, behind raced: [Model.Name], at time: Double) -> [Judge] {
        guard !keepsRates, call.answer?.status == .refused, names(of: call.call).contains(where: raced.contains)
        else { return [] }
        var judge: Judge = self
        judge.keepsRates = true
        return judge.next(call, behind: raced, at: time).map { judge in
            var judge: Judge = judge
            judge.keepsRates = false
            return judge
        }
    }

    /// The judges for a charge that names a shorter debt than it has here. It must have read that after a later call.
    private func beforeDebtIsRead(of call: Histories.Concurrent, behind raced: [Model.Name], at time: Double) -> [Judge]
    {
        var trial: Model = model
        guard case .charge(var look) = call.call.plain, var answer = call.answer, let debt = answer.dueIn,
            trial.apply(call.call, at: time).dueIn ?? 0 > debt
        else { return [] }
        var judge: Judge = self
        (look.cost, answer.dueIn) = (0, nil)
        judge.unexplainedDebts.append(Debt(look: look, seconds: debt))
        let counted = Histories.Concurrent(call.call, answer: answer, metFault: call.metFault)
        return judge.next(counted, behind: raced, at: time)
    }

    private func withoutExplainedDebts(at time: Double) -> Judge {
        var judge: Judge = self
        judge.unexplainedDebts.removeAll { debt in
            var (trial, answer): (Judge, Model.Answer) = (self, Model.Answer(.ok))
            answer.dueIn = debt.seconds
            return trial.check(.charge(debt.look), [answer], isAlone: false, at: time) == nil
        }
        return judge
    }

    /// Nil if a call that has passed no longer would, because of its quotas or its id.
    private func afterPendingCounts() -> Judge? {
        var judge: Judge = self
        judge.pendingCounts = []
        for call in pendingCounts {
            if case .charge(let permit) = call.plain {
                judge.model.count(permit.cost, for: permit.name, model.limits(of: permit.name, plan: permit.plan)!)
                continue
            }
            var trial: Model = judge.model
            for name in names(of: call) { trial[name].bucket.reset() }
            let answer: Model.Answer = trial.apply(call, at: model.now)
            guard answer.status == .ok, !answer.isReplayed else { return nil }
            for name in names(of: call) { trial[name].bucket = judge.model[name].bucket }
            judge.model = trial
        }
        return judge
    }

    /// Whether a different call of this race has passed with the call's id.
    private func hasNewRival(_ call: Model.Call) -> Bool {
        guard case .once(let id, _) = call else { return false }
        var trial: Model = model
        return names(of: call).contains { model[$0].ids[id]?.since == model.now }
            && trial.apply(call, at: model.now).status == .neverPasses
    }

    /// Notes that a fault has met a call, whose tokens its rates may have lost.
    mutating func mayLoseTokens(of call: Model.Call) {
        let permits: [Model.Permit] =
            switch call.plain {
            case .acquire(let permits, _): permits
            case .reserve(_, let permit, _), .charge(let permit): [permit]
            case .commit(let id, _): model.reservations[id].map { [$0.permit] } ?? []
            case .throttle(let key, _, let cost): [Model.Permit("", key, cost: abs(cost))]
            case .put, .delete, .key, .count, .usage, .once: []
            }
        for permit in permits { doubts[permit.name, default: Doubt()].more += Double(permit.cost) }
    }

    /// The judges for all that a call without an answer may have done: nothing, some of its steps, or all.
    private func afterUnanswered(_ call: Model.Call) -> [Judge] {
        readings(of: names(of: call), through: model).flatMap { reading in
            var done: Judge = self
            done.model = reading
            _ = done.model.apply(call, at: model.now)
            done.addDoubts(after: call, before: model)
            var (uncounted, returned) = (done, done)
            for (name, key) in done.model.keys {
                (uncounted.model[name].windows, uncounted.model[name].blockedUntil) = (
                    model[name].windows, model[name].blockedUntil
                )
                (uncounted.model[name].credits, uncounted.model[name].ids) = (model[name].credits, model[name].ids)
                // With an id they stay for its repeat.
                guard call == call.plain else { continue }
                (returned.model[name].credits, returned.model[name].ids) = (model[name].credits, model[name].ids)
                // Tokens that were counted too late go back, and leave their window open.
                for (counter, window) in key.windows {
                    let old: Model.Window? = model[name].windows[counter]
                    var empty: Model.Window = window
                    (empty.used, empty.fromCredits) = (0, 0)
                    let before: Model.Window? = counter.slides || old?.opened == window.opened ? old : empty
                    returned.model[name].windows[counter] = before
                    // A sliding quota may have lost older tokens meanwhile.
                    let new: Int? = window.taken.map { ($0[model.now] ?? 0) - (old?.taken?[model.now] ?? 0) }
                    guard case let tokens = new ?? window.used - (before?.used ?? 0), tokens > 0 else { continue }
                    done.lateReturns.insert(
                        LateReturn(
                            name: name, counter: counter, opened: window.opened, tokens: tokens,
                            credits: window.fromCredits - (before?.fromCredits ?? 0)))
                }
            }
            // A shadow rule counts last.
            var enforced: Judge = done
            for name in names(of: call) where model.rules[name.rule]?.isShadow == true && call == call.plain {
                enforced.model[name] = uncounted.model[name]
                enforced.lateReturns = enforced.lateReturns.filter { $0.name != name }
            }
            return [self]
                + [done, uncounted, returned, enforced].map { judge in
                    var judge: Judge = judge
                    for name in names(of: call) {
                        judge.doubts[name, default: Doubt()].fewer += max(
                            0, done.model[name].bucket.used - model[name].bucket.used)
                    }
                    return judge
                }
        }
    }

    /// The judges for the end of a race: the tokens of its unanswered calls have stayed, or have come back since.
    func afterLateReturns() -> [Judge] {
        guard var kept = afterPendingCounts() else { return [] }
        (kept.lateReturns, kept.pendingBlocks) = ([], [:])
        for (name, end) in pendingBlocks { kept.model[name].blockedUntil = end }
        var returned: Judge = kept
        for late in lateReturns {
            returned.model[late.name].windows[late.counter]?
                .giveBack(late.tokens, credits: late.credits, toWindowOpened: late.opened)
            returned.model[late.name].credits += late.credits
        }
        return lateReturns.isEmpty ? [kept] : [kept, returned]
    }

    /// The judge for a call that has taken its rates or that of one key, and lost a race for a quota or its id. Its
    /// plans are in force there.
    private func afterLostRace(_ call: Model.Call, taking name: Model.Name? = nil) -> Judge {
        var judge: Judge = self
        for permit in call.permits where name == nil || permit.name == name {
            guard let limits = model.limits(of: permit.name, plan: permit.plan),
                !limits.quotas.isEmpty || call.permits.count > 1
            else { continue }
            judge.model[permit.name].bucket.follow(limits)
        }
        judge.addDoubts(after: call, before: model)
        return judge
    }

    /// Takes in another judge if that differs only in its doubts. Returns whether it did.
    mutating func merge(_ other: Judge) -> Bool {
        guard model.reservations == other.model.reservations,
            lateReturns == other.lateReturns, pendingBlocks == other.pendingBlocks,
            pendingCounts == other.pendingCounts, unexplainedDebts == other.unexplainedDebts,
            Set(model.keys.keys).union(other.model.keys.keys).allSatisfy({ model[$0] == other.model[$0] })
        else { return false }
        doubts.merge(other.doubts) {
            Doubt(
                fewer: max($0.fewer, $1.fewer), more: max($0.more, $1.more), crashed: min($0.crashed, $1.crashed),
                seconds: max($0.seconds, $1.seconds),
                unlogged: max($0.unlogged, $1.unlogged), hadTurns: $0.hadTurns || $1.hadTurns)
        }
        return true
    }
}

extension Model.Call {
    /// What it takes of rates and quotas at once.
    fileprivate var permits: [Model.Permit] {
        switch plain {
        case .acquire(let permits, _): permits
        case .reserve(_, let permit, _): [permit]
        default: []
        }
    }
}
