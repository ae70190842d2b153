// The parts of a rule that need an account for each key: quotas, plans and lock-outs (design, section 10).

extension Rule {
    /// How long a key can be blocked, in nanoseconds: from a millisecond to 36 years.
    public static let blockTimes: ClosedRange<Int64> = Period.lengths

    /// Whether its requests are decided by the key's account first.
    public var hasAccounts: Bool { !quotas.isEmpty || !plans.isEmpty || blockFor != nil }

    /// Whether it has a rate of its own. If not, its ``limit`` is ``Limit/unlimited``.
    public var limitsRate: Bool { limit != .unlimited || concurrency == nil && quotas.isEmpty && plans.isEmpty }

    /// Whether it limits tokens, and not only the requests in progress.
    public var limitsTokens: Bool { limitsRate || hasAccounts }

    /// Whether it limits the tokens of any key. If not, a call for tokens is a mistake.
    package var takesTokens: Bool { limitsTokens || !overrides.isEmpty }

    /// Whether it or one of its plans allows overage.
    package var hasOverage: Bool { overage != nil || plans.contains { $0.overage != nil } }

    /// Whether one of its years does not begin on 1 January.
    package var hasShiftedYears: Bool {
        (quotas + plans.flatMap { $0.quotas ?? [] }).contains(where: \.period.isShiftedYear)
    }

    /// The same rule with these quotas and plans. With `blockFor`, a refusal blocks the key for so many nanoseconds.
    /// `planHeader` names the header field in which a reverse proxy says which plan a visitor has.
    public func with(
        quotas: [Quota] = [], plans: [Plan] = [], overage: Int64? = nil, blockFor: Int64? = nil,
        planHeader: String? = nil
    ) throws(RuleError) -> Rule {
        try changed { rule in
            (rule.quotas, rule.plans) = (quotas, plans.sorted { $0.name < $1.name })
            (rule.overage, rule.blockFor, rule.planHeader) = (overage, blockFor, planHeader)
        }
    }

    /// Whether its calls are billed exactly: nothing is lent, and automatic ids count. Any other rule is a guard
    /// (design, "Meters and guards").
    public var isMeter: Bool {
        !lends && (bookkeeping.journal != nil || hasLimitsOfMeter && !name.hasPrefix(AccountPolicy.prefixOfDomains))
    }

    /// Whether only its name, which is like those of Envoy's domains, keeps it from being a meter.
    package var isGuardByName: Bool { !lends && hasLimitsOfMeter && !isMeter }

    private var hasLimitsOfMeter: Bool { blockFor != nil || periods.contains { $0.length > 60_000_000_000 } }

    /// The same rule with another value of ``lends``.
    public func lending(_ lends: Bool = true) throws(RuleError) -> Rule { try changed { $0.lends = lends } }

    /// The same rule, with another life for idempotency keys.
    public func rememberingIds(for life: Int64?) throws(RuleError) -> Rule {
        guard life.map(IdempotencyKey.lives.contains) ?? true else {
            throw RuleError("rule '\(name)': 'rememberIdsFor' must be from 5m to 31d")
        }
        return try changed { $0.rememberIdsFor = life }
    }

    /// The same rule with other settings for past usage, notices and the journal. It must have its quotas already.
    public func keeping(_ bookkeeping: Bookkeeping) throws(RuleError) -> Rule {
        try changed { $0.bookkeeping = bookkeeping }
    }

    /// About the size of its quotas and plans in a message, in bytes.
    package var accountBytes: Int {
        let all: [Quota] = quotas + plans.flatMap { $0.quotas ?? [] }
        return all.reduce(plans.reduce(0) { $0 + 128 + 64 * $1.addresses.count }) { sum, quota in
            if case .calendar(_, let zone, _, _) = quota.period { sum + 96 + 8 * zone.changes.count } else { sum + 18 }
        }
    }

    /// The periods of its quotas, of its plans and of its `usageBy`, one for each counter.
    var periods: [Period] {
        var (all, seen): ([Period], Set<UInt64>) = ((quotas + plans.flatMap { $0.quotas ?? [] }).map(\.period), [])
        if let unit = bookkeeping.usageBy, let longest = all.longestWithWindows {
            let zone: TimeZoneRules = if case .calendar(_, let zone, _, _) = longest { zone } else { .utc }
            all.append(.calendar(unit, zone: zone))
        }
        return all.filter { seen.insert($0.counter).inserted }
    }

    /// The one of its ``periods`` that `journal` names. `15m` also names an aligned one.
    var journalPeriod: Period? {
        guard let named = bookkeeping.journal else { return nil }
        let fitting: [Period] = periods.filter { $0.suitsJournal && $0.unit == named.unit && $0.length == named.length }
        return fitting.first { $0.counter == named.counter } ?? fitting.first
    }

    /// Why its quotas and plans contradict each other or the rest of the rule; nil if they do not.
    var faultOfAccounts: String? {
        if plans.count > Plan.maximumCount { return "\(plans.count) plans, and the maximum is \(Plan.maximumCount)" }
        if let twice = zip(plans, plans.dropFirst()).first(where: { $0.name == $1.name }) {
            return "there are two plans called '\(twice.0.name)': keep one"
        }
        if plans.reduce(0, { $0 + $1.addresses.count }) > Plan.maximumAddresses {
            return "its plans can have at most \(Plan.maximumAddresses) address ranges: store the plans of single keys"
        }
        var owners: [AddressRange.Network: String] = [:]
        for plan in plans {
            for range in plan.addresses {
                guard let other = owners.updateValue(plan.name, forKey: range.network), other != plan.name else {
                    continue
                }
                return "the plans '\(other)' and '\(plan.name)' both have the addresses \(range): keep them in one"
            }
        }
        for list in ([quotas] + plans.compactMap(\.quotas)).map({ $0.map(\.period) }) {
            if Set(list.map(\.counter)).count < list.count {
                return "two quotas have the same period: keep the smaller one"
            }
            // Answers and a key's own quotas name such periods by their length alone.
            if list.contains(where: { $0.unit == nil && !$0.isSliding && list.contains(.sliding($0.length)) }) {
                return "a sliding and a fixed quota have the same period: keep one, or use a unit of the calendar"
            }
        }
        if periods.contains(where: \.isSliding),
            (quotas + plans.flatMap { $0.quotas ?? [] }).contains(where: \.countsRefused)
        {
            return "refused requests would also fill its sliding quota: omit 'countsRefused', or use two rules"
        }
        if let fault = Rule.fault(ofOverage: overage, after: quotas) { return fault }
        for plan in plans {
            guard let fault = Rule.fault(ofOverage: plan.overage, after: plan.quotas ?? quotas) else { continue }
            return "plan '\(plan.name)': \(fault)"
        }
        if periods.count > Quota.maximumPeriods {
            return "its quotas can have at most \(Quota.maximumPeriods) different periods"
        }
        if bookkeeping != .standard, periods.allSatisfy(\.isSliding) {
            return "'keepWindows', 'usageBy', 'journal' and notices need a quota with windows: add one, or omit them"
        }
        if bookkeeping.billsNobody, hasOverage || bookkeeping.journal != nil {
            return "'keepWindows: 0' says that it bills nobody, but it has "
                + "\(hasOverage ? "'overage'" : "a 'journal'"): omit one of them"
        }
        if let named = bookkeeping.journal, journalPeriod == nil {
            let known: [String] = periods.filter(\.suitsJournal).map(\.name)
            return "it has no quota with windows per \(named.name) for its 'journal': "
                + (known.isEmpty
                    ? "add one that lasts a second or more"
                    : "name one of its periods: \(known.joined(separator: ", "))")
        }
        if let blockFor, !Rule.blockTimes.contains(blockFor) { return "'blockFor' must be from 1 ms to 36 years" }
        if blockFor != nil, !limitsRate, quotas.isEmpty, plans.isEmpty, overrides.isEmpty {
            return "only a rate or a quota can block a key: add one, or omit 'blockFor'"
        }
        if let planHeader, !KeySource.isHeaderName(planHeader) {
            return "'\(planHeader.prefix(80))' is not the name of a header: write only the name, such as X-Plan"
        }
        if planHeader != nil, plans.isEmpty { return "'planFrom' needs plans: add some, or omit it" }
        guard !quotas.isEmpty, !limitsRate else { return nil }
        if onIsolation == .share { return "only a rate can be shared: add one, or use onIsolation: deny or allow" }
        if onLimit != .reject { return "requests can wait only for a rate: add one, or use onLimit: reject" }
        return reserveForCritical > 0 ? "only a rate keeps tokens for critical requests: add one, or keep none" : nil
    }

    private static func fault(ofOverage overage: Int64?, after quotas: [Quota]) -> String? {
        guard let overage else { return nil }
        guard (0...Overage.unlimited).contains(overage) else {
            return "'overage' must be 0 to \(Quota.maximumTokens) tokens, or unlimited, not \(overage)"
        }
        if quotas.allSatisfy(\.period.isSliding) {
            return "'overage' needs a quota with windows, for the included amount: add one, such as 0/month"
        }
        return quotas.contains(where: \.countsRefused)
            ? "refused requests would be billed as overage: omit 'countsRefused' or 'overage'" : nil
    }
}

extension Period {
    /// A line names its window by the second in which that begins.
    package var suitsJournal: Bool { !isSliding && length >= 1_000_000_000 }

    /// For an error.
    package var name: String {
        let units: [(name: String, ms: Int64)] = [
            ("d", 86_400_000), ("h", 3_600_000), ("m", 60_000), ("s", 1_000), ("ms", 1),
        ]
        let ms: Int64 = length / 1_000_000
        return unit?.name ?? units.first { ms % $0.ms == 0 }.map { "\(ms / $0.ms)\($0.name)" }!
            + (isSliding ? " (sliding)" : "")
    }
}
