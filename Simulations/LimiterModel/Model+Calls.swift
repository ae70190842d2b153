extension Model {
    package struct Permit: Hashable, Sendable {
        package var rule: String
        package var key: String
        package var cost: Int
        package var plan: String?

        package init(_ rule: String, _ key: String, cost: Int = 1, plan: String? = nil) {
            (self.rule, self.key, self.cost, self.plan) = (rule, key, cost, plan)
        }

        var name: Name { Name(rule: rule, key: key) }
    }

    /// What an operator does to a key. Nil removes its plan, or ends its block.
    package enum Change: Hashable, Sendable {
        case look, reset
        case plan(String?)
        case block(seconds: Double?)
        case grant(Int)
        case credit(Int)
        case setCredits(Int)
        case startDay(Int?)
        case timeZone(String?)
        case quota(Quota?)
        case used(Int, per: Period?)
    }

    package enum Call: Hashable, Sendable {
        case put(Rule)
        case delete(rule: String)
        case acquire([Permit], isCritical: Bool = false)
        case reserve(id: Int, Permit, life: Double = 3_600)
        case commit(id: Int, actual: Int)
        case charge(Permit)
        case key(rule: String, key: String, plan: String? = nil, Change)
        /// A rate and a counter that the caller brings.
        case throttle(key: String, Rate, cost: Int)
        case count(key: String, tokens: Int, seconds: Double, cost: Int)
        /// The lines of a key in the export of the current windows.
        case usage(rule: String, key: String)
        /// A call with an idempotency key.
        indirect case once(id: String, Call)

        /// The same without its idempotency key.
        package var plain: Call { if case .once(_, let call) = self { call } else { self } }

        /// What it takes of rules.
        package var permits: [Permit] {
            switch plain {
            case .acquire(let permits, _): permits
            case .reserve(_, let permit, _), .charge(let permit): [permit]
            case .put, .delete, .commit, .key, .throttle, .count, .usage, .once: []
            }
        }
    }

    package struct Answer: Equatable, Sendable {
        /// Over HTTP: 200, 429, 422, any other error of the caller, and 503, which the model never answers.
        package enum Status: Sendable { case ok, refused, neverPasses, invalid, unavailable }

        package var status: Status
        /// For a refusal, unless it is that of a charge.
        package var retryAfter: Double
        /// For a refusal, whether the key of each permit is blocked; empty if the protocol does not say.
        package var blocked: [Bool] = []
        /// How long a call that passes waits for its turn, or a charge leaves its key in debt. Nil for other calls, for
        /// repeats, and if the protocol does not say.
        package var dueIn: Double?
        /// For a call that takes tokens, what each permit's plan has left after it. Empty if the protocol does not say.
        package var remaining: [Int?] = []
        /// For a commit that passes. Nil if the protocol does not say.
        package var settled: Settled?
        package var state: State?
        package var isReplayed: Bool = false
        /// For an export, `used` and `fromCredits` of each line that has any usage.
        package var lines: Set<[Int]> = []

        /// A refusal by a protocol that says neither when the call could pass, nor whether it ever could.
        package static let bareRefusal = Answer(.refused, retryAfter: -.infinity)

        package init(_ status: Status, retryAfter: Double = 0, state: State? = nil) {
            (self.status, self.retryAfter, self.state) = (status, retryAfter, state)
        }
    }

    /// What a commit says of the tokens that were not used.
    package struct Settled: Equatable, Sendable {
        package var returned: Int
        /// Whether a bill was final already, and keeps them.
        package var isAfterFinalBill: Bool

        package init(returned: Int, isAfterFinalBill: Bool = false) {
            (self.returned, self.isAfterFinalBill) = (returned, isAfterFinalBill)
        }
    }

    /// What a look at a key shows.
    package struct State: Equatable, Sendable {
        package struct Quota: Equatable, Sendable {
            package var limit: Int
            package var used: Int
            package var previousUsed: Int
            /// Nil if only a request will open a window.
            package var end: Double?

            package init(limit: Int, used: Int, previousUsed: Int, end: Double?) {
                (self.limit, self.used, self.previousUsed, self.end) = (limit, used, previousUsed, end)
            }
        }

        package var plan: String?
        package var blockedUntil: Double?
        package var rateRemaining: Int?
        package var quotas: [Quota]
        package var credits: Int = 0

        package init(plan: String?, blockedUntil: Double?, rateRemaining: Int?, quotas: [Quota]) {
            (self.plan, self.blockedUntil, self.rateRemaining, self.quotas) = (
                plan, blockedUntil, rateRemaining, quotas
            )
        }
    }
}
