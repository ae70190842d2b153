// The calls that take tokens or give them back.

extension Model {
    /// How long one permit must wait for each of its key's limits: 0 if it fits, and infinitely long if it never will.
    private struct Waits {
        var permit: Permit
        var rule: Rule
        var limits: Limits
        /// Its cost, with what its key's earlier permits count in quotas.
        var quotaCost: Int
        var block: Double
        var quota: Double = 0
        /// The period of the quota with that wait.
        var per: Period?
        var rate: Double = 0
        /// The wait for its rate, if it may wait so long. Then `rate` is 0.
        var turn: Double = 0
        var deadTurn: Int?

        var name: Name { permit.name }
        var longest: Double { max(block, quota, rate) }
    }

    /// Takes the tokens of all permits, or none. A shadow rule counts what it would have admitted, and refuses nobody.
    mutating func take(_ permits: [Permit], isCritical: Bool, reserving: (id: Int, life: Double)?) -> Answer {
        for permit in permits {
            guard limits(of: permit.name, plan: permit.plan) != nil else { return Answer(.invalid) }
            guard !rules[permit.rule]!.rejects(permit, isCritical: isCritical) else { return Answer(.neverPasses) }
        }
        let rule: Rule = rules[permits[0].rule]!
        let delay: Double = permits.count == 1 && reserving == nil ? rule.delay ?? 0 : 0
        var all: [Waits] = []
        for permit in permits where permit.cost > 0 {
            // A shadow rule counts only the permits that it would have admitted.
            let earlier: [Waits] = all.filter { $0.name == permit.name && (!$0.rule.isShadow || $0.longest == 0) }
            all.append(waits(of: permit, after: earlier, isCritical: isCritical, delay: delay))
        }
        // A permit puts its plan's rate in force even if its call is refused.
        for waits in all where waits.block == 0 {
            guard let rate = waits.limits.rate, waits.permit.cost <= waits.rule.burst(of: rate, isCritical: isCritical)
            else { continue }
            self[waits.name].bucket.follow(waits.limits)
        }
        let enforced: [Waits] = all.filter { !$0.rule.isShadow }
        let wait: Double = enforced.map(\.longest).max() ?? 0
        let drained: [Int: [Period.Counter: Window]] =
            reserving == nil ? countRefusals(of: all, canEverPass: wait < .infinity) : [:]
        guard wait < .infinity else { return Answer(.neverPasses, retryAfter: wait) }
        guard wait == 0 else {
            for waits in enforced where waits.block == 0 && waits.quota > 0 {
                noteRefusal(of: waits.quotaCost, for: waits.name, waits.limits)
            }
            return refuse(permits, enforced, wait: wait)
        }

        // Until its turn has come, a call that may wait can be undone like a reservation.
        let mayWait: Bool = delay > 0 && !rule.isShadow
        if mayWait { lastTurn -= 1 }
        var answer = Answer(.ok)
        answer.counted = all.enumerated().map { i, waits in
            let kept: (Int, Double)? =
                mayWait ? (lastTurn, delay + 60) : reserving.map { (part(i, of: $0.id), $0.life) }
            return admit(waits, keepingAs: kept, drained: drained[i] ?? [:])
        }
        for waits in all where waits.longest == 0 && !waits.limits.counting.isEmpty { review(waits.name) }
        answer.dueIn = enforced.first?.turn ?? 0
        answer.remaining = permits.map { remaining(for: $0, isCritical: isCritical) }
        return answer
    }

    /// The permits of one key add up, each under its own plan. Calls that wait for their turn have used their tokens.
    private func waits(of permit: Permit, after earlier: [Waits], isCritical: Bool, delay: Double) -> Waits {
        func total(where counts: (Limits) -> Bool) -> Int {
            earlier.filter { counts($0.limits) }.reduce(permit.cost) { $0 + $1.permit.cost }
        }
        let (name, rule, limits) = (permit.name, rules[permit.rule]!, limits(of: permit.name, plan: permit.plan)!)
        var waits = Waits(
            permit: permit, rule: rule, limits: limits, quotaCost: total { !$0.quotas.isEmpty },
            block: max(0, self[name].blockedUntil - now))
        var later: Model = self
        for other in earlier { later.count(other.permit.cost, for: name, other.limits) }
        for quota in limits.quotas where permit.cost > later.room(of: name, in: quota, limits) {
            let window: Window = later.window(of: name, quota.period, tokens: quota.tokens)
            let overage: Int = quota.period == limits.longest ? limits.overage ?? 0 : 0
            let credits: Int = quota.period == limits.longest ? self[name].credits : 0
            let mayPass: Bool =
                quota.tokens == 0
                || waits.quotaCost <= max(quota.tokens, window.limit(quota.tokens)) + credits + overage
            let isPrepaid: Bool =
                quota.tokens == 0 && limits.sellsCredits && quota.period == limits.longest && waits.quotaCost > overage
            var time: Double = isPrepaid ? Answer.untilCredits : window.end(for: permit.cost, quota) - now
            // Reserved tokens may be back when the first of their reservations ends.
            let held: [Reservation] = reservations.filter { $0.key > 0 }.map(\.value).filter {
                guard $0.permit.name == name, let opened = $0.windows[quota.period.counter] else { return false }
                return quota.period.slides ? opened + quota.period.length > now : opened == window.opened
            }
            let free: Int = held.reduce(room(of: name, in: quota, limits)) { $0 + $1.permit.cost }
            if waits.quotaCost <= free, let first = held.map(\.deadline).min() { time = min(time, first - now) }
            if !mayPass { time = .infinity }
            if time >= waits.quota { (waits.quota, waits.per) = (time, quota.period) }
        }
        guard let rate = limits.rate else { return waits }
        let (cost, burst): (Int, Int) = (total { $0.rate != nil }, rule.burst(of: rate, isCritical: isCritical))
        var bucket: Bucket = self[name].bucket
        bucket.follow(limits)
        var time: Double = cost > burst ? .infinity : bucket.wait(for: cost, within: burst, at: rate)
        if time > 0, cost <= burst, let dead = bucket.deadTurn(for: cost, within: delay) {
            (waits.deadTurn, time) = (dead, bucket.turns[dead].dueIn)
        }
        (waits.rate, waits.turn) = time > delay ? (time, 0) : (0, time)
        return waits
    }

    /// The tokens that a quota has left. Credits and overage add to the longest one.
    private func room(of name: Name, in quota: Quota, _ limits: Limits) -> Int {
        let window: Window = window(of: name, quota.period, tokens: quota.tokens, under: limits)
        guard quota.period == limits.longest else { return window.room(quota.tokens) }
        return min(Model.unlimited, window.room(quota.tokens) + self[name].credits + overageLeft(in: window, limits))
    }

    /// The overage under all plans of a window counts against that of the present one. So does what a higher limit has
    /// forgiven, since that may become overage again.
    func overageLeft(in window: Window, _ limits: Limits) -> Int {
        limits.overage == Model.unlimited
            ? Model.unlimited : max(0, (limits.overage ?? 0) - window.bill.total { $0.overage + $0.forgiven })
    }

    /// The tokens that the nearest limit of a permit's plan has left. Nil if none can refuse.
    private func remaining(for permit: Permit, isCritical: Bool) -> Int? {
        let (name, rule, limits) = (permit.name, rules[permit.rule]!, limits(of: permit.name, plan: permit.plan)!)
        guard !rule.isShadow else { return nil }
        guard self[name].blockedUntil <= now else { return 0 }
        let ofRate: Int? = limits.rate.map {
            self[name].bucket.left(of: rule.burst(of: $0, isCritical: isCritical), under: limits)
        }
        return (limits.quotas.map { room(of: name, in: $0, limits) } + [ofRate].compactMap(\.self)).min()
    }

    /// Takes a permit's tokens, and returns where they have gone. If they are not spent yet, it keeps a reservation.
    /// Under a shadow rule, the windows that are `drained` have counted its refusal.
    private mutating func admit(
        _ waits: Waits, keepingAs kept: (id: Int, life: Double)?, drained: [Period.Counter: Window]
    ) -> Reservation {
        let (name, cost, credits) = (waits.name, waits.permit.cost, self[waits.name].credits)
        var windows: [Period.Counter: Window] = drained
        if waits.longest == 0 {
            if let dead = waits.deadTurn {
                self[name].bucket.revive(dead, as: kept?.id)
            } else if waits.limits.rate != nil {
                self[name].bucket.take(cost, reserving: kept?.id, dueIn: waits.turn)
            }
            windows = count(cost, for: name, waits.limits)
        }
        let (id, life): (Int, Double) = kept ?? (0, 0)
        // A bill waits for half a period, and for a turn only for the longest wait and a minute.
        let finalAt: [Period.Counter: Double] = windows.filter { !$0.key.slides }.reduce(into: [:]) { all, counted in
            all[counted.key] = counted.value.end + min(id < 0 ? 3_660 : .infinity, counted.key.length / 2)
        }
        let counted = Reservation(
            permit: waits.permit, isCounted: waits.longest == 0, takenAt: now, deadline: now + life,
            windows: windows.mapValues(\.opened),
            credits: credits - self[name].credits, paidIn: waits.limits.longest?.counter,
            plan: windows.isEmpty ? waits.limits.askedPlan : waits.limits.plan, dueAt: now + waits.turn,
            isSpent: id < 0 && waits.turn == 0, finalAt: finalAt, isBilled: !windows.isEmpty)
        if kept != nil { reservations[id] = counted }
        return counted
    }

    /// Only a key that is over its own limit is blocked, and further calls do not extend its block.
    private mutating func refuse(_ permits: [Permit], _ enforced: [Waits], wait: Double) -> Answer {
        var answer = Answer(.refused, retryAfter: wait)
        for waits in enforced where waits.block == 0 && waits.longest > 0 {
            guard let time = waits.rule.blockFor else { continue }
            (self[waits.name].blockedUntil, answer.retryAfter) = (now + time, max(answer.retryAfter, time))
        }
        answer.blocked = permits.map { self[$0.name].blockedUntil > now }
        // It speaks of the permit with the longest wait. A quota comes before a rate: slowing down would not help.
        let slowest: [Waits] = enforced.filter {
            max($0.longest, self[$0.name].blockedUntil - now) > answer.retryAfter - 0.001
        }
        answer.refusedBy = Set(
            slowest.map { self[$0.name].blockedUntil > now ? .block : $0.per.map { .quota(per: $0.text) } ?? .rate })
        return answer
    }

    /// With `countsRefused`, refused tokens count until a window is used up. They cost no credits. A key counts a call
    /// once, up to its last permit that is over such a quota. A call that can never pass counts only in a quota that
    /// it can never fit. Returns the windows, by the places of those permits.
    private mutating func countRefusals(of all: [Waits], canEverPass: Bool) -> [Int: [Period.Counter: Window]] {
        let over: [(offset: Int, element: Waits)] = all.enumerated().filter { _, waits in
            waits.quota > 0 && waits.block == 0 && (canEverPass && waits.rate < .infinity || waits.quota == .infinity)
                && waits.limits.quotas.contains(where: \.countsRefused) && self[waits.name].credits == 0
                && waits.limits.quotas.allSatisfy { room(of: waits.name, in: $0, waits.limits) > 0 }
        }
        var drained: [Int: [Period.Counter: Window]] = [:]
        for (name, last) in Dictionary(over.map { ($1.name, $0) }, uniquingKeysWith: { $1 }) {
            drained[last] = count(all[last].quotaCost, for: name, all[last].limits)
            review(name)
        }
        return drained
    }

    /// Counts tokens in the periods of all plans, but for the `spared` ones. Returns the windows.
    @discardableResult
    private mutating func count(_ cost: Int, for name: Name, _ limits: Limits, sparing spared: [Period.Counter] = [])
        -> [Period.Counter: Window]
    {
        var counted: [Period.Counter: Window] = [:]
        if !limits.quotas.isEmpty { arm(name, under: limits) }
        for (period, tokens) in limits.counting where !spared.contains(period.counter) {
            var window: Window = window(of: name, period, tokens: tokens, under: limits)
            let credits: Int = window.take(
                cost, credits: period == limits.longest ? self[name].credits : 0, at: now)
            (self[name].credits, self[name].askedPlan) = (self[name].credits - credits, .some(limits.askedPlan))
            (self[name].windows[period.counter], counted[period.counter]) = (window, window)
        }
        return counted
    }

    /// Whether a quota bills one of a charge's permits. Then it is never refused.
    func isBilled(_ permits: [Permit]) -> Bool {
        permits.contains { rules[$0.rule].map { !$0.isShadow && !$0.allQuotas.isEmpty } == true }
    }

    /// Counts tokens that were used without asking, for all permits or for none. It answers with the longest debt.
    mutating func charge(_ permits: [Permit]) -> Answer {
        guard permits.allSatisfy({ limits(of: $0.name, plan: $0.plan) != nil }) else { return Answer(.invalid) }
        guard isValid(.charge(permits)) else { return Answer(.refused) }
        var charged: Model = self
        let answers: [Answer] = permits.map {
            charged.charge($0, under: limits(of: $0.name, plan: $0.plan)!, isBilled: isBilled(permits))
        }
        guard answers.allSatisfy({ $0.status == .ok }) else {
            // A permit puts its plan's rate in force even if its call is refused. One of several must fit the burst.
            for permit in permits {
                let limits: Limits = limits(of: permit.name, plan: permit.plan)!
                guard let rate = limits.rate, permits.count == 1 ? rate.canOwe(permit.cost) : permit.cost <= rate.burst
                else { continue }
                self[permit.name].bucket.follow(limits)
            }
            return Answer(.refused)
        }
        self = charged
        for permit in permits where !limits(of: permit.name, plan: permit.plan)!.counting.isEmpty {
            review(permit.name)
        }
        return answers.max { $0.dueIn ?? -1 < $1.dueIn ?? -1 }!
    }

    @discardableResult
    mutating func charge(_ permit: Permit, under limits: Limits, isBilled: Bool, sparing spared: [Period.Counter] = [])
        -> Answer
    {
        var answer = Answer(.ok)
        // A client charges what its job has used beyond its reservation. That must not bring an erased name back.
        let isLate: Bool = reservations.values.contains { $0.isErased && $0.permit.name == permit.name }
        guard !isLate || self[permit.name].hasName(at: now) else { return answer }
        if let rate = limits.rate, isBilled || !limits.periods.isEmpty {
            self[permit.name].bucket.follow(limits)
            answer.dueIn = self[permit.name].bucket.owe(permit.cost, at: rate)
        } else if let rate = limits.rate {
            var refusal = Answer(.refused)
            if rules[permit.rule]!.isShadow { (refusal.status, refusal.dueIn) = (.ok, 0) }
            guard rate.canOwe(permit.cost) else { return refusal }
            self[permit.name].bucket.follow(limits)
            answer.dueIn = self[permit.name].bucket.wait(for: permit.cost, within: rate.burst, at: rate)
            guard answer.dueIn! <= rate.longestDebt else { return refusal }
            self[permit.name].bucket.take(permit.cost, reserving: nil)
        }
        count(permit.cost, for: permit.name, limits, sparing: spared)
        return answer
    }

    /// `CL.THROTTLE`. The last call with a cost sets the key's rate. A negative cost gives tokens back.
    mutating func throttle(_ name: Name, _ rate: Rate, cost: Int) -> Answer {
        guard cost <= rate.burst else { return Answer(.neverPasses) }
        if cost != 0 { self[name].bucket.follow(Limits(rate: rate)) }
        let wait: Double = self[name].bucket.wait(for: cost, within: rate.burst, at: rate)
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
        window.take(cost, at: now)
        self[name].windows[counter] = window
        return Answer(.ok)
    }
}
