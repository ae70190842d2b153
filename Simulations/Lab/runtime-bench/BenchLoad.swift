import MillraceBasics
import MillraceLimiterCore

/// The calls of a run. They are those of `millrace bench increx` and `millrace bench same-work`.
enum BenchLoad: String, CaseIterable {
    /// A rule with only a rate, which the owners count.
    case rate
    /// A rule with a rate and a quota.
    case both
    /// The same, each call with an idempotency key.
    case ids
    /// With ids and attempts, so that each call can be undone.
    case attempts
    /// The same with labels, under a rule with a journal, which a reader acknowledges.
    case journal
    /// Redis's `INCREX`.
    case increx
    /// A rule with rates by plan.
    case plans
    /// With ids, for customers as the billing guide has them: a stored plan, a start day, `usageBy` and `notifyAt`.
    case customers
    /// With ids, each call for a user and its team.
    case teams
    /// Like `journal`, with a second quota for each day.
    case quotas
    /// Like `journal`, with a window of a duration: `10000/1h`.
    case duration
    /// A limit of Envoy's default domain: windows of a minute that count refusals, and no rate.
    case envoy
    /// The same with windows so short that most calls open one, as those of quiet keys do.
    case openings
    /// Like `journal`, but paid with credits.
    case credits
    /// Like `credits`, but the calls count as overage.
    case overage
    /// Like `journal`, but each call is a reservation, which is committed later. The two count as one call.
    case reservations

    private static let second: Int64 = 1_000_000_000
    private static let openReservations: UInt64 = 1_200
    private static let name: [UInt8] = Array("bench".utf8)
    /// With a call's number, it is as long as a UUID.
    private static let idPrefix: [UInt8] = Array("123e4567-e89b-12d3-a456-4266".utf8)
    private static let labels: [CallNote.Label] = [(Array("model".utf8), Array("large".utf8))]
    private static let window: CallerWindow = try! CallerWindow(
        tokens: 1_000_000, end: .after(900 * second), options: .isBounded)

    var hasJournal: Bool {
        switch self {
        case .journal, .quotas, .duration, .credits, .overage, .reservations: true
        case .rate, .both, .ids, .attempts, .increx, .plans, .customers, .teams, .envoy, .openings: false
        }
    }

    private var hasIDs: Bool { hasJournal || self == .ids || self == .attempts || self == .customers || self == .teams }

    func rule() throws -> Rule {
        let perMinute: Limit = try Limit(tokens: 100, per: 60 * BenchLoad.second, burst: 100)
        if self == .rate { return try Rule(name: "bench", limit: perMinute) }
        if self == .envoy || self == .openings {
            let length: Int64 = self == .envoy ? 60 * BenchLoad.second : BenchLoad.second / 100
            return try Rule(name: "bench", limit: .unlimited)
                .with(quotas: [Quota(tokens: 100, per: .aligned(length), countsRefused: true)])
        }
        let rule = try Rule(name: "bench", limit: Limit(tokens: 10, per: BenchLoad.second, burst: 1_000))
        let included: Int64 = self == .credits || self == .overage ? 0 : 10_000
        let period: Period = self == .duration ? .duration(3_600 * BenchLoad.second) : .calendar(.month)
        var quotas: [Quota] = [try Quota(tokens: included, per: period)]
        if self == .quotas { quotas.append(try Quota(tokens: 1_000, per: .calendar(.day))) }
        if self == .customers {
            return try rule.with(quotas: quotas, plans: [Plan(name: "pro", quotas: quotas)])
                .keeping(Bookkeeping(usageBy: .day, notifyAt: [80, 100]))
        }
        if hasJournal {
            let overage: Int64? = self == .overage ? 10_000 : nil
            return try rule.with(quotas: quotas, overage: overage).keeping(Bookkeeping().journaling(period))
        }
        guard self == .plans else { return try rule.with(quotas: quotas) }
        return try rule.with(plans: [Plan(name: "pro", limit: perMinute)])
    }

    /// What is stored for these keys before their first calls.
    func signUp(_ keys: [[UInt8]]) -> [KeyRequest] {
        guard self == .customers || self == .credits else { return [] }
        return stride(from: 0, to: keys.count, by: 1_000).map { start in
            let items: [KeyRequest.Item] = keys[start...].prefix(1_000).flatMap { (key: [UInt8]) -> [KeyRequest.Item] in
                if self == .credits { return [KeyRequest.Item(key: key, action: .setCredits(10_000))] }
                return [
                    KeyRequest.Item(key: key, action: .plan("pro")), KeyRequest.Item(key: key, action: .startDay(5)),
                ]
            }
            return KeyRequest(rule: "bench", items: items)
        }
    }

    /// The call with this number.
    func call(_ number: UInt64, key: [UInt8], in directory: RuleDirectory) -> Call {
        var bucket: RequestedBucket =
            self == .increx
            ? directory.bucket(window: BenchLoad.window, key: key.span.bytes)
            : directory.bucket(rule: BenchLoad.name.span.bytes, key: key.span.bytes)!
        if self == .plans { bucket = directory.bucket(bucket, plan: "pro")! }
        var call = Call(taking: 1, from: bucket, key: key)
        if self == .teams, case let team = Array("team:".utf8) + key.suffix(3) {
            let ofTeam: RequestedBucket = directory.bucket(rule: BenchLoad.name.span.bytes, key: team.span.bytes)!
            call = Call(taking: [.init(bucket: bucket, key: key, cost: 1), .init(bucket: ofTeam, key: team, cost: 1)])
        }
        if self == .reservations {
            let permit = JointCall.Permit(bucket: bucket, key: key, cost: 2)
            call = Call(reserving: [permit], id: BenchLoad.reservation(number), life: 60 * BenchLoad.second)
        }
        guard hasIDs else { return call }
        call = call.idempotent(by: withUnsafeBytes(of: number) { IdempotencyKey($0.bytes) })
        guard self == .attempts || hasJournal else { return call }
        call = call.attempted(as: Attempt(random: number + 1))
        guard hasJournal else { return call }
        return call.noted(
            try! CallNote(id: BenchLoad.idPrefix + withUnsafeBytes(of: number, Array.init), labels: BenchLoad.labels))
    }

    /// The commit that goes with the call of this number: that of an earlier reservation, which has its answer by now.
    func commit(beside number: UInt64) -> Call? {
        guard self == .reservations, number >= BenchLoad.openReservations else { return nil }
        return Call(ending: BenchLoad.reservation(number - BenchLoad.openReservations), actual: Int64(1))
    }

    /// The id of the reservation that the call with this number makes.
    private static func reservation(_ number: UInt64) -> UInt64 { SplitMix64.mix(number) | 1 }
}
