package import MillraceLimiterCore

// The changes of a key's own terms, its credits and its usage.

extension AccountTable {
    /// Why a request cannot change its keys' terms. An item is judged by the plan and the terms that those before it
    /// would leave.
    func refusal(ofTermsIn request: KeyRequest, rule: UInt64, _ policy: AccountPolicy) -> String? {
        var drafts: [BucketID: (plan: PlanID?, terms: KeyTerms)] = [:]
        var zones: [String: TimeZoneRules] = [:]
        let known: String =
            policy.periods.isEmpty
            ? "it has no quota" : "it counts by \(policy.periods.map(\.name).joined(separator: ", "))"
        func lacking(_ what: String) -> String {
            "rule '\(request.rule)' has no quota \(what), \(known): add one to the rule first"
        }
        for item in request.items {
            let id: BucketID = account(of: item.key.span.bytes, rule: rule)
            var (plan, terms) = drafts[id] ?? (storedPlan(of: id), books.terms(of: id) ?? KeyTerms())
            var shownKey: String { String(decoding: item.key.prefix(80), as: UTF8.self) }
            var tier: AccountPolicy.Tier {
                let place: Int? =
                    plan.flatMap(policy.index) ?? policy.index(of: self.plan(of: item, in: request, policy))
                return policy.tiers[place ?? 0]
            }
            var windowCount: Int { policy.quotas(of: tier, terms).count { !$0.period.isSliding } }
            switch item.action {
            case .plan(let name): plan = name.map(PlanID.init(name:))
            case .credit where policy.periods.allSatisfy(\.isSliding),
                .setCredits where policy.periods.allSatisfy(\.isSliding):
                return lacking("with windows for credits to follow")
            case .credit(let tokens) where terms.credits + tokens > Quota.maximumTokens:
                return "a key can have \(Quota.maximumTokens) credits in all: grant fewer"
            case .startDay(.some) where policy.period(like: .calendar(.month)) == nil: return lacking("per month")
            case .timeZone(.some) where policy.periods.allSatisfy { $0.unit == nil }:
                return lacking("that follows the calendar")
            case .timeZone(let zone?) where books.zones[zone.name] == nil: zones[zone.name] = zone
            case .quotas(let quotas):
                if let odd = quotas.first(where: { policy.period(like: $0.period) == nil }) {
                    return lacking("per \(odd.period.name)")
                }
            case .used(_, let period?) where policy.period(like: period)?.isSliding ?? true:
                return lacking("with windows per \(period.name)")
            case .used where policy.periods.allSatisfy(\.isSliding):
                return lacking("with windows whose usage could be set")
            case .used(_, nil) where windowCount != 1:
                return "key '\(shownKey)' has \(windowCount) quotas with windows: "
                    + "name the period of its usage, as in {\"month\":1234} or --used 1234/month"
            case .newWindow where policy.periods.allSatisfy(\.isSliding): return lacking("with windows to begin")
            case .refund where policy.periods.allSatisfy(\.isSliding): return lacking("with windows to refund to")
            case .until(.at(let time)?, _) where time <= clock.time: return KeyRequest.endInThePast
            case .until(.date(let date)?, _):
                // A draft's zone lacks its offsets.
                let named: TimeZoneRules? = terms.timeZone.flatMap { zones[$0.name] ?? books.zones[$0.name] }
                let zone: TimeZoneRules = named ?? policy.zone(of: tier, terms)
                if zone.beginning(ofDate: date) <= clock.time { return KeyRequest.endInThePast }
            case .until(.windowEnd?, _) where windowCount == 0:
                return
                    "key '\(shownKey)' has no quota with windows: give 'until' a duration or a time"
            default: break
            }
            terms.apply(item.action, policy)
            drafts[id] = (plan, terms)
        }
        guard books.zones.count + zones.count > KeyBooks.maximumZones else { return nil }
        return "keys can have \(KeyBooks.maximumZones) different time zones: use one that another key has"
    }

    mutating func changeTerms(of customer: Customer, by action: KeyRequest.Action, _ policy: AccountPolicy) {
        var own: StoredTerms = books.terms[customer.account] ?? StoredTerms(rule: customer.rule)
        own.terms.apply(action, policy)
        own.hasHadCredits = own.hasHadCredits || own.terms.credits > 0
        if case .timeZone(let zone?) = action { books.zones[zone.name] = zone }
        books.store(own.hasHadCredits || own.terms != KeyTerms() ? own : nil, as: customer.account)
    }

    /// The time zones that keys have had as their own, by name.
    package var zonesOfKeys: [TimeZoneRules] { books.zones.values.sorted { $0.name < $1.name } }

    /// Replaces their offsets. Open windows keep their ends.
    package mutating func renew(_ zones: [TimeZoneRules]) {
        for zone in zones where books.zones[zone.name] != nil { books.zones[zone.name] = zone }
    }

    /// Sets the usage of a window, and returns the one that it replaces. What was lent or reserved before does not come
    /// back to it.
    mutating func setUsage(of customer: Customer, in terms: CounterTerms, to used: Int64) -> Quota? {
        var window: Window = window(terms, at: clock)
        let replaced: Quota? = window.usage
        holds.update(of: customer.account) { $0.forget(counter: terms.id, since: window.counter.start) }
        // Credits have paid for the last tokens, so those go first.
        window.fromCredits = max(0, window.fromCredits - max(0, window.counter.used - used))
        (window.counter.used, window.counter.start) = (used, clock.time)
        store(window, of: customer)
        return replaced
    }
}

extension KeyTerms {
    fileprivate mutating func apply(_ action: KeyRequest.Action, _ policy: AccountPolicy) {
        switch action {
        case .credit(let tokens): credits = max(0, credits + tokens)
        case .setCredits(let tokens): credits = tokens
        case .startDay(let day): startDay = day
        case .timeZone(let zone): timeZone = zone?.withoutOffsets
        case .quotas(let own):
            var seen: Set<Period> = []
            quotas = own.map { $0.with(policy.period(like: $0.period)!.plain, countsRefused: false) }.filter {
                seen.insert($0.period).inserted
            }
        case .show, .reset, .block, .plan, .grant, .used, .until, .newWindow, .refund, .erase: break
        }
    }
}

extension Period {
    /// For an error.
    var name: String {
        let units: [(name: String, ms: Int64)] = [
            ("d", 86_400_000), ("h", 3_600_000), ("m", 60_000), ("s", 1_000), ("ms", 1),
        ]
        let ms: Int64 = length / 1_000_000
        return unit?.name ?? units.first { ms % $0.ms == 0 }.map { "\(ms / $0.ms)\($0.name)" }!
            + (isSliding ? " (sliding)" : "")
    }
}
