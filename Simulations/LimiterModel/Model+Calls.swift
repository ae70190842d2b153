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
        case look, reset, newWindow, erase
        case plan(String?)
        case block(seconds: Double?)
        case grant(Int)
        /// Fewer than 0 take credits back.
        case credit(Int)
        case setCredits(Int)
        case startDay(Int?)
        case startMonth(Int?)
        case timeZone(String?)
        case quota(Quota?)
        case cap(Int?)
        case used(Int, per: Period?, paidBy: Payers? = nil)
        /// With nil, a new window begins unless the plan ends with its window.
        case until(End?, then: String?, newWindow: Bool? = nil)
        case refund(Int)
        /// Puts back a lost call of this moment under the key's plan, with the credits that it has `paid`.
        case replay(Int, paid: Int)
        /// Several fields of one request, which acts whole or not at all.
        case all([Change])

        /// Whether it names the key's plan or one of its terms.
        var namesTerms: Bool {
            switch self {
            case .plan, .block, .startDay, .startMonth, .timeZone, .quota, .cap, .until: true
            case .look, .reset, .newWindow, .erase, .grant, .credit, .setCredits, .used, .refund, .replay: false
            case .all(let changes): changes.contains(where: \.namesTerms)
            }
        }

        /// Whether the answer has the key's state.
        var showsKey: Bool { if case .refund = self { false } else { self != .erase } }
    }

    /// The parts of a usage that its quota has not paid for, as an export has them.
    package struct Payers: Hashable, Sendable {
        package var credits: Int
        package var overage: Int
    }

    /// When a plan is to end.
    package enum End: Hashable, Sendable {
        case after(seconds: Double)
        case windowEnd, longAgo
    }

    package enum Call: Hashable, Sendable {
        case put(Rule)
        case delete(rule: String)
        /// One permit with a cost below 0 gives tokens back to a rate, as Envoy's negative hits do.
        case acquire([Permit], isCritical: Bool = false)
        /// With `billsProgress`, its expiry bills only what its caller has reported.
        case reserve(id: Int, [Permit], life: Double, billsProgress: Bool = false)
        /// It has one number for all permits, or one for each.
        case commit(id: Int, actual: [Int])
        case progress(id: Int, used: [Int])
        case renew(id: Int)
        case charge([Permit])
        case key(rule: String, key: String, plan: String? = nil, Change)
        /// A rate and a counter that the caller brings.
        case throttle(key: String, Rate, cost: Int)
        case count(key: String, tokens: Int, seconds: Double, cost: Int)
        /// The lines of a key in the export of the current windows.
        case usage(rule: String, key: String)
        /// The rows of a key's windows of one period that have not ended more than so many seconds ago.
        case pastUsage(rule: String, key: String, per: Period, seconds: Double)
        /// All notices of a rule.
        case notices(rule: String)
        /// The lines of a rule's journal that explain calls with an idempotency key.
        case journal(rule: String)
        /// A call with an idempotency key. `attempt` names its invocation, and is also its only label.
        indirect case once(id: String, Call, attempt: String? = nil)
        /// Takes such a call back.
        indirect case undo(id: String, Call, attempt: String)

        package static func reserve(id: Int, _ permit: Permit, life: Double = 3_600) -> Call {
            .reserve(id: id, [permit], life: life)
        }

        package static func commit(id: Int, actual: Int) -> Call { .commit(id: id, actual: [actual]) }

        package static func charge(_ permit: Permit) -> Call { .charge([permit]) }

        /// The same without its idempotency key.
        package var plain: Call { if case .once(_, let call, _) = self { call } else { self } }

        package var idempotencyKey: String? {
            switch self {
            case .once(let id, _, _), .undo(let id, _, _): id
            default: nil
            }
        }

        /// The labels of a call for tokens, or of its undo.
        package var labels: [String: String] {
            switch self {
            case .once(_, _, let attempt?) where !permits.isEmpty, .undo(_, _, let attempt): ["try": attempt]
            default: [:]
            }
        }

        /// The number of the reservation that it needs.
        package var reservation: Int? {
            switch plain {
            case .commit(let id, _), .progress(let id, _), .renew(let id): id
            default: nil
            }
        }

        var canBeUndone: Bool {
            switch self {
            case .acquire, .reserve: true
            default: false
            }
        }

        /// What it takes of rules.
        package var permits: [Permit] {
            switch plain {
            case .acquire(let permits, _), .reserve(_, let permits, _, _), .charge(let permits): permits
            default: []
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
        /// For such a refusal, the limit that it names. The model has several if permits must wait equally long. Nil if
        /// the protocol does not say.
        package var refusedBy: Set<Limit>?
        /// How long a call that passes waits for its turn, or a charge leaves its key in debt. Nil for other calls, for
        /// repeats, and if the protocol does not say.
        package var dueIn: Double?
        /// For a call that takes tokens, what each permit's plan has left after it. Empty if the protocol does not say.
        package var remaining: [Int?] = []
        /// For a commit or a refund that passes. Nil if the protocol does not say.
        package var settled: Settled?
        package var state: State?
        package var isReplayed: Bool = false
        /// For the replay of a reservation that has ended.
        package var ended: Ending?
        package var undo: Undo?
        /// The highest progress so far, in the form of the report. After an expiry, what that has billed for each
        /// permit.
        package var progress: [Int]?
        package var journal: [Line] = []
        /// What the model has counted for each permit.
        var counted: [Reservation] = []
        /// For an export, `used`, `fromCredits` and `overage` of each line that has any usage.
        package var lines: Set<[Int]> = []
        package var past: PastUsage?
        package var notices: [Notice] = []

        /// The wait of a prepaid key that lacks credits. It is longer than any other, but the call may pass.
        package static let untilCredits: Double = Double(1 << 62) / 1e9
        /// A refusal without a time, by a protocol that does not say whether credits would help.
        package static let timelessRefusal = Answer(.neverPasses, retryAfter: untilCredits)

        /// A refusal by a protocol that says neither when the call could pass, nor whether it ever could.
        package static let bareRefusal = Answer(.refused, retryAfter: -.infinity)

        package init(_ status: Status, retryAfter: Double = 0, state: State? = nil) {
            (self.status, self.retryAfter, self.state) = (status, retryAfter, state)
        }
    }

    /// The outcome of an undo, or the reason why the call is kept.
    package enum Undo: String, Sendable {
        case undone, unknown, replayed, committed, reset, final
        case tooLate = "too-late"
    }

    /// A reservation that has ended with 0 for every permit is cancelled, whatever has ended it.
    package enum Ending: String, Sendable { case cancelled, committed, expired }

    /// A line of the journal by which a call with an idempotency key, or its undo, has changed a key's usage, or has
    /// named its terms.
    package struct Line: Comparable, Sendable {
        var key: String
        var kind: String
        var id: String
        var labels: [String: String]
        var tokens: Int

        package static let kinds: [String] = ["call", "charge", "reserve", "undo"]

        package init(key: String, kind: String, id: String, labels: [String: String], tokens: Int) {
            (self.key, self.kind, self.id, self.labels, self.tokens) = (key, kind, id, labels, tokens)
        }

        package static func < (a: Line, b: Line) -> Bool {
            (a.key, a.id, a.kind, a.labels["try"] ?? "", a.tokens) < (
                b.key, b.id, b.kind, b.labels["try"] ?? "", b.tokens
            )
        }
    }

    package enum Limit: Hashable, Sendable {
        case rate, block
        case quota(per: String)
    }

    /// What a commit or a refund says of the tokens that came back.
    package struct Settled: Equatable, Sendable {
        /// It has the form of a commit's `actual`. One number for all permits is the most that any got back.
        package var returned: [Int]
        /// Whether a bill was final already, and keeps them.
        package var isAfterFinalBill: Bool

        package init(returned: [Int], isAfterFinalBill: Bool = false) {
            (self.returned, self.isAfterFinalBill) = (returned, isAfterFinalBill)
        }

        package init(returned: Int, isAfterFinalBill: Bool = false) {
            self.init(returned: [returned], isAfterFinalBill: isAfterFinalBill)
        }
    }

    /// An export of past usage.
    package struct PastUsage: Equatable, Sendable {
        package struct Row: Equatable, Sendable {
            package var end: Double
            package var used: Int
            package var fromCredits: Int
            package var overage: Int
            package var plan: String?
            /// Only the model says it.
            var windowEnd: Double = 0

            package init(end: Double, used: Int, fromCredits: Int, overage: Int, plan: String?) {
                (self.end, self.used, self.plan) = (end, used, plan)
                (self.fromCredits, self.overage) = (fromCredits, overage)
            }
        }

        /// The windows with any usage, oldest first. The model has all, and the time from which they were asked for.
        package var rows: [Row]
        var since: Double = 0
        /// Windows that have ended by then may be missing. The model says the latest time that the rule allows.
        package var missingUntil: Double?

        package init(rows: [Row], missingUntil: Double?) { (self.rows, self.missingUntil) = (rows, missingUntil) }
    }

    /// Tells that a key has spent a share of a quota, its credits down to a level, or its overage up to its cap, in the
    /// window with this end.
    package struct Notice: Equatable, Sendable {
        package var key: String
        package var per: String
        package var end: Double
        package var percent: Int
        package var credits: Int?
        package var cap: Int?
        package var isRefusal: Bool
        /// The window's limit at that time.
        var limit: Int = 0
        /// False if it came due without a call, and its window or its plan had ended by the next call.
        var isCertain: Bool = true
        /// Whether it may still come with the key's next counted call or change. A change of the rule has made it due,
        /// or a refusal that the cluster could not be certain of.
        var isOptional: Bool = false

        package init(
            key: String, per: String, end: Double, percent: Int, credits: Int? = nil, cap: Int? = nil,
            isRefusal: Bool = false
        ) {
            self.cap = cap
            (self.key, self.per, self.end, self.percent, self.credits) = (key, per, end, percent, credits)
            self.isRefusal = isRefusal
        }
    }

    /// When a key's plan ends by itself, and which plan is stored then.
    package struct PlanEnd: Equatable, Sendable {
        package var until: Double
        package var then: String?
        /// Nil if the protocol does not say.
        package var newWindow: Bool?

        package init(until: Double, then: String?, newWindow: Bool? = nil) {
            (self.until, self.then, self.newWindow) = (until, then, newWindow)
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
            /// The part of `used` that open reservations hold. Nil if the protocol does not say.
            package var reserved: Int?
            /// A protocol that says ``reserved`` omits it only under a plan that allows none.
            package var overage: Int?
            /// What takes nothing of its quota. Nil if the protocol does not say.
            package var exempt: Int?
            /// Whether `used` lacks that part, as in the embedded client.
            package var omitsExempt: Bool = false

            package init(
                limit: Int, used: Int, previousUsed: Int, end: Double?, reserved: Int? = nil, overage: Int? = nil,
                exempt: Int? = nil
            ) {
                (self.limit, self.used, self.previousUsed, self.end) = (limit, used, previousUsed, end)
                (self.reserved, self.overage, self.exempt) = (reserved, overage, exempt)
            }
        }

        package var plan: String?
        package var blockedUntil: Double?
        package var rateRemaining: Int?
        package var quotas: [Quota]
        package var credits: Int = 0
        package var planEnd: PlanEnd?

        package init(plan: String?, blockedUntil: Double?, rateRemaining: Int?, quotas: [Quota]) {
            (self.plan, self.blockedUntil, self.rateRemaining, self.quotas) = (
                plan, blockedUntil, rateRemaining, quotas
            )
        }
    }
}
