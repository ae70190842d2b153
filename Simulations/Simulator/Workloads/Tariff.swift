import MillraceLimiterCore

/// The limits of a key with quotas, in the simulator's own terms. The invariants read these, and not the rule that is
/// made from them.
struct Tariff {
    /// One quota.
    struct Window {
        enum Kind {
            /// It begins with a request.
            case duration
            /// It ends at a multiple of its length, as the minutes and days of the calendar do in UTC.
            case aligned
            case calendar(CalendarUnit)
            /// A token bucket that takes a month to refill. Within a run, it is a window that never ends.
            case bucket
        }

        var tokens: Int64
        var kind: Kind
        /// In nanoseconds.
        var length: Int64
    }

    /// The name of the rule, and the prefix of the keys.
    var name: String
    var windows: [Window]
    /// The tokens of the only window under other plans; nil for an unlimited plan.
    var plans: [(name: String, tokens: Int64?)] = []
    /// The tokens that the only window has while the rule is changed.
    var changedTokens: Int64?
    /// A token bucket beside the quotas.
    var rate: (perSecond: Int64, burst: Int64)?
    /// Whether a refusal blocks the key.
    var locksOut = false
    /// Whether callers bring the only window, so that there is no rule.
    var isCallers = false
    /// Whether holders may borrow its tokens. Most rules let them, since that is where faults can do harm.
    var lends: Bool = true

    static let second: Int64 = 1_000_000_000
    static let day: Int64 = 86_400 * second
    /// The length of each block. No wall clock of a run jumps that far.
    static let blockTime: Int64 = 30 * 365 * day

    private static func daily(_ tokens: Int64) -> Window { Window(tokens: tokens, kind: .duration, length: day) }

    static let daily = Tariff(name: "quota-daily", windows: [daily(100)])
    /// No run uses it up.
    static let ample = Tariff(name: "quota-ample", windows: [daily(5_000)])
    static let planned = Tariff(name: "quota-plans", windows: [daily(60)], plans: [("pro", 160), ("open", nil)])
    static let changing = Tariff(name: "quota-changing", windows: [daily(120)], changedTokens: 40)
    static let plain = Tariff(name: "quota-plain", windows: [Window(tokens: 100, kind: .bucket, length: 30 * day)])
    static let meter = Tariff(
        name: "quota-calendar",
        windows: [
            Window(tokens: 150, kind: .calendar(.minute), length: 60 * second),
            Window(tokens: 400, kind: .calendar(.day), length: day),
        ], lends: false)

    /// The windows of the first ones are shorter than a run, and one is shorter than the life of an allowance.
    static let all: [Tariff] = [
        Tariff(name: "quota-short", windows: [Window(tokens: 80, kind: .duration, length: 7 * second / 10)]),
        Tariff(name: "quota-aligned", windows: [Window(tokens: 200, kind: .aligned, length: 2 * second), daily(300)]),
        Tariff(name: "quota-after", windows: [Window(tokens: 100, kind: .duration, length: second)], isCallers: true),
        Tariff(name: "quota-each", windows: [Window(tokens: 60, kind: .aligned, length: second)], isCallers: true),
        meter,
        Tariff(name: "quota-rate", windows: [daily(150)], rate: (60, 20)),
        Tariff(name: "quota-lockout", windows: [Window(tokens: 5, kind: .duration, length: second)], locksOut: true),
        daily, ample, planned, changing, plain,
    ]

    var isBucket: Bool { if case .bucket = windows[0].kind { true } else { false } }

    /// The tokens that a window may have under a plan, whichever version of the rule decides; none if it is unlimited.
    func tokens(ofWindow index: Int, plan: String?) -> [Int64] {
        guard let plan else { return [windows[index].tokens] + (changedTokens.map { [$0] } ?? []) }
        return plans.filter { $0.name == plan }.compactMap(\.tokens)
    }

    // MARK: What the cluster is told

    /// A journal explains a rule's first window. Rules that change during a run have none.
    static func rules(withJournals: Bool) throws -> [Rule] {
        try all.filter { !$0.isCallers }.map { tariff in
            let rule: Rule = try tariff.rule()
            guard withJournals, !tariff.isBucket, tariff.changedTokens == nil, tariff.windows[0].length >= second
            else { return rule }
            return try rule.keeping(Bookkeeping.standard.journaling(rule.quotas[0].period))
        }
    }

    /// The rule, with `tokens` in place of those of its windows.
    func rule(tokens: Int64? = nil) throws -> Rule {
        guard !isBucket else {
            let window = windows[0]
            return try Rule(name: name, limit: Limit(tokens: window.tokens, per: window.length, burst: window.tokens))
        }
        let limit = try rate.map { try Limit(tokens: $0.perSecond, per: Tariff.second, burst: $0.burst) }
        return try Rule(name: name, limit: limit ?? .unlimited).with(
            quotas: quotas(tokens: tokens),
            plans: plans.map { plan in
                try Plan(
                    name: plan.name, quotas: plan.tokens.map { try quotas(tokens: $0) }, isUnlimited: plan.tokens == nil
                )
            }, blockFor: locksOut ? Tariff.blockTime : nil
        ).lending(lends)
    }

    private func quotas(tokens: Int64?) throws -> [Quota] {
        try windows.map { window in
            let period: Period =
                switch window.kind {
                case .duration, .bucket: .duration(window.length)
                case .aligned: .aligned(window.length)
                case .calendar(let unit): .calendar(unit)
                }
            return try Quota(tokens: tokens ?? window.tokens, per: period)
        }
    }

    /// What a caller asks for under the rules that it has; nil if it lacks the rule.
    func bucket(key: [UInt8], plan: String?, in directory: RuleDirectory) -> RequestedBucket? {
        guard !isCallers else {
            let window = windows[0]
            let end: CallerWindow.End =
                if case .aligned = window.kind { .aligned(window.length) } else { .after(window.length) }
            return (try? CallerWindow(tokens: window.tokens, end: end)).map {
                directory.bucket(window: $0, key: key.span.bytes)
            }
        }
        let rule = Array(name.utf8)
        guard let bucket = directory.bucket(rule: rule.span.bytes, key: key.span.bytes) else { return nil }
        return plan.map { directory.bucket(bucket, plan: $0) } ?? bucket
    }
}
