// What an operator does to one key.

extension Model {
    /// Makes a change whole or not at all. Most changes answer with the key's state.
    mutating func make(_ change: Change, to name: Name, plan: String?) -> Answer {
        var (changed, answer): (Model, Answer) = (self, Answer(.ok))
        let asked: [Change] = if case .all(let changes) = change { changes } else { [change] }
        let steps: [Change] = endingTrial(of: name, by: asked)
        let namesQuota: Bool = asked.contains { if case .quota = $0 { true } else { false } }
        // A window that is about to end keeps the plan that it has now.
        if steps.contains(.newWindow) { changed.followPlan(of: name) }
        for (i, step) in steps.enumerated() {
            // An own quota was agreed for the stored plan.
            if case .plan(let new) = step, let old = rules[name.rule]?.known(self[name].storedPlan), old != new,
                !namesQuota
            {
                changed[name].terms.quota = nil
            }
            guard changed.perform(step, on: name, plan: plan, &answer) else { return Answer(.invalid) }
            if step != .look, !steps[(i + 1)...].contains(.newWindow) { changed.followPlan(of: name) }
        }
        self = changed
        if change != .look { review(name) }
        if change.showsKey { answer.state = state(of: name, limits(of: name, plan: plan)!) }
        return answer
    }

    /// A key that gets another plan during a trial begins the window that the trial's end would have begun. A trial is
    /// a plan without overage that has such an end.
    private func endingTrial(of name: Name, by steps: [Change]) -> [Change] {
        guard self[name].planEnd?.newWindow == true, !steps.contains(.newWindow), let old = usualLimits(of: name),
            old.overage == nil, old.periods.contains(where: { !$0.period.slides })
        else { return steps }
        for case (let place, .plan(let new)) in steps.enumerated() {
            var after: Model = self
            after[name].storedPlan = new
            guard after.usualLimits(of: name)!.plan != old.plan else { break }
            // The window goes by the calendar and the quota that the change names.
            let rest: ArraySlice<Change> = steps[(place + 1)...].drop { step in
                switch step {
                case .startDay, .startMonth, .timeZone, .quota: true
                default: false
                }
            }
            return Array(steps[..<rest.startIndex]) + [.newWindow] + rest
        }
        return steps
    }

    /// Returns false if the key's rule lacks the plan or the period that the change needs.
    private mutating func perform(_ change: Change, on name: Name, plan: String?, _ answer: inout Answer) -> Bool {
        if change == .erase, hasHad(name.rule) {
            erase(name)
            return true
        }
        guard let rule = rules[name.rule], let limits = limits(of: name, plan: plan) else { return false }
        let periods: [Period.Counter] = limits.periods.map(\.period.counter)
        let hasWindows: Bool = periods.contains { !$0.slides }
        switch change {
        case .look: break
        case .block(let seconds): self[name].blockedUntil = seconds.map { now + $0 } ?? 0
        case .plan(let new) where rule.known(new) == new: store(plan: new, for: name)
        case .until(nil, _, _): self[name].planEnd = nil
        case .until(_, _, newWindow: true?) where !hasWindows: return false
        case .until(.after(let seconds), let then, let newWindow) where rule.known(then) == then:
            self[name].planEnd = PlanEnd(until: now + seconds, then: then, newWindow: newWindow ?? hasWindows)
        case .until(.windowEnd, let then, let newWindow) where rule.known(then) == then:
            guard let quota = limits.quotas.first(where: { $0.period == limits.longest }) else { return false }
            let end: Double = window(of: name, quota.period, tokens: quota.tokens).end
            self[name].planEnd = PlanEnd(until: end, then: then, newWindow: newWindow ?? false)
        case .grant(let tokens) where !limits.fixedQuotas.isEmpty:
            for quota in limits.fixedQuotas {
                var window: Window = window(of: name, quota.period, tokens: quota.tokens)
                window.granted += tokens
                window.follow(limits.plan, tokens: quota.tokens, at: now)
                self[name].windows[quota.period.counter] = window
            }
        case .credit(let tokens) where hasWindows && tokens < 0:
            if self[name].hasHadCredits { self[name].owed += max(0, -tokens - self[name].credits) }
            self[name].credits = max(0, self[name].credits + tokens)
        case .credit(let tokens) where hasWindows: setCredits(of: name, to: self[name].credits + tokens)
        case .setCredits(let tokens) where hasWindows: setCredits(of: name, to: tokens)
        case .cap(let tokens) where tokens == nil || hasWindows && tokens! >= 0: self[name].terms.cap = tokens
        case .startDay(let day)
        where day == nil || periods.contains(.calendar(.month)) || self[name].terms.startMonth != nil:
            self[name].terms.startDay = day
        case .startMonth(let month)
        where month.map({ (1...12).contains($0) && periods.contains(.calendar(.year)) }) ?? true:
            self[name].terms.startMonth = month
        case .timeZone(let zone) where zone == nil || Unit.allCases.contains { periods.contains(.calendar($0)) }:
            self[name].terms.zone = zone
        case .quota(let quota) where quota == nil || periods.contains(quota!.period): self[name].terms.quota = quota
        case .used(let used, _, let payers?) where payers.credits + payers.overage > used: return false
        case .used(let used, let per, let payers):
            let only: Period? = limits.fixedQuotas.count == 1 ? limits.longest : nil
            guard let (period, tokens) = limits.periods.first(where: { $0.period.counter == per ?? only?.counter })
            else { return false }
            var window: Window = window(of: name, period, tokens: tokens, under: limits)
            let holds: [Bill.Hold] = holds(of: name, in: period.counter, opened: window.opened)
            unbillReservations(of: name, in: window, period)
            window.set(used: used, holds: holds, at: now)
            if let payers {
                window.bill.set(payers, at: now)
                if window.bill.rows.last!.fromCredits > 0 { self[name].hasHadCredits = true }
            }
            self[name].windows[period.counter] = window
            arm(name, replaced: [period.counter])
        case .newWindow where hasWindows: beginWindows(of: name, limits)
        case .refund(let tokens) where hasWindows: answer.settled = Settled(returned: refund(tokens, to: name, limits))
        case .replay(let tokens, let paid) where rule.journalPeriod != nil: replay(tokens, paid: paid, to: name)
        case .reset: reset(name, rule, limits)
        default: return false
        }
        return true
    }

    /// Counts a lost call in all windows. No limit refuses it, the rate stays as it is, and no balance falls below 0.
    private mutating func replay(_ tokens: Int, paid asked: Int, to name: Name) {
        let (limits, paid): (Limits, Int) = (usualLimits(of: name)!, min(asked, self[name].credits))
        let payer: Period.Counter? = limits.longest?.counter ?? rules[name.rule]!.journalPeriod
        self[name].credits -= paid
        for (period, quota) in limits.periods where !period.slides {
            var window: Window = window(of: name, period, tokens: quota, under: limits)
            window.bill.replay(tokens, paid: period.counter == payer ? paid : 0)
            self[name].windows[period.counter] = window
        }
    }

    /// A new plan replaces a planned end.
    mutating func store(plan: String?, for name: Name) {
        let ofAddress: String? = rules[name.rule]?.plan(ofAddress: name.key)
        (self[name].storedPlan, self[name].planEnd) = (plan, nil)
        putRateInForce(of: name, plan: ofAddress)
        self[name].bucket.plan = plan ?? ofAddress
    }

    /// Stores the next plan. The key's own quota ends, unless that is the plan which it has.
    mutating func endPlan(of name: Name, as end: PlanEnd) {
        if end.then == nil || end.then != self[name].storedPlan { self[name].terms.quota = nil }
        store(plan: end.then, for: name)
        if end.newWindow == true, let limits = usualLimits(of: name) { beginWindows(of: name, limits) }
        followPlan(of: name)
    }

    /// Ends the open windows now, and begins whole ones. Reservations stay with the windows that have counted them.
    private mutating func beginWindows(of name: Name, _ limits: Limits) {
        for (period, tokens) in limits.periods where !period.slides {
            let old: Window = window(of: name, period, tokens: tokens)
            // Only a call opens the window of a period that the key's plan lacks.
            if tokens != nil || self[name].windows[period.counter] == old { end(old, of: name, period) }
        }
    }

    private mutating func end(_ old: Window, of name: Name, _ period: Period) {
        updateCounted(of: name) { [now] _, counted in
            if counted.isIn(old, period) { counted.finalAt[period.counter]? -= old.end - now }
        }
        (self[name].windows[period.counter], self[name].told[period.counter]) = (old.cut(period, at: now), nil)
    }

    /// Takes spent tokens off the open windows, those of the latest plans first. Returns the most that any window gave.
    private mutating func refund(_ cost: Int, to name: Name, _ limits: Limits) -> Int {
        var most: (tokens: Int, credits: Int) = (0, 0)
        for (period, tokens) in limits.periods where !period.slides {
            let window: Window = window(of: name, period, tokens: tokens, under: limits)
            let open: [Reservation] = held(of: name, in: window, period).values.filter { !$0.isSpent }
            let back: Int = min(cost, window.used - open.map(\.permit.cost).reduce(0, +))
            guard back > 0 else { continue }
            self[name].windows[period.counter] = window
            let credits: Int = giveBack(
                back, paid: max(0, cost - most.credits), of: nil, to: name, period.counter, opened: window.opened)!
            most = (max(most.tokens, back), most.credits + credits)
        }
        self[name].regain(credits: most.credits)
        return most.tokens
    }

    /// Lets a key start again. What its windows have used stays on the bill.
    private mutating func reset(_ name: Name, _ rule: Rule, _ limits: Limits) {
        self[name].blockedUntil = 0
        if rule.hasRates { self[name].bucket.reset() }
        // Envoy's requests may bring a month of their own, so a reset reaches that under any rule.
        if !limits.periods.contains(where: { $0.period.counter == .calendar(.month) }),
            let month = self[name].windows[.calendar(.month)], now < month.end
        {
            self[name].windows[.calendar(.month)] = month.afterReset(at: now)
        }
        for (period, tokens) in limits.periods {
            var window: Window = window(of: name, period, tokens: tokens)
            if window.used > 0, !period.slides {
                end(window, of: name, period)
                window = self[name].windows[period.counter]!
            }
            unbillReservations(of: name, in: window, period)
            self[name].windows[period.counter] = window.afterReset(at: now)
        }
        arm(name, replaced: limits.periods.map(\.period.counter))
    }

    /// Only the ids of the key's calls stay. Its reservations can still be ended, and bring nothing back.
    private mutating func erase(_ name: Name) {
        self[name] = Key(ids: self[name].ids, bucket: self[name].bucket)
        self[name].bucket.reset()
        store(plan: nil, for: name)
        updateCounted(of: name) { id, counted in
            (counted.windows, counted.credits, counted.isErased) = ([:], 0, id > 0)
            if id != 0 { counted.finalAt = [:] }
        }
    }

    /// The reservations and turns that a window has counted.
    func held(of name: Name, in window: Window, _ period: Period) -> [Int: Reservation] {
        reservations.filter { $1.permit.name == name && $1.isIn(window, period) }
    }

    /// Once a window's usage is replaced, no bill has the reservations and calls that it had counted.
    private mutating func unbillReservations(of name: Name, in window: Window, _ period: Period) {
        updateCounted(of: name) { id, counted in
            guard id >= 0, counted.isIn(window, period) else { return }
            counted.windows[period.counter] = nil
            if id != 0 { counted.finalAt[period.counter] = nil }
        }
    }

    /// Changes a key's reservations and turns, and the calls that an undo may take back. Those have the number 0.
    private mutating func updateCounted(of name: Name, _ change: (Int, inout Reservation) -> Void) {
        for (id, held) in reservations where held.permit.name == name { change(id, &reservations[id]!) }
        for (id, held) in expired where held.permit.name == name { change(id, &expired[id]!) }
        for (id, first) in self[name].ids {
            for i in first.counted.indices { change(0, &self[name].ids[id]!.counted[i]) }
        }
    }
}

extension Model.Reservation {
    fileprivate func isIn(_ window: Model.Window, _ period: Model.Period) -> Bool {
        period.slides || windows[period.counter] == window.opened
    }
}
