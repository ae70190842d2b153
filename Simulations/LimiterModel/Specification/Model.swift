/// What every call must answer: the limiter that one would write for one thread and a perfect clock.
///
/// It shares no code with the product. Times are seconds, since 1970 where they are points.
package struct Model {
    /// A key of a rule, or with an empty `rule`, one whose callers bring the limit.
    package struct Name: Hashable, Comparable, Sendable {
        package var rule: String
        package var key: String

        package static func < (a: Name, b: Name) -> Bool { (a.rule, a.key) < (b.rule, b.key) }
    }

    /// All that is known of a key. It outlasts its rule, so deleting a rule and adding it again refills nothing.
    struct Key: Equatable {
        var storedPlan: String?
        var terms = Terms()
        var credits: Int = 0
        /// The calls that have succeeded, by their idempotency keys.
        var ids: [String: Remembered] = [:]
        var blockedUntil: Double = 0
        var bucket = Bucket()
        /// The latest window of each period.
        var windows: [Period.Counter: Window] = [:]
    }

    struct Reservation: Equatable {
        var permit: Permit
        var takenAt: Double
        var deadline: Double
        /// When each window that has counted it was opened.
        var windows: [Period.Counter: Double]
        /// The credits that it has taken, and the period whose quota was used up.
        var credits: Int
        var paidIn: Period.Counter?
        /// The plan that has admitted it, and the time of its turn.
        var plan: String?
        var dueAt: Double
        /// When the bill of each window becomes final. Tokens that come back later stay on it.
        var finalAt: [Period.Counter: Double]
    }

    private(set) var rules: [String: Rule] = [:]
    var keys: [Name: Key] = [:]
    /// A call that may wait is here too, under a number below 0. Its caller cancels that by giving up.
    var reservations: [Int: Reservation] = [:]
    var lastTurn: Int = 0
    private(set) var now: Double = 0

    package init() {}

    package mutating func apply(_ call: Call, at time: Double) -> Answer {
        advance(to: time)
        switch call {
        case .put(let rule):
            rules[rule.name] = rule
            for name in keys.keys where name.rule == rule.name {
                putRateInForce(of: name, plan: keys[name]!.bucket.plan)
            }
            return Answer(.ok)
        case .delete(let name): return Answer(rules.removeValue(forKey: name) == nil ? .invalid : .ok)
        case .acquire(let permits, let isCritical): return take(permits, isCritical: isCritical, reserving: nil)
        case .reserve(let id, let permit, let life): return take([permit], isCritical: false, reserving: (id, life))
        case .commit(let id, let actual): return commit(id, actual: actual)
        case .once(let id, let call): return apply(call, once: id)
        case .usage(let rule, let key): return export(Name(rule: rule, key: key))
        case .charge(let permit): return charge(permit)
        case .key(let rule, let key, let plan, let change):
            return make(change, to: Name(rule: rule, key: key), plan: plan)
        case .throttle(let key, let rate, let cost): return throttle(Name(rule: "", key: key), rate, cost: cost)
        case .count(let key, let tokens, let seconds, let cost):
            return count(Name(rule: "", key: key), tokens: tokens, seconds: seconds, cost: cost)
        }
    }

    mutating func advance(to time: Double) {
        for name in keys.keys {
            keys[name]!.bucket.drain(for: time - now)
            keys[name]!.ids = keys[name]!.ids.filter { $0.value.until > time }
        }
        reservations = reservations.filter { $0.value.deadline > time }
        now = time
    }

    subscript(name: Name) -> Key {
        get { keys[name] ?? Key() }
        set { keys[name] = newValue }
    }

    /// A key's limits: those of its stored plan, of the plan that the call names, of its address, or of its rule. Nil
    /// if there is no such rule, or no plan of that name.
    func limits(of name: Name, plan: String?) -> Limits? {
        guard let rule = rules[name.rule], plan == nil || rule.plans[plan!] != nil else { return nil }
        return rule.limits(
            of: name.key, plan: rule.known(self[name].storedPlan) ?? plan ?? rule.plan(ofAddress: name.key),
            terms: self[name].terms)
    }

    /// Usage drains at the rate in force. While a key has none, it drains as before.
    private mutating func putRateInForce(of name: Name, plan: String?) {
        let rule: Rule = rules[name.rule]!
        self[name].bucket.follow(rule.limits(of: name.key, plan: rule.known(self[name].storedPlan) ?? rule.known(plan)))
    }

    func window(of name: Name, _ period: Period, tokens: Int?) -> Window {
        Window(after: self[name].windows[period.counter], period, tokens: tokens, at: now)
    }

    /// Makes an operator's change, and answers with the key's state.
    private mutating func make(_ change: Change, to name: Name, plan: String?) -> Answer {
        guard let rule = rules[name.rule], let limits = limits(of: name, plan: plan) else { return Answer(.invalid) }
        switch change {
        case .look: break
        case .block(let seconds): self[name].blockedUntil = seconds.map { now + $0 } ?? 0
        case .plan(let new):
            guard rule.known(new) == new else { return Answer(.invalid) }
            self[name].storedPlan = new
            putRateInForce(of: name, plan: rule.plan(ofAddress: name.key))
            self[name].bucket.plan = new ?? rule.plan(ofAddress: name.key)
        case .grant(let tokens):
            guard !limits.fixedQuotas.isEmpty else { return Answer(.invalid) }
            for quota in limits.fixedQuotas {
                self[name].windows[quota.period.counter] = window(of: name, quota.period, tokens: quota.tokens)
                self[name].windows[quota.period.counter]!.granted += tokens
            }
        case .credit, .setCredits, .startDay, .timeZone, .quota, .used:
            guard setTerms(change, of: name, limits) else { return Answer(.invalid) }
        case .reset:
            self[name].blockedUntil = 0
            if rule.hasRates { self[name].bucket.reset() }
            // Envoy's requests may bring a month of their own, so a reset reaches that under any rule.
            if !limits.periods.contains(where: { $0.period.counter == .calendar(.month) }) {
                self[name].windows[.calendar(.month)] = nil
            }
            for (period, tokens) in limits.periods {
                let window: Window = window(of: name, period, tokens: tokens)
                unbillReservations(of: name, in: window, period)
                self[name].windows[period.counter] = window.afterReset(at: now)
            }
        }
        return Answer(.ok, state: state(of: name, self.limits(of: name, plan: plan)!))
    }

    private func state(of name: Name, _ limits: Limits) -> State {
        let quotas: [State.Quota] = limits.quotas.map { quota in
            let window: Window = window(of: name, quota.period, tokens: quota.tokens)
            let isOpen: Bool =
                quota.period.slides
                ? window.used > 0
                : quota.period.isFixed || self[name].windows[quota.period.counter] == window
            return State.Quota(
                limit: window.limit(quota.tokens), used: window.used, previousUsed: window.previousUsed,
                end: isOpen ? window.end : nil)
        }
        var state = State(
            plan: limits.plan, blockedUntil: self[name].blockedUntil > now ? self[name].blockedUntil : nil,
            rateRemaining: limits.rate.map { self[name].bucket.left(of: $0.burst) },
            quotas: quotas)
        state.credits = self[name].credits
        return state
    }
}
