package import MillraceLimiterCore

// The pages of a rule's keys, and their usage, as of the last batch.

extension AccountTable {
    /// A page looks at no more names, so that it does not keep its node from its heartbeats.
    private static let maximumSearched: Int = 32_768
    /// Reading an account counts as so many names, and a byte of its key as a 64th.
    private static let costOfAccount: Int = 16

    package func page(_ query: KeyQuery, ofRule name: String) -> KeyAnswer {
        let rule: UInt64 = hash(ofRule: name)
        guard let policy = policies[rule] else { return .noSuchRule }
        if let reason = policy.refusal(ofPlan: query.plan, rule: name) { return .refused(reason) }
        var (page, work, last): (KeyPage, Int, BucketID?) = (KeyPage(), 0, query.after?.last)
        let isAtEnd: Bool = SortedNames(of: keys).scan(after: last) { id, name in
            guard work < AccountTable.maximumSearched else { return false }
            work += 1
            if name.rule == rule, !clock.isPast(name.keptUntil), name.key.withBytes({ $0.starts(with: query.prefix) }),
                !query.isBlockedOnly || mayBeBlocked(id),
                case let (tier, isStored) = tier(of: id, in: policy, requested: name.plan),
                query.plan ?? tier.name == tier.name || query.usage == .previous
            {
                guard page.keys.count < query.top else { return false }
                work += AccountTable.costOfAccount + name.key.count / 64
                let state = KeyState(
                    plan: tier.name, isPlanStored: isStored, blockedUntil: blockedUntil(id, at: clock), limits: [])
                var entry = KeyPage.Entry(key: name.key.array, state: state)
                fill(&entry, of: id, by: .rule(rule, plan: tier.id), policy, usage: query.usage)
                if let plan = query.plan { entry.usage.removeAll { $0.plan != plan } }
                if query.usage == nil || !entry.usage.isEmpty { page.keys.append(entry) }
            }
            last = id
            return true
        }
        page.next = isAtEnd ? nil : last.map(KeyQuery.Cursor.init(after:))
        page.isIncomplete =
            keys.hasUnnamedCounters(of: LimitNumber(.rule(rule, plan: .none)))
            || policy.tiers.contains { keysByPlan[StoredPlan(plan: $0.id, rule: 0)] != nil }
        return .listed(page)
    }

    /// The number of keys for which a plan is stored. Those of earlier releases count for each rule with such a plan.
    package func keyCount(onPlan name: String, ofRule rule: String) -> Int {
        [hash(ofRule: rule), 0].reduce(0) {
            $0 + (keysByPlan[StoredPlan(plan: PlanID(name: name), rule: $1)] ?? 0)
        }
    }

    package func terms(of key: [UInt8], rule: String) -> KeyTerms {
        books.terms(of: account(of: key.span.bytes, rule: hash(ofRule: rule))) ?? KeyTerms()
    }

    private func fill(
        _ entry: inout KeyPage.Entry, of account: BucketID, by limits: AccountLimits, _ policy: AccountPolicy,
        usage: KeyQuery.Window?
    ) {
        entry.state.terms = books.terms(of: account) ?? KeyTerms()
        for terms in allCounters(of: account, by: limits) {
            let window: Window = window(terms, at: clock)
            if let figures = window.figures {
                entry.state.limits.append(LimitStanding(quota: figures, window.particulars, after: 0, at: clock.time))
            }
            guard let usage, let line = line(of: window, usage, account: account, policy) else { continue }
            entry.usage.append(line)
        }
    }

    private func line(of window: Window, _ which: KeyQuery.Window, account: BucketID, _ policy: AccountPolicy)
        -> WindowUsage?
    {
        let used: Int64 = which == .current ? window.counter.used : window.counter.previousUsed
        guard let period = window.terms.period, !period.isSliding,
            used > 0 || which == .current && window.figures?.end ?? 0 > 0
        else { return nil }
        let billed: Bill.Window = which == .current ? bill(of: window).current : bill(of: window).previous
        var line = WindowUsage(period: period, start: billed.start, end: billed.end, used: used)
        (line.fromCredits, line.limit) = (billed.fromCredits, billed.limit < 0 ? nil : billed.limit)
        line.plan = policy.index(of: billed.plan).flatMap { policy.tiers[$0].name } ?? books.planNames[billed.plan]
        line.isFinal =
            closing.isClosedToReservations(billed.end, of: period, at: clock)
            || closing.isClosed(billed.end, of: period, at: clock)
                && !reservations.hasAny(of: account) {
                    $0.parts.contains { $0.counters.contains(window.terms.id) && $0.time < billed.end }
                }
        return line
    }
}
