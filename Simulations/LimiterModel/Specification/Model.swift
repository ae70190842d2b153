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
        var planEnd: PlanEnd?
        /// The plan that its last counted call has named, or had by its address. Notices go by it, unless a plan is
        /// stored. Nil before the first such call.
        var askedPlan: String??
        var terms = Terms()
        var credits: Int = 0
        var hasHadCredits: Bool = false
        /// What a take-back has missed. Credits that come back pay for it first.
        var owed: Int = 0
        /// The calls that have succeeded, by their idempotency keys.
        var ids: [String: Remembered] = [:]
        var blockedUntil: Double = 0
        var bucket = Bucket()
        /// The latest window of each period.
        var windows: [Period.Counter: Window] = [:]
        var notices: [Notice] = []
        /// The last notice of each period, unless an operator has begun a new window since.
        var told: [Period.Counter: Told] = [:]
        /// The levels of credits below this have not had their notice yet.
        var armedBelow: Int = 0
        /// Whether it has had its last notice of credits: that of the lowest level, or of a refusal.
        var hasHadLastNotice: Bool = false
        /// What its rule's journal must say of its calls, in ascending order.
        var lines: [Line] = []

        mutating func regain(credits back: Int) {
            (credits, owed) = (credits + max(0, back - owed), max(0, owed - back))
        }

        /// Whether an export or a list of keys would have to name it.
        func hasName(at now: Double) -> Bool {
            // A sliding quota has no bill, so it needs the name only while it has tokens.
            let hasUsage: Bool = windows.contains { period, window in
                window.taken?.keys.contains { $0 + period.length > now } ?? true
            }
            return hasUsage || storedPlan != nil || planEnd != nil || terms != Terms() || hasHadCredits
                || blockedUntil > now || askedPlan != nil && windows.isEmpty
        }
    }

    /// One permit of a reservation, or of another call whose tokens may come back.
    struct Reservation: Equatable {
        var permit: Permit
        /// False if a shadow rule would have refused it.
        var isCounted: Bool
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
        /// Only a turn that has come is spent. Refunds and notices leave all other tokens alone.
        var isSpent: Bool
        /// Whether its call has an idempotency key, and so never gives its turn up.
        var hasID: Bool = false
        /// Whether its key was erased since.
        var isErased: Bool = false
        /// Whether its rule has changed since, which may have made a notice due.
        var hasNewRule: Bool = false
        /// When the bill of each window becomes final. Tokens that come back later stay on it.
        var finalAt: [Period.Counter: Double]
        /// Whether any quota has counted it.
        var isBilled: Bool
        /// What its expiry bills; nil for all of it.
        var progress: Int?
    }

    struct PastReservation: Equatable {
        var ending: Ending
        /// The progress that its expiry has billed for each permit.
        var billed: [Int]?
    }

    private(set) var rules: [String: Rule] = [:]
    var keys: [Name: Key] = [:]
    /// For each rule and period, until when earlier versions of the rule have let windows go.
    var forgottenUntil: [String: [Period.Counter: Double]] = [:]
    /// A call that may wait is here too, under a number below 0. Its caller cancels that by giving up.
    var reservations: [Int: Reservation] = [:]
    /// The reservations that have expired, and can be committed until their `deadline`. Their `progress` is billed.
    var expired: [Int: Reservation] = [:]
    var pastReservations: [Int: PastReservation] = [:]
    var lastTurn: Int = 0
    /// A judge sets it for a busy key. While tokens are lent, the cluster cannot know that a refusal is certain.
    var mayHaveLoans: Bool = false
    private(set) var now: Double = 0

    package init() {}

    package mutating func apply(_ call: Call, at time: Double) -> Answer {
        advance(to: time)
        switch call {
        case .put(let rule):
            noteForgottenWindows(before: rule)
            rules[rule.name] = rule
            for (id, held) in reservations where held.permit.rule == rule.name { reservations[id]!.hasNewRule = true }
            for name in keys.keys where name.rule == rule.name {
                putRateInForce(of: name, plan: keys[name]!.bucket.plan)
                review(name, isOptional: true)
            }
            return Answer(.ok)
        case .delete(let name): return Answer(rules.removeValue(forKey: name) == nil ? .invalid : .ok)
        case .acquire(let permits, _) where permits[0].cost < 0:
            guard rules[permits[0].rule] != nil else { return Answer(.invalid) }
            self[permits[0].name].bucket.giveBack(-permits[0].cost)
            return Answer(.ok)
        case .acquire(let permits, let isCritical): return take(permits, isCritical: isCritical, reserving: nil)
        case .reserve(let id, let permits, let life, let billsProgress):
            defer { for part in parts(of: id) where billsProgress { reservations[part]!.progress = 0 } }
            return take(permits, isCritical: false, reserving: (id, life))
        case .commit(let id, let actual): return commit(id, actual: actual)
        case .progress(let id, let used): return report(used, of: id)
        case .renew(let id): return renew(id)
        case .once(let id, let call, let attempt): return apply(call, once: id, by: attempt)
        case .undo(let id, let call, let attempt): return undo(call, id: id, by: attempt)
        case .journal(let rule): return journal(of: rule)
        case .usage(let rule, let key): return export(Name(rule: rule, key: key))
        case .pastUsage(let rule, let key, let per, let seconds):
            return export(Name(rule: rule, key: key), per: per, since: now - seconds)
        case .notices(let rule): return notices(of: rule)
        case .charge(let permits): return charge(permits)
        case .key(let rule, let key, let plan, let change):
            return make(change, to: Name(rule: rule, key: key), plan: plan)
        case .throttle(let key, let rate, let cost): return throttle(Name(rule: "", key: key), rate, cost: cost)
        case .count(let key, let tokens, let seconds, let cost):
            return count(Name(rule: "", key: key), tokens: tokens, seconds: seconds, cost: cost)
        }
    }

    /// Lets time pass, in which turns come, reservations expire and plans end.
    mutating func advance(to end: Double, nextCall: Double? = nil) {
        let events: [Double] =
            reservations.map { $0 < 0 && !$1.isSpent ? $1.dueAt : $1.deadline }
            + keys.values.compactMap(\.planEnd?.until)
        for time in events.filter({ $0 < end }).sorted() + [end] {
            let spent: [Int: Reservation] = reservations.filter {
                !$1.isSpent && ($0 < 0 ? $1.dueAt : $1.deadline) <= time
            }
            for i in Array(keys.indices) {
                keys.values[i].bucket.drain(for: time - now)
                guard keys.values[i].ids.values.contains(where: { $0.until <= time }) else { continue }
                keys.values[i].ids = keys.values[i].ids.filter { $0.value.until > time }
            }
            now = time
            for held in spent.values { arm(held.permit.name) }
            for id in spent.keys { reservations[id]!.isSpent = true }
            for id in reservations.filter({ $1.deadline <= time }).keys.sorted() { expire(id) }
            expired = expired.filter { $1.deadline > time }
            for (name, key) in keys {
                let ended: PlanEnd? = key.planEnd.flatMap { $0.until <= time ? $0 : nil }
                if let ended { endPlan(of: name, as: ended) }
                let own: [Int: Reservation] = spent.filter { $1.permit.name == name }
                guard ended != nil || !own.isEmpty else { continue }
                let isOptional: Bool = ended == nil && own.allSatisfy { $0 < 0 && $1.hasNewRule }
                review(name, nextCall: nextCall ?? end, isOptional: isOptional)
            }
        }
    }

    subscript(name: Name) -> Key {
        get { keys[name] ?? Key() }
        set { keys[name] = newValue }
    }

    /// A key's limits: those of its stored plan, of the plan that the call names, of its address, or of its rule. Nil
    /// if there is no such rule, or no plan of that name.
    func limits(of name: Name, plan: String?) -> Limits? {
        guard let rule = rules[name.rule], plan == nil || rule.plans[plan!] != nil else { return nil }
        var limits: Limits = rule.limits(
            of: name.key, plan: rule.known(self[name].storedPlan) ?? plan ?? rule.plan(ofAddress: name.key),
            terms: self[name].terms)
        limits.askedPlan = plan ?? rule.plan(ofAddress: name.key)
        return limits
    }

    /// Usage drains at the rate in force. While a key has none, it drains as before.
    mutating func putRateInForce(of name: Name, plan: String?) {
        guard let rule = rules[name.rule] else { return }
        self[name].bucket.follow(rule.limits(of: name.key, plan: rule.known(self[name].storedPlan) ?? rule.known(plan)))
    }

    func window(of name: Name, _ period: Period, tokens: Int?) -> Window {
        Window(after: self[name].windows[period.counter], period, tokens: tokens, at: now)
    }

    /// The same as the key's plan sees it.
    func window(of name: Name, _ period: Period, tokens: Int?, under limits: Limits) -> Window {
        var window: Window = window(of: name, period, tokens: tokens)
        window.follow(limits.plan, tokens: tokens, at: now)
        return window
    }

    func state(of name: Name, _ limits: Limits) -> State {
        let quotas: [State.Quota] = limits.quotas.map { quota in
            let window: Window = window(of: name, quota.period, tokens: quota.tokens)
            let isOpen: Bool =
                quota.period.slides
                ? window.used > 0
                : quota.period.isFixed || self[name].windows[quota.period.counter] == window
            let open: [Int: Reservation] = held(of: name, in: window, quota.period).filter {
                $0 > 0 && $1.windows[quota.period.counter].flatMap(window.usage(ofWindowOpened:)) != nil
            }
            var shown = State.Quota(
                limit: window.limit(quota.tokens), used: window.used, previousUsed: window.previousUsed,
                end: isOpen ? window.end : nil, reserved: open.values.reduce(0) { $0 + $1.permit.cost })
            let bill: Bill = self.window(of: name, quota.period, tokens: quota.tokens, under: limits).bill
            shown.exempt = bill.exempt
            shown.overage = limits.overage != nil && quota.period == limits.longest ? bill.total(\.overage) : 0
            return shown
        }
        var state = State(
            plan: limits.plan, blockedUntil: self[name].blockedUntil > now ? self[name].blockedUntil : nil,
            rateRemaining: limits.rate.map { self[name].bucket.left(of: $0.burst, under: limits) },
            quotas: quotas)
        (state.credits, state.planEnd) = (self[name].credits, self[name].planEnd)
        return state
    }
}
