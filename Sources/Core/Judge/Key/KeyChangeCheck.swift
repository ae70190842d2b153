package import MillraceLimiterCore

/// Says why an operator's request cannot be carried out. A request changes all of its keys or none, so this comes
/// first.
package struct KeyChangeCheck {
    private let request: KeyRequest
    private let policy: AccountPolicy
    private let now: Moment
    /// The time zones that keys have, by their names.
    private let zones: [String: TimeZoneRules]

    package static let maximumZones: Int = 4_096

    package init(of request: KeyRequest, under policy: AccountPolicy, zones: [String: TimeZoneRules], at now: Moment) {
        (self.request, self.policy, self.zones, self.now) = (request, policy, zones, now)
    }

    /// Nil if all changes can be made. `account` loads the key of the item with this number.
    package func refusal(loading account: (Int) -> Account) -> String? {
        refusalOfPlansAndGrants(loading: account) ?? refusalOfTerms(loading: account) ?? refusalOfNewWindows
    }

    /// All changes of a request have one time, and rows that end at one time cannot be told apart.
    private var refusalOfNewWindows: String? {
        let keys: [[UInt8]] = request.items.filter { $0.action == .newWindow }.map(\.key)
        guard !now.semantics.lacksRows, Set(keys).count < keys.count else { return nil }
        return "one request can begin only one new window of a key: name each key once"
    }

    private func plan(of item: KeyRequest.Item) -> PlanID { KeyChanges(at: now).plan(of: item, in: request, policy) }

    private func refusalOfPlansAndGrants(loading load: (Int) -> Account) -> String? {
        var granted: Amount = .zero
        for (i, item) in request.items.enumerated() {
            switch item.action {
            case .plan(let name), .until(_, let name):
                if let reason = policy.refusal(ofPlan: name, rule: request.rule) { return reason }
            default: break
            }
            guard case .grant(let tokens) = item.action else { continue }
            granted += tokens
            let account: Account = load(i)
            let all: ShortList<CounterTerms> = account.counters(requesting: plan(of: item), at: now.time)
            let quotas: [CounterTerms] = all.filter(\.hasWindows)
            if quotas.isEmpty, all.first?.tokens != nil {
                return "a sliding quota has no window to add tokens to: reset the key, or give it a quota of its own"
            }
            if quotas.isEmpty { return "the key has no quota to add tokens to: reset it, or give it another plan" }
            for terms in quotas
            where (granted + account.window(terms, at: now).counter.granted).value > Quota.maximumTokens {
                return "a window can be granted \(Quota.maximumTokens) tokens in all: grant fewer"
            }
        }
        return nil
    }

    /// An item is judged by the plan and the terms that those before it would leave.
    private func refusalOfTerms(loading load: (Int) -> Account) -> String? {
        var drafts: [BucketID: (plan: PlanID?, terms: KeyTerms)] = [:]
        var newZones: [String: TimeZoneRules] = [:]
        for (i, item) in request.items.enumerated() {
            let account: Account = load(i)
            var (stored, terms) =
                drafts[account.id] ?? (account.storedPlan(at: now.time), account.ownTerms ?? KeyTerms())
            let tier: Int = stored.flatMap(policy.index) ?? policy.index(of: plan(of: item)) ?? 0
            // A draft's zone lacks its offsets.
            let zone: TimeZoneRules? = terms.timeZone.flatMap { newZones[$0.name] ?? zones[$0.name] }
            if let reason = refusal(of: item, in: policy.tiers[tier], terms, zone: zone) { return reason }
            if case .plan(let name) = item.action { stored = name.map(PlanID.init(name:)) }
            if case .timeZone(let zone?) = item.action, zones[zone.name] == nil { newZones[zone.name] = zone }
            terms.apply(item.action, policy)
            drafts[account.id] = (stored, terms)
        }
        guard zones.count + newZones.count > KeyChangeCheck.maximumZones else { return nil }
        return "keys can have \(KeyChangeCheck.maximumZones) different time zones: use one that another key has"
    }

    private func refusal(of item: KeyRequest.Item, in tier: AccountPolicy.Tier, _ terms: KeyTerms, zone: TimeZoneRules?)
        -> String?
    {
        var shownKey: String { String(decoding: item.key.prefix(80), as: UTF8.self) }
        var windowCount: Int { policy.quotas(of: tier, terms).count { !$0.period.isSliding } }
        let lacksWindows: Bool = policy.periods.allSatisfy(\.isSliding)
        switch item.action {
        case .credit where lacksWindows, .setCredits where lacksWindows:
            return lacking("with windows for credits to follow")
        case .credit(let tokens) where terms.credits + tokens > Quota.maximumTokens:
            return "a key can have \(Quota.maximumTokens) credits in all: grant fewer"
        case .cap(.some) where lacksWindows: return lacking("with windows for overage to follow")
        case .startMonth(.some) where policy.period(like: .calendar(.year)) == nil: return lacking("per year")
        case .startDay(.some) where terms.startMonth == nil && policy.period(like: .calendar(.month)) == nil:
            guard policy.period(like: .calendar(.year)) != nil else { return lacking("per month") }
            return "a year needs a month to begin in: give key '\(shownKey)' a 'startMonth' too"
        case .timeZone(.some) where policy.periods.allSatisfy { $0.unit == nil }:
            return lacking("that follows the calendar")
        case .quotas(let quotas):
            return quotas.first { policy.period(like: $0.period) == nil }.map { lacking("per \($0.period.name)") }
        case .used(_, let period?) where policy.period(like: period)?.isSliding ?? true:
            return lacking("with windows per \(period.name)")
        case .used where lacksWindows: return lacking("with windows whose usage could be set")
        case .used(_, nil) where windowCount != 1:
            return "key '\(shownKey)' has \(windowCount) quotas with windows: "
                + "name the period of its usage, as in {\"month\":1234} or --used 1234/month"
        case .replay where policy.journal == nil:
            return "rule '\(request.rule)' has no journal: give it the one that has written these lines"
        case .replay(let line) where max(line.window, line.at ?? 0) > now.time + LostLine.greatestLead:
            return "a line lies in the future of the cluster's clock: look at 'millrace clock'"
        case .replay(let line) where line.details != nil && now.semantics.lacksAudit:
            return "some nodes run an older version, which cannot replay overage: upgrade all nodes"
        case .replay(let line) where line.details.map(isTooLong) == true:
            return "a line's window is longer than the period of the journal of rule '\(request.rule)' allows"
        case .replay(let line): return policy.refusal(ofPlan: line.plan, rule: request.rule)
        case .newWindow where lacksWindows, .thenNewWindow where lacksWindows: return lacking("with windows to begin")
        case .refund where lacksWindows: return lacking("with windows to refund to")
        case .until(.at(let time)?, _) where time <= now.time: return KeyRequest.endInThePast
        case .until(.date(let date)?, _)
        where (zone ?? policy.zone(of: tier, terms)).beginning(ofDate: date) <= now.time:
            return KeyRequest.endInThePast
        case .until(.windowEnd?, _) where windowCount == 0:
            return "key '\(shownKey)' has no quota with windows: give 'until' a duration or a time"
        default: return nil
        }
    }

    /// A window of the calendar can take in a sliver of the one before it.
    private func isTooLong(_ row: JournalLine.Row) -> Bool {
        let length: Int64 = policy.periods.first { $0.counter == policy.journal }?.length ?? 0
        return row.end > max(row.start, now.time) + 2 * length
    }

    private func lacking(_ what: String) -> String {
        let periods: String = policy.periods.map(\.name).joined(separator: ", ")
        let known: String = periods.isEmpty ? "" : ", it counts by \(periods)"
        return "rule '\(request.rule)' has no quota \(what)\(known): leave that out for this rule, or add such a quota"
    }
}
