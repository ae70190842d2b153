// What calls at the same time, and calls without an answer, may have done.

extension Judge {
    /// What a call without an answer has counted. Its node may put that back after the calls beside it were decided.
    struct LateReturn: Hashable {
        var name: Model.Name
        var counter: Model.Period.Counter
        var opened: Double
        var plan: String?
        var time: Double
        var tokens: Int
        var credits: Int
    }

    /// The judges for one more call of a race; none if its answer is wrong here. A call has one place in the order.
    /// `number` names it until its withdrawal.
    func after(_ call: Histories.Concurrent, as number: Int, at time: Double) -> [Judge] {
        var judges: [Judge] = [self]
        if let answer = call.answer {
            guard judges[0].check(call.call, [answer], isAlone: false, at: time) == nil else { return [] }
        } else {
            judges = afterUnanswered(call, as: number)
        }
        for i in judges.indices where call.metFault { judges[i].doubts.homes.interruptMoves() }
        return judges
    }

    /// The judges for what a call without an answer may have done: nothing, only a move, or all, and perhaps its end.
    private func afterUnanswered(_ raced: Histories.Concurrent, as number: Int) -> [Judge] {
        let call: Model.Call = raced.call
        var moved: Judge = self
        moved.moveRules(for: call)
        return [self, moved]
            + moved.doubts.readings(for: call, in: moved.model).flatMap { reading in
                var done: Judge = moved
                let applied: (model: Model, answer: Model.Answer) = reading.apply(call, to: moved.model)
                done.model = applied.model
                done.doubts.follow(call, from: moved.model, to: done.model)
                if case .undo = call { return [done] }
                guard call == call.plain else {
                    guard raced.mayBeWithdrawn, applied.answer.status == .ok else { return [done] }
                    var failed: Judge = done
                    failed.model.fail(call, as: number)
                    return raced.silence == .unavailable ? [failed] : [failed, done]
                }
                var judges: [Judge] = done.afterLateCount(since: moved.model)
                if case .reserve(let id, _, _, _) = call { judges[0].lateCancels.insert(id) }
                // A node gives up the turn of a call that it does not answer. The call's plan has set the rate by then.
                if case .acquire(let permits, _) = call, raced.silence != .death, let dueIn = applied.answer.dueIn,
                    dueIn > 0
                {
                    done.gaveUpTurn(of: permits[0], asked: done.model.now, dueIn: dueIn, at: done.model.now)
                    judges.append(done)
                }
                return judges
            }
    }

    /// Lets a node withdraw a call that it has answered with 503.
    mutating func withdraw(_ number: Int, of call: Model.Call) {
        let before: Model = model
        model.withdraw(number, of: call)
        doubts.follow(call, from: before, to: model)
    }

    /// The judges for a call that was counted after its node had given up. That node returns its tokens.
    private func afterLateCount(since earlier: Model) -> [Judge] {
        var kept: Judge = self
        for (name, key) in model.keys {
            kept.doubts.add(fewer: max(0, key.bucket.used - earlier[name].bucket.used), to: name)
        }
        var returned: Judge = kept
        for (name, key) in model.keys {
            returned.model[name].credits = earlier[name].credits
            // They leave their window open.
            for (counter, window) in key.windows {
                let old: Model.Window? = earlier[name].windows[counter]
                var empty: Model.Window = window
                empty.bill = Model.Bill()
                let before: Model.Window? = counter.slides || old?.opened == window.opened ? old : empty
                returned.model[name].windows[counter] = before
                // A sliding quota may have lost older tokens meanwhile.
                let new: Int? = window.taken.map { ($0[model.now] ?? 0) - (old?.taken?[model.now] ?? 0) }
                guard case let tokens = new ?? window.used - (before?.used ?? 0), tokens > 0 else { continue }
                kept.lateReturns.insert(
                    LateReturn(
                        name: name, counter: counter, opened: window.opened, plan: window.bill.rows.last!.plan,
                        time: model.now, tokens: tokens, credits: window.fromCredits - (before?.fromCredits ?? 0)))
            }
        }
        return [kept, returned]
    }

    /// The judges for the end of a race: the tokens of its unanswered calls have stayed, or have come back since.
    func afterLateReturns() -> [Judge] {
        var kept: Judge = self
        (kept.lateReturns, kept.lateCancels) = ([], [])
        // One lasting attempt keeps a call as well as many do, and judges that differ only there should merge.
        for (name, key) in model.keys {
            for id in key.ids.keys { kept.model[name].ids[id]!.attempts = Model.Attempts() }
        }
        var returned: Judge = kept
        for late in lateReturns {
            let holds: [Model.Bill.Hold] = model.holds(of: late.name, in: late.counter, opened: late.opened)
            let credits: Int? = returned.model[late.name].windows[late.counter]?.giveBack(
                late.tokens, of: (late.plan, late.time), paid: late.credits, holds: holds, toWindowOpened: late.opened)
            returned.model[late.name].regain(credits: credits ?? late.credits)
        }
        var cancelled: Judge = kept
        for id in lateCancels.sorted() { _ = cancelled.model.apply(.commit(id: id, actual: 0), at: model.now) }
        return [kept] + (lateReturns.isEmpty ? [] : [returned]) + (lateCancels.isEmpty ? [] : [cancelled])
    }

    /// Takes in another judge if that differs only in its doubts. Returns whether it did.
    mutating func merge(_ other: Judge) -> Bool {
        guard model.reservations == other.model.reservations, model.pastReservations == other.model.pastReservations,
            model.expired == other.model.expired, lateReturns == other.lateReturns, lateCancels == other.lateCancels,
            doubts.homes.hasSameRules(as: other.doubts.homes),
            Set(model.keys.keys).union(other.model.keys.keys).allSatisfy({ model[$0] == other.model[$0] })
        else { return false }
        doubts.merge(other.doubts)
        return true
    }
}
