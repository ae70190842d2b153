// The calls that take tokens or give them back.

extension Model {
    /// How long one permit must wait for each of its key's limits: 0 if it fits, and infinitely long if it never will.
    private struct Waits {
        var permit: Permit
        var rule: Rule
        var limits: Limits
        /// How long it may wait for its turn.
        var delay: Double
        /// Its cost, with what its key's earlier permits count in quotas.
        var quotaCost: Int
        var block: Double = 0
        var quota: Double = 0
        var rate: Double = 0
        /// The wait for its rate, if that is within the delay.
        var turn: Double = 0
        var deadTurn: Int?
        /// Whether its quotas would refuse it even if all calls that wait gave up.
        var isOverQuota: Bool = false
        /// Whether an earlier permit for its key has another rate. Then its call only looks, unless it passes.
        var changesRate: Bool = false

        var longest: Double { max(block, quota, rate) }
        /// A request that its account refuses does not reach its rate.
        var reachesRate: Bool { block == 0 && quota == 0 && rate < .infinity }
    }

    /// Takes the tokens of all permits, or none.
    mutating func take(_ permits: [Permit], isCritical: Bool, reserving: (id: Int, life: Double)?) -> Answer {
        var all: [Waits] = []
        for var permit in permits {
            guard let rule = rules[permit.rule], var limits = limits(of: permit.name, plan: permit.plan) else {
                return Answer(.invalid)
            }
            guard !rule.rejects(permit, isCritical: isCritical) else { return Answer(.neverPasses) }
            let delay: Double = permits.count == 1 && reserving == nil ? rule.delay ?? 0 : 0
            // Permits of one key add up, each under its own plan.
            if let at = all.lastIndex(where: { $0.permit.name == permit.name }), all[at].limits.rate == limits.rate,
                all[at].limits.quotas == limits.quotas
            {
                // Its plan does not come into force behind a permit that the rate refuses.
                if all[at].rate > 0 { limits.plan = all[at].limits.plan }
                permit.cost += all.remove(at: at).permit.cost
            }
            let earlier: [Waits] = all.filter { $0.permit.name == permit.name }
            all.append(waits(of: permit, after: earlier, rule, limits, isCritical: isCritical, delay: delay))
        }
        all.removeAll { $0.permit.cost == 0 }
        let reachesRates: Bool = all.allSatisfy { ($0.reachesRate || $0.rule.isShadow) && !$0.changesRate }
        if !reachesRates || onlyLooks { for i in all.indices { all[i].rate = waitAtRateInForce(of: all[i]) } }
        let enforced: [Waits] = all.filter { !$0.rule.isShadow }
        var answer = Answer(.ok, retryAfter: enforced.map(\.longest).max() ?? 0)
        if answer.retryAfter > 0 { answer.status = answer.retryAfter < .infinity ? .refused : .neverPasses }
        // A key counts a refusal once, at the last permit that is over such a quota.
        let counting: [Int] = all.indices.filter { i in
            let waits: Waits = all[i]
            return waits.isOverQuota && waits.block == 0 && reserving == nil
                && countsRefusal(of: waits.permit.name, waits.limits)
                && (answer.status != .neverPasses && waits.rate < .infinity || waits.quota == .infinity)
        }
        for (i, waits) in all.enumerated() {
            let name: Name = waits.permit.name
            let reachesRate: Bool = waits.reachesRate && reachesRates
            let isOverRate: Bool = waits.rate > 0 && (waits.quota == 0 || waits.isOverQuota)
            if reachesRate { self[name].bucket.follow(waits.limits) }
            var windows: [Period.Counter: Double] = [:]
            let credits: Int = self[name].credits
            let found: Window? = waits.limits.longestQuota.map { window(of: name, $0.period, tokens: $0.tokens) }
            // Until its turn has come, a request that may wait can be undone like a reservation.
            let mayWait: Bool = waits.delay > 0 && !waits.rule.isShadow && answer.status == .ok
            if mayWait { lastTurn -= 1 }
            let turn: (id: Int, life: Double)? = mayWait ? (lastTurn, waits.delay + 60) : nil
            let held: (id: Int, life: Double)? = reserving ?? turn
            let dueIn: Double = turn == nil ? waits.turn : toldTurn ?? waits.turn
            if answer.status == .ok, waits.longest == 0 {
                windows = spend(waits, reserving: held?.id, dueIn: dueIn)
            } else if counting.last(where: { all[$0].permit.name == name }) == i {
                count(waits.quotaCost, for: name, waits.limits)
            }
            if answer.status == .ok, let (id, life) = held {
                let finalAt: [Period.Counter: Double] = self[name].windows.reduce(into: [:]) { all, counted in
                    guard windows[counted.key] != nil, !counted.key.slides else { return }
                    let longest: Double = reserving == nil ? 3_660 : .infinity
                    all[counted.key] = counted.value.end + min(longest, counted.key.length / 2)
                }
                reservations[id] = Reservation(
                    permit: waits.permit, takenAt: now, deadline: now + life, windows: windows,
                    credits: credits - self[name].credits, paidIn: waits.limits.longest?.counter, found: found,
                    plan: waits.limits.plan, dueAt: now + dueIn, finalAt: finalAt)
            }
            // Only a caller that is over its own limit is blocked, and further requests do not extend the block.
            let isOver: Bool = waits.isOverQuota || isOverRate && !sparedKeys.contains(name)
            if answer.status == .refused, isOver, waits.block == 0, !waits.rule.isShadow, let time = waits.rule.blockFor
            {
                (self[name].blockedUntil, answer.retryAfter) = (now + time, max(answer.retryAfter, time))
            }
        }
        if answer.status == .ok {
            answer.dueIn = enforced.first?.turn ?? 0
            answer.remaining = permits.map { remaining(for: $0, after: all, isCritical: isCritical) }
        }
        if answer.status == .refused { answer.blocked = permits.map { self[$0.name].blockedUntil > now } }
        return answer
    }

    /// The tokens that the nearest limit of a permit's plan has left. Nil if none can refuse.
    private func remaining(for permit: Permit, after all: [Waits], isCritical: Bool) -> Int? {
        let (name, rule, limits) = (permit.name, rules[permit.rule]!, limits(of: permit.name, plan: permit.plan)!)
        guard !rule.isShadow else { return nil }
        guard self[name].blockedUntil <= now else { return 0 }
        let inForce: Rate? = all.last { $0.permit.name == name && $0.limits.rate != nil }?.limits.rate
        let ofRate: Int? = limits.rate.map {
            max(0, rule.burst(of: $0, isCritical: isCritical) - Int(usage(of: name, inForce ?? $0).rounded(.up)))
        }
        let ofQuotas: [Int?] = limits.quotas.map { quota in
            window(of: name, quota.period, tokens: quota.tokens).room(quota.tokens)
                + (quota.period == limits.longest ? self[name].credits : 0)
        }
        return (ofQuotas + [ofRate]).compactMap(\.self).min()
    }

    /// Returns the windows that have counted the permit.
    @discardableResult
    private mutating func spend(_ waits: Waits, reserving id: Int? = nil, dueIn: Double = 0) -> [Period.Counter: Double]
    {
        let (name, cost) = (waits.permit.name, waits.permit.cost)
        self[name].bucket.follow(waits.limits)
        if let dead = waits.deadTurn {
            self[name].bucket.revive(dead, as: id)
        } else if waits.limits.rate != nil {
            self[name].bucket.take(cost, reserving: id, dueIn: dueIn)
        }
        return count(cost, for: name, waits.limits)
    }

    private func waits(
        of permit: Permit, after earlier: [Waits], _ rule: Rule, _ limits: Limits, isCritical: Bool, delay: Double
    ) -> Waits {
        func total(where counts: (Limits) -> Bool) -> Int {
            earlier.filter { counts($0.limits) }.reduce(permit.cost) { $0 + $1.permit.cost }
        }
        var waits = Waits(
            permit: permit, rule: rule, limits: limits, delay: delay, quotaCost: total { !$0.quotas.isEmpty },
            block: max(0, self[permit.name].blockedUntil - now))
        waits.changesRate = limits.rate != nil && earlier.contains { $0.limits.rate ?? limits.rate != limits.rate }
        // Quotas have counted these, but get them back if their callers leave.
        let waiting: [Reservation] = turns(of: permit.name).map { reservations[$0]! }
            .filter { $0.dueAt > now + callTime && !$0.windows.isEmpty }
        for quota in limits.quotas {
            let window: Window = window(of: permit.name, quota.period, tokens: quota.tokens)
            let credits: Int = quota.period == limits.longest ? self[permit.name].credits : 0
            var lacking: Int = waits.quotaCost - window.room(quota.tokens)
            if credits > 0 {
                // Its key's earlier permits pay by their own plans.
                var later: Model = self
                for other in earlier { later.spend(other) }
                let room: Int = later.window(of: permit.name, quota.period, tokens: quota.tokens).room(quota.tokens)
                lacking = permit.cost - room - later[permit.name].credits
            }
            guard lacking > 0 else { continue }
            let mayPass: Bool =
                quota.tokens == 0 || waits.quotaCost <= max(quota.tokens, window.limit(quota.tokens)) + credits
            var wait: Double = window.end(for: waits.quotaCost, quota) - now
            if lacking > waiting.reduce(0, { $0 + $1.permit.cost }) {
                waits.isOverQuota = true
            } else {
                wait = min(wait, waiting.map { $0.dueAt - now }.reduce(Model.shortWait, max))
            }
            waits.quota = max(waits.quota, mayPass ? wait : .infinity)
        }
        if let rate = limits.rate {
            let burst: Int = rule.burst(of: rate, isCritical: isCritical)
            let cost: Int = total { $0.rate != nil }
            var bucket: Bucket = self[permit.name].bucket
            bucket.follow(limits)
            var time: Double = wait(of: permit.name, for: cost, rate, burst: burst)
            if time > 0, waits.longest == 0, !keysWithoutDeadTurns.contains(permit.name),
                let dead = bucket.deadTurn(for: cost, within: delay)
            {
                (waits.deadTurn, time) = (dead, bucket.turns[dead].dueIn)
            }
            waits.rate = cost > burst ? .infinity : time > delay ? time : 0
            waits.turn = min(time, delay)
        }
        return waits
    }

    /// A request that does not reach its rate leaves the key's usage to drain as before.
    private func waitAtRateInForce(of waits: Waits) -> Double {
        let inForce: Double = self[waits.permit.name].bucket.perSecond
        guard let rate = waits.limits.rate, inForce > 0 else { return waits.rate }
        return waits.rate * rate.perSecond / inForce
    }

    /// The soonest time to ask again for a quota's tokens that may come back.
    private static let shortWait: Double = 0.8

    private func wait(of name: Name, for cost: Int, _ rate: Rate, burst: Int) -> Double {
        max(0, (usage(of: name, rate) + Double(cost - burst)) / rate.perSecond)
    }

    /// With `countsRefused`, refused tokens count until a window is used up. They cost no credits.
    private func countsRefusal(of name: Name, _ limits: Limits) -> Bool {
        limits.quotas.contains(where: \.countsRefused) && self[name].credits == 0
            && limits.quotas.allSatisfy { quota in
                let window: Window = window(of: name, quota.period, tokens: quota.tokens)
                return window.room(quota.tokens) > 0
            }
    }

    /// Counts tokens in the periods of all plans, unless the key's plan has no quota. Returns the windows.
    @discardableResult
    mutating func count(_ cost: Int, for name: Name, _ limits: Limits) -> [Period.Counter: Double] {
        var opened: [Period.Counter: Double] = [:]
        for (period, tokens) in limits.periods where !limits.quotas.isEmpty {
            var window: Window = window(of: name, period, tokens: tokens)
            let credits: Int =
                period == limits.longest ? min(self[name].credits, max(0, cost - window.room(tokens!))) : 0
            window.take(cost, paying: credits)
            (window.lastQuota, self[name].credits) = (tokens, self[name].credits - credits)
            (self[name].windows[period.counter], opened[period.counter]) = (window, window.opened)
        }
        return opened
    }

    /// Ends a reservation. Its rest goes back to its credits first, to its windows that are not final, and to the rate.
    mutating func commit(_ id: Int, actual: Int) -> Answer {
        guard let reservation = reservations.removeValue(forKey: id) else { return Answer(.invalid) }
        let (name, rest) = (reservation.permit.name, max(0, reservation.permit.cost - actual))
        self[name].bucket.giveBack(rest, ofReservation: id)
        let credits: Int = min(rest, reservation.credits)
        self[name].credits += credits
        for (counter, opened) in reservation.windows where id < 0 || now < reservation.finalAt[counter] ?? .infinity {
            self[name].windows[counter]?.giveBack(
                rest, credits: counter == reservation.paidIn ? credits : 0, toWindowOpened: opened)
        }
        guard actual <= reservation.permit.cost else { return Answer(.neverPasses) }
        // Its answer speaks of the quotas of the plan that has admitted it.
        let quotas: [Quota] =
            rules[name.rule].map { $0.limits(of: name.key, plan: $0.known(reservation.plan), terms: self[name].terms) }?
            .quotas ?? []
        let areFinal: [Bool] = quotas.map(\.period.counter).filter { reservation.windows[$0] != nil }
            .map { rest > 0 && now >= reservation.finalAt[$0] ?? .infinity }
        var answer = Answer(.ok)
        answer.settled = Settled(
            returned: Set(areFinal) == [true] ? credits : rest, isAfterFinalBill: areFinal.contains(true))
        return answer
    }

    /// The reservations that stand for a key's requests that may wait, in the order of those.
    func turns(of name: Name) -> [Int] {
        reservations.filter { $0.key < 0 && $0.value.permit.name == name }.keys.sorted(by: >)
    }

    /// The call without an id that was made at `asked` no longer waits. Returns its turn, which must be cancelled.
    mutating func leaveTurn(of permit: Permit, asked: Double, dueIn: Double, at time: Double) -> Int? {
        // Equal calls at once differ only in their turns.
        func distance(_ number: Int) -> Double { abs(reservations[number]!.dueAt - asked - dueIn) }
        for number in turns(of: permit.name).reversed().sorted(by: { distance($0) < distance($1) }) {
            let turn: Reservation = reservations[number]!
            guard !turn.hasID, turn.permit == permit, abs(turn.takenAt - asked) < 1e-3 else { continue }
            let key: Key = self[permit.name]
            let quota: Quota? = rules[permit.rule]?.limits(of: permit.key, plan: turn.plan, terms: key.terms)
                .longestQuota
            if let found = turn.found, let window = key.windows[turn.paidIn!], window.opened == found.opened,
                let tokens = quota == nil
                    ? window.lastQuota : quota!.period.counter == turn.paidIn ? quota!.tokens : nil
            {
                // Later calls have paid for its room by the quota that they met.
                let quotas: [Int] = [tokens, turn.credits == 0 ? window.lastQuota ?? tokens : tokens]
                reservations[number]!.credits = quotas.map {
                    window.credits(undoing: turn, after: found, $0, hasCredits: key.credits > 0 || quota == nil)
                }.max()!
            }
            // Under another plan, later calls may have paid for the room that it took in another period.
            if let quota = limits(of: permit.name, plan: key.bucket.plan)?.longestQuota,
                case let counter = quota.period.counter, counter != turn.paidIn, turn.credits == 0,
                let window = key.windows[counter], window.opened == turn.windows[counter],
                window.room(quota.tokens) == 0
            {
                let freed: Int = min(turn.permit.cost - window.overdraft(quota.tokens), window.fromCredits)
                if freed > 0 { (reservations[number]!.credits, reservations[number]!.paidIn) = (freed, counter) }
            }
            for (counter, finalAt) in turn.finalAt where time >= finalAt {
                reservations[number]!.windows[counter] = nil
                if counter == reservations[number]!.paidIn { reservations[number]!.credits = 0 }
            }
            return number
        }
        return nil
    }

    /// Counts tokens that were used without asking.
    mutating func charge(_ permit: Permit) -> Answer {
        guard let limits = limits(of: permit.name, plan: permit.plan) else { return Answer(.invalid) }
        var answer = Answer(.ok)
        if let rate = limits.rate {
            var refusal = Answer(.refused)
            if rules[permit.rule]!.isShadow { (refusal.status, refusal.dueIn) = (.ok, 0) }
            guard rate.canOwe(permit.cost) else { return refusal }
            self[permit.name].bucket.follow(limits)
            answer.dueIn = wait(of: permit.name, for: permit.cost, rate, burst: rate.burst)
            guard answer.dueIn! <= rate.longestDebt else { return refusal }
            self[permit.name].bucket.take(permit.cost, reserving: nil)
        }
        count(permit.cost, for: permit.name, limits)
        return answer
    }

    /// `CL.THROTTLE`. The last call with a cost sets the key's rate. A negative cost gives tokens back.
    mutating func throttle(_ name: Name, _ rate: Rate, cost: Int) -> Answer {
        guard cost <= rate.burst else { return Answer(.neverPasses) }
        if cost != 0 { self[name].bucket.follow(Limits(rate: rate)) }
        let wait: Double = wait(of: name, for: cost, rate, burst: rate.burst)
        guard cost <= 0 || wait == 0 else { return Answer(.refused, retryAfter: wait) }
        self[name].bucket.take(max(cost, -rate.burst), reserving: nil)
        return Answer(.ok)
    }

    /// `INCREX` with `ENX`. A key has one counter whatever the numbers, and its expiry never moves.
    mutating func count(_ name: Name, tokens: Int, seconds: Double, cost: Int) -> Answer {
        let counter: Period.Counter = .duration(0)
        var window = Window(after: self[name].windows[counter], .duration(seconds), tokens: tokens, at: now)
        guard cost <= tokens else { return Answer(.neverPasses) }
        guard window.used + cost <= tokens else { return Answer(.refused, retryAfter: window.end - now) }
        window.used += cost
        self[name].windows[counter] = window
        return Answer(.ok)
    }
}
