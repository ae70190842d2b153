/// A rule as accounts need it: the limits of each plan, with what the plan does not name filled in.
package final class AccountPolicy: Sendable {
    /// The limits of the keys that have one plan, or none.
    package final class Tier: Sendable {
        package let id: PlanID
        package let name: String?
        /// Nil if there is no rate.
        package let limit: Limit?
        package let quotas: [Quota]
        package let overage: Int64?
        package let isUnlimited: Bool
        /// Whether a quota's refusal may cause a notice.
        let hasNotices: Bool
        /// Whether a quota of 0 is a ban. Otherwise its keys are prepaid, and a refusal asks for credits.
        let bansWithoutTokens: Bool

        init(
            id: PlanID, name: String? = nil, limit: Limit?, quotas: [Quota], overage: Int64?, isUnlimited: Bool = false,
            hasAddresses: Bool = false, of rule: Rule
        ) {
            bansWithoutTokens = hasAddresses || rule.bookkeeping.billsNobody
            (hasNotices, self.overage) = (rule.bookkeeping.hasNotices, overage)
            (self.id, self.name, self.limit, self.quotas, self.isUnlimited) = (id, name, limit, quotas, isUnlimited)
        }
    }

    /// The rule's own limits come first.
    package let tiers: [Tier]
    /// The periods of all plans. A key's usage is counted in each, so that it stays when its plan changes.
    package let periods: [Period]
    /// The ``Period/counter`` of each.
    package let counters: [UInt64]
    /// Nil for a shadow rule, whose lock-outs would act as soon as it is enforced.
    package let blockFor: Int64?
    /// Borrowed tokens would be lost in a crash, and leave it open whether a refusal must block the key.
    package let lendsQuotas: Bool
    /// See ``Rule/isMeter``. Only proposers may ask: the log lends what an entry wants.
    package let isMeter: Bool
    /// Whether a key can have a rate that ``BucketTerms/hasRareTokens``, and so is not lent.
    package let hasSlowRates: Bool
    package let rememberIdsFor: Int64?
    package let name: String
    package let bookkeeping: Bookkeeping
    /// The ``Period/counter`` whose usage the journal explains; nil if the rule has no journal.
    package let journal: UInt64?
    /// For each of ``periods``, how long after its end a window is kept, in nanoseconds.
    package let spans: [Int64]
    /// The same rule with the shorter ``spans`` of visitors; nil if they are not shorter.
    package let ofVisitors: AccountPolicy?
    /// Whether its windows also count the requests under plans without quotas.
    package let countsAllPlans: Bool
    /// Whether a quota's refusal may cause a notice.
    package let notifiesOfRefusals: Bool
    /// Whether any key can have a rate.
    package let hasRates: Bool
    /// Whether calls over the rate wait for a turn without asking for that.
    package let delaysCalls: Bool
    /// Whether no call may move it to the log.
    package let staysWithOwners: Bool
    private let reserveForCritical: Int
    /// The narrowest ranges come first.
    private let addresses: [(range: AddressRange, plan: PlanID)]

    /// The names of the rules that Envoy's domains become begin with this.
    package static let prefixOfDomains: String = "envoy."

    /// Unless it `keepsLong`, all keys have the spans of visitors. So do those of Envoy's domains.
    ///
    /// If it `reportsCaps`, a plan with `overage: 0` has no overage, and so no cap that a key could reach.
    package init(_ rule: Rule, keepsLong: Bool = true, countsAllPlans: Bool = true, reportsCaps: Bool = true) {
        self.countsAllPlans = countsAllPlans
        func allowed(_ overage: Int64?) -> Int64? { reportsCaps && overage == 0 ? nil : overage }
        let own = Tier(
            id: .none, limit: rule.limitsRate ? rule.limit : nil, quotas: rule.quotas, overage: allowed(rule.overage),
            of: rule)
        let others: [Tier] = rule.plans.map { plan in
            Tier(
                id: PlanID(name: plan.name), name: plan.name, limit: plan.isUnlimited ? nil : plan.limit ?? own.limit,
                quotas: plan.isUnlimited ? [] : plan.quotas ?? own.quotas,
                overage: allowed(plan.overage ?? (plan.quotas == nil && !plan.isUnlimited ? own.overage : nil)),
                isUnlimited: plan.isUnlimited, hasAddresses: !plan.addresses.isEmpty, of: rule)
        }
        (tiers, periods, blockFor) = ([own] + others, rule.periods, rule.shadow ? nil : rule.blockFor)
        (name, bookkeeping, counters) = (rule.name, rule.bookkeeping, periods.map(\.counter))
        let longest: Int64 = periods.longestWithWindows.map(rule.bookkeeping.span) ?? 0
        let brief: [Int64] = periods.map { period in
            max(
                rule.bookkeeping.span(of: period),
                period.unit != nil && period.unit == rule.bookkeeping.usageBy ? longest : 0)
        }
        // A rule with a journal bills all its keys.
        let billsAll: Bool = rule.bookkeeping.journal != nil
        let isLong: Bool = keepsLong && (billsAll || !rule.name.hasPrefix(AccountPolicy.prefixOfDomains))
        spans = isLong ? zip(periods, brief).map { max($1, rule.bookkeeping.usualSpan(of: $0)) } : brief
        ofVisitors = billsAll || spans == brief ? nil : AccountPolicy(rule, keepsLong: false)
        (lendsQuotas, rememberIdsFor) = (blockFor == nil && !rule.exact, rule.rememberIdsFor)
        (staysWithOwners, reserveForCritical) = (rule.countedBy == .owners, rule.reserveForCritical)
        (delaysCalls, journal) = (rule.onLimit != .reject, rule.journalPeriod?.counter)
        isMeter = rule.isMeter
        notifiesOfRefusals = rule.bookkeeping.hasNotices || reportsCaps && tiers.contains { $0.overage != nil }
        hasSlowRates =
            !rule.lends
            && (tiers.compactMap(\.limit) + rule.overrides.map(\.limit)).contains { BucketTerms($0).hasRareTokens }
        hasRates = tiers.contains { $0.limit != nil } || !rule.overrides.isEmpty
        addresses = rule.plans.flatMap { plan in plan.addresses.map { (range: $0, plan: PlanID(name: plan.name)) } }
            .sorted { $0.range.length > $1.range.length }
    }

    /// A bucket with one of its rates, of which nothing is used.
    package func standing(under limit: Limit) -> RateStanding {
        let reserve: Int64 = limit.part(percent: reserveForCritical) ?? 0
        return RateStanding(terms: BucketTerms(limit, criticalReserve: reserve), burst: limit.burst)
    }

    /// The index of a plan in ``tiers``; nil if the rule has no such plan.
    package func index(of plan: PlanID) -> Int? {
        // In a debug build, `firstIndex` allocates memory.
        for i in 0..<tiers.count where tiers[i].id == plan { return i }
        return nil
    }

    /// The name of a plan; nil for the rule's own limits, and if it has no such plan.
    package func name(of plan: PlanID) -> String? { index(of: plan).flatMap { tiers[$0].name } }

    /// The period that a user means. `15m` also names an aligned or a sliding one, and `hour` a sliding hour.
    package func period(like named: Period) -> Period? {
        periods.first { $0.counter == named.counter }
            ?? periods.first { $0.length == named.length && ($0.isSliding || $0.unit == nil && named.unit == nil) }
    }

    /// The quotas of a key with terms of its own. Those for periods that the rule has lost do not count.
    package func quotas(of tier: Tier, _ terms: KeyTerms) -> [Quota] {
        let own: [Quota] = terms.quotas.compactMap { quota in
            let like: Quota? = tier.quotas.first { $0.period.counter == quota.period.counter }
            let period: Period? = like?.period ?? periods.first { $0.counter == quota.period.counter }
            return period.map { quota.with($0, countsRefused: like?.countsRefused ?? false) }
        }
        return own.isEmpty ? tier.quotas : own
    }

    /// Why a request cannot name this plan; nil if it can.
    package func refusal(ofPlan name: String?, rule: String) -> String? {
        guard let name, index(of: PlanID(name: name)) == nil else { return nil }
        let known: [String] = tiers.compactMap(\.name)
        return "rule '\(rule)' has no plan '\(name)': "
            + (known.isEmpty ? "add it to the rule first" : "its plans are \(known.joined(separator: ", "))")
    }

    /// The plan to request for a proxy's visitor. The visitor may have written its key, so that must not count.
    package func plan(ofVisitor address: UInt128?) -> PlanID {
        guard !addresses.isEmpty else { return .none }
        return address.flatMap { address in addresses.first { $0.range.contains(address: address) }?.plan }
            ?? .outsideRanges
    }

    /// The same as ``plan(ofAddress:)``, for the entries of log format 11.
    package func formerPlan(ofAddress key: [UInt8]) -> PlanID {
        AddressRange(key).flatMap { address in addresses.first { $0.range.isPrefix(of: address) }?.plan } ?? .none
    }

    /// The plan of a key that is an address in one of the plans' ranges.
    package func plan(ofAddress key: @autoclosure () -> [UInt8]) -> PlanID {
        guard !addresses.isEmpty, let address = AddressRange(key()) else { return .none }
        return addresses.first { $0.range.contains(address) }?.plan ?? .none
    }
}
