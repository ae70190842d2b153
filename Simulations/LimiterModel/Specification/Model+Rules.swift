import Foundation
import Synchronization

// Rules, as docs/reference/rules.md describes them.

extension Model {
    package struct Rate: Hashable, Sendable {
        package var tokens: Int
        package var seconds: Int
        package var burst: Int

        package init(_ tokens: Int, per seconds: Int, burst: Int? = nil) {
            (self.tokens, self.seconds, self.burst) = (tokens, seconds, burst ?? tokens)
        }

        var perSecond: Double { Double(tokens) / Double(seconds) }
        /// How long it can be in debt: for an hour of its refill, or for its burst if that is more.
        var longestDebt: Double { max(3_600, Double(burst) / perSecond) }

        func canOwe(_ cost: Int) -> Bool { Double(cost - burst) / perSecond <= longestDebt }
    }

    package enum Unit: String, CaseIterable, Sendable {
        case minute, hour, day, week, month, year

        fileprivate var length: Double {
            switch self {
            case .minute: 60
            case .hour: 3_600
            case .day: 86_400
            case .week: 7 * 86_400
            case .month: 30 * 86_400
            case .year: 365 * 86_400
            }
        }
    }

    package enum Period: Hashable, Sendable {
        case calendar(Unit, zone: String = "UTC", startDay: Int = 1, startMonth: Int = 1)
        case duration(Double)
        case aligned(Double)
        case sliding(Double)

        /// Periods that differ only in their zone or start day share their usage.
        typealias Counter = Period
        var counter: Counter { if case .calendar(let unit, _, _, _) = self { .calendar(unit) } else { self } }

        var zone: String { if case .calendar(_, let zone, _, _) = self { zone } else { "UTC" } }

        /// Whether its windows are there without a request.
        var isFixed: Bool { if case .duration = self { false } else { !slides } }
        var slides: Bool { if case .sliding = self { true } else { false } }

        /// Its usual length. That of a month is April's.
        var length: Double {
            switch self {
            case .duration(let length), .aligned(let length), .sliding(let length): length
            case .calendar(let unit, _, _, _): unit.length
            }
        }

        /// For how long after its end a window of an address is kept by default.
        var briefTime: Double { (length < 7 * 86_400 ? 1 : 3) * length }

        func window(at time: Double) -> Range<Double> {
            switch self {
            case .duration(let length), .sliding(let length): return time..<time + length
            case .aligned(let length): return floor(time / length) * length..<floor(time / length + 1) * length
            case .calendar(let unit, let zone, let startDay, let startMonth):
                return Period.known.withLock { known in
                    if let window = known[self]?.last(where: { $0.contains(time) }) { return window }
                    let window: Range<Double> = Period.window(
                        at: time, of: unit, in: zone, from: startDay, month: startMonth)
                    known[self] = Array(known[self, default: []].suffix(7)) + [window]
                    return window
                }
            }
        }

        /// The last windows of each calendar. Foundation would take most of a script's time.
        private static let known = Mutex<[Period: [Range<Double>]]>([:])

        private static func window(at time: Double, of unit: Unit, in zone: String, from startDay: Int, month: Int)
            -> Range<Double>
        {
            var calendar = Calendar(identifier: .gregorian)
            (calendar.timeZone, calendar.firstWeekday) = (TimeZone(identifier: zone)!, startDay % 7 + 1)
            let part: Calendar.Component = [.minute, .hour, .day, .weekOfYear, .month, .year][
                Unit.allCases.firstIndex(of: unit)!]
            let whole: DateInterval = calendar.dateInterval(of: part, for: Date(timeIntervalSince1970: time))!
            guard unit == .month || unit == .year else {
                return whole.start.timeIntervalSince1970..<whole.end.timeIntervalSince1970
            }
            let starts: [Double] = (-1...1).map { windows in
                let months: Int = unit == .year ? 12 * windows + month - 1 : windows
                let first: Date = calendar.date(byAdding: .month, value: months, to: whole.start)!
                let day: Int = min(startDay, calendar.range(of: .day, in: .month, for: first)!.count)
                return calendar.date(byAdding: .day, value: day - 1, to: first)!.timeIntervalSince1970
            }
            return time < starts[1] ? starts[0]..<starts[1] : starts[1]..<starts[2]
        }
    }

    package struct Quota: Hashable, Sendable {
        package var tokens: Int
        package var period: Period
        package var countsRefused: Bool

        package init(_ tokens: Int, per period: Period, countsRefused: Bool = false) {
            (self.tokens, self.period, self.countsRefused) = (tokens, period, countsRefused)
        }
    }

    /// A plan replaces the limits that it names.
    package struct Plan: Hashable, Sendable {
        package var rate: Rate?
        package var quotas: [Quota]?
        /// With nil, it keeps the rule's overage if it keeps the rule's quotas.
        package var overage: Int?
        package var isUnlimited: Bool = false
        /// The first byte of the addresses that have it.
        package var network: Int?

        package init(rate: Rate? = nil, quotas: [Quota]? = nil) { (self.rate, self.quotas) = (rate, quotas) }
    }

    /// The limits of one key.
    struct Limits {
        var plan: String?
        var askedPlan: String?
        var rate: Rate?
        var quotas: [Quota] = []
        /// What it may use after its longest quota and its credits.
        var overage: Int?
        /// Whether its keys buy credits if their quota is 0. A range of addresses buys none.
        var sellsCredits: Bool = true
        /// The periods of all plans, with the tokens of those that this one has.
        var periods: [(period: Period, tokens: Int?)] = []

        /// The quotas that have windows, and the one after which credits are spent.
        var fixedQuotas: [Quota] { quotas.filter { !$0.period.slides } }
        var longest: Period? { fixedQuotas.map(\.period).max { $0.length < $1.length } }

        /// The periods in which its calls count. A plan without quotas has nothing to slide.
        var counting: [(period: Period, tokens: Int?)] {
            quotas.isEmpty ? periods.filter { !$0.period.slides } : periods
        }
    }

    /// The overage of a plan that refuses nothing.
    static let unlimited: Int = 1 << 60

    /// What a key has of its own, under any plan.
    struct Terms: Equatable {
        var startDay: Int?
        var startMonth: Int?
        var zone: String?
        var quota: Quota?
        var cap: Int?

        func adjusted(_ period: Period) -> Period {
            guard case .calendar(let unit, let usual, let day, let month) = period else { return period }
            if unit == .year, let startMonth {
                return .calendar(unit, zone: zone ?? usual, startDay: startDay ?? day, startMonth: startMonth)
            }
            return .calendar(
                unit, zone: zone ?? usual, startDay: unit == .month ? startDay ?? day : day, startMonth: month)
        }
    }

    package struct Rule: Hashable, Sendable {
        package var name: String
        package var rate: Rate?
        package var quotas: [Quota]
        package var plans: [String: Plan]
        package var overage: Int?
        package var blockFor: Double?
        package var overrides: [String: Rate] = [:]
        package var delay: Double?
        package var isShadow: Bool = false
        package var criticalPercent: Int = 0
        package var rememberIdsFor: Double = 86_400
        package var keepWindows: Int?
        package var countsDays: Bool = false
        /// Shares of a quota in percent, in ascending order.
        package var notifyAt: [Int] = []
        /// Balances, in descending order.
        package var notifyAtCredits: [Int] = []
        /// The period of its journal. If it lacks that one, its longest is meant.
        package var journal: Period?
        /// Fields that must change no answer on a healthy cluster, as a file has them.
        package var otherFields: [String] = []

        package init(
            _ name: String, rate: Rate? = nil, quotas: [Quota] = [], plans: [String: Plan] = [:],
            blockFor: Double? = nil
        ) {
            (self.name, self.rate, self.quotas, self.plans, self.blockFor) = (name, rate, quotas, plans, blockFor)
        }

        /// The same with `lend: true`, unless it says `exact`.
        package var lending: Rule {
            var rule: Rule = self
            if !otherFields.contains("exact: true"), !otherFields.contains("lend: true") {
                rule.otherFields.append("lend: true")
            }
            return rule
        }

        var hasAccounts: Bool { !quotas.isEmpty || !plans.isEmpty || blockFor != nil }
        var hasRates: Bool { rate != nil || !overrides.isEmpty || plans.values.contains { $0.rate != nil } }
        var allQuotas: [Quota] { quotas + plans.keys.sorted().flatMap { plans[$0]!.quotas ?? [] } }

        /// The longest period that has windows, under any plan.
        private var longest: Period? { allQuotas.map(\.period).filter { !$0.slides }.max { $0.length < $1.length } }

        /// The period that its file names for the journal.
        package var journalPeriod: Period? {
            journal.flatMap { keptTime(of: $0.counter) == nil ? longest?.counter : $0.counter }
        }

        /// For how long after its end a window is kept at least. Nil if the rule has no such windows.
        func keptTime(of per: Period.Counter) -> Double? {
            let like: Period? =
                countsDays && per == .calendar(.day)
                ? [per, longest ?? per].max { $0.length < $1.length }
                : allQuotas.first { $0.period.counter == per }?.period
            let days: Double = keepWindows != nil || per.length < 86_400 ? 0 : per.length < 7 * 86_400 ? 40 : 400
            return like.map {
                max(days * 86_400, keepWindows == nil ? $0.briefTime : Double(max(1, keepWindows!)) * $0.length)
            }
        }

        /// A plan's name if the rule has that plan.
        func known(_ plan: String?) -> String? { plan.flatMap { plans[$0] == nil ? nil : $0 } }

        func plan(ofAddress key: String) -> String? {
            plans.first { $0.value.network.map { key.hasPrefix("\($0).") } == true }?.key
        }

        func limits(of key: String, plan name: String?, terms: Terms = Terms()) -> Limits {
            let plan: Plan? = name.flatMap { plans[$0] }
            var limits = Limits(plan: name)
            limits.sellsCredits = keepWindows != 0 && plan?.network == nil
            if plan?.isUnlimited != true {
                (limits.rate, limits.quotas) = (overrides[key] ?? plan?.rate ?? rate, plan?.quotas ?? quotas)
                limits.overage = (plan?.overage ?? (plan?.quotas == nil ? overage : nil)).flatMap {
                    $0 == 0 ? nil : min($0, terms.cap ?? $0)
                }
            }
            let counted: [Quota] = allQuotas + (countsDays ? [Quota(0, per: .calendar(.day, zone: longest!.zone))] : [])
            if let own = terms.quota,
                let like = (limits.quotas + counted).first(where: { $0.period.counter == own.period.counter })
            {
                limits.quotas = [
                    Quota(
                        own.tokens, per: like.period, countsRefused: limits.quotas.contains(like) && like.countsRefused)
                ]
            }
            for i in limits.quotas.indices { limits.quotas[i].period = terms.adjusted(limits.quotas[i].period) }
            limits.periods = limits.quotas.map { ($0.period, $0.tokens) }
            for period in counted.map(\.period)
            where !limits.periods.contains(where: { $0.period.counter == period.counter }) {
                limits.periods.append((terms.adjusted(period), nil))
            }
            return limits
        }

        /// What a request may use of a burst. The part for critical ones is rounded up, but is never all of it.
        func burst(of rate: Rate, isCritical: Bool) -> Int {
            isCritical ? rate.burst : max(1, rate.burst - (rate.burst * criticalPercent + 99) / 100)
        }

        /// Whether a charge is too large for its rate, whatever its key's state is.
        func rejects(charge permit: Permit) -> Bool {
            !isShadow && !hasAccounts && !(overrides[permit.key] ?? rate!).canOwe(permit.cost)
        }

        /// A higher cost can never pass, whatever the key's plan is.
        private func largestCost(of key: String, isCritical: Bool) -> Int {
            guard hasAccounts else { return burst(of: overrides[key] ?? rate!, isCritical: isCritical) }
            guard !quotas.contains(where: \.countsRefused) else { return .max }
            return ([nil] + plans.keys.map(Optional.some)).map { plan in
                limits(of: "", plan: plan).rate.map { ([$0] + overrides.values).map(\.burst).max()! } ?? .max
            }.max()!
        }

        func rejects(_ permit: Permit, isCritical: Bool) -> Bool {
            !isShadow && permit.cost > largestCost(of: permit.key, isCritical: isCritical)
        }
    }
}
