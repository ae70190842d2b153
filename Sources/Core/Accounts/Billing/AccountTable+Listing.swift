package import MillraceLimiterCore

// The pages of a rule's keys, and their usage, as of the last batch.

extension AccountTable {
    /// A page looks at no more names, so that it does not keep its node from its heartbeats.
    private static let maximumSearched: Int = 32_768
    /// Reading an account counts as so many names, a row as one, and a byte of its key as a 64th.
    private static let costOfAccount: Int = 16

    package func page(_ query: KeyQuery, ofRule name: String) -> KeyAnswer {
        let rule: UInt64 = hash(ofRule: name)
        guard let policy = policies[rule] else { return .noSuchRule }
        if let reason = policy.refusal(ofPlan: query.plan, rule: name) ?? policy.refusal(ofPeriod: query.per) {
            return .refused(reason)
        }
        var page: KeyPage =
            query.key.map { self.page(ofKey: $0, query, rule: rule, policy) } ?? search(query, rule: rule, policy)
        page.isIncomplete =
            keys.hasUnnamedCounters(of: LimitNumber(.rule(rule, plan: .none)))
            || policy.tiers.contains { keysByPlan[StoredPlan(plan: $0.id, rule: 0)] != nil }
        if case .since(let time)? = query.usage {
            let times: [Int64] = policy.periods.filter(query.wants).map {
                retention.missingUntil(of: rule, counter: $0.counter, at: clock.retentionTime)
            }
            page.missingUntil = times.filter { max(time, clock.birth) < $0 }.max()
        }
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

    private func page(ofKey key: [UInt8], _ query: KeyQuery, rule: UInt64, _ policy: AccountPolicy) -> KeyPage {
        var page = KeyPage()
        let id: BucketID = account(of: key.span.bytes, rule: rule)
        if let name = keys.name(of: id, at: clock), let entry = entry(of: id, name, for: query, policy),
            query.lists(entry)
        {
            page.keys = [entry]
        }
        return page
    }

    private func search(_ query: KeyQuery, rule: UInt64, _ policy: AccountPolicy) -> KeyPage {
        var (page, work, last): (KeyPage, Int, BucketID?) = (KeyPage(), 0, query.after?.last)
        let isAtEnd: Bool = keys.customers.scanNames(after: last) { id, name in
            guard work < AccountTable.maximumSearched else { return false }
            work += 1
            if name.rule == rule, !clock.isPast(name.keptUntil), let entry = entry(of: id, name, for: query, policy) {
                guard page.keys.count < query.top else { return false }
                work +=
                    AccountTable.costOfAccount + name.key.count / 64 + (query.usage == nil ? 0 : kept.weight(of: id))
                if query.lists(entry) { page.keys.append(entry) }
            }
            last = id
            return true
        }
        page.next = isAtEnd ? nil : last.map(KeyQuery.Cursor.init(after:))
        return page
    }

    /// Nil if the question is not for this key.
    private func entry(of id: BucketID, _ name: AccountName, for query: KeyQuery, _ policy: AccountPolicy) -> KeyPage
        .Entry?
    {
        guard name.key.withBytes({ $0.starts(with: query.prefix) }), !query.isBlockedOnly || mayBeBlocked(id),
            case let (tier, isStored) = tier(of: id, in: policy, requested: name.plan),
            // An ended window may have had another plan.
            query.plan ?? tier.name == tier.name || query.usage ?? .current != .current
        else { return nil }
        var state = KeyState(
            plan: tier.name, isPlanStored: isStored, blockedUntil: blockedUntil(id, at: clock), limits: [])
        (state.terms, state.planEnd) = (books.terms(of: id) ?? KeyTerms(), planEnd(of: id))
        var usage: [WindowUsage] = []
        for terms in allCounters(of: id, by: .rule(name.rule, plan: tier.id)) {
            let window: Window = window(terms, at: clock)
            if let figures = window.figures {
                state.limits.append(LimitStanding(quota: figures, window.particulars, after: 0, at: clock.time))
            }
            guard let which = query.usage, query.wants(terms.period!) else { continue }
            usage += rows(of: window, which, policy).map { line($0, of: terms, policy) }.datedApart
        }
        if let plan = query.plan { usage.removeAll { $0.plan != plan } }
        return KeyPage.Entry(key: name.key.array, state: state, usage: usage)
    }

    /// The windows of one period that an export has, oldest first.
    private func rows(of window: Window, _ which: KeyQuery.Window, _ policy: AccountPolicy) -> [KeptWindow] {
        let (counter, bill): (UInt64, Bill) = (window.terms.period!.counter, bill(of: window))
        let current = KeptWindow(counter: counter, used: window.counter.used, billed: bill.current)
        let previous = KeptWindow(counter: counter, used: window.counter.previousUsed, billed: bill.previous)
        switch which {
        case .current: return current.used > 0 || window.figures?.end ?? 0 > 0 ? [current] : []
        case .previous: return previous.used > 0 ? [previous] : []
        case .since(let time):
            let older: [KeptWindow] = kept.windows(of: window.terms.account, at: clock) + windows(displacedBy: window)
            let all: [KeptWindow] =
                older.filter { $0.counter == counter && policy.keeps($0, at: clock) } + [previous, current]
            return KeptWindow.ordered(all.filter { $0.used > 0 && $0.billed.end > time })
        }
    }

    private func line(_ row: KeptWindow, of terms: CounterTerms, _ policy: AccountPolicy) -> WindowUsage {
        let (billed, period): (Bill.Window, Period) = (row.billed, terms.period!)
        var line = WindowUsage(period: period, start: billed.start, end: billed.end, used: row.used)
        (line.fromCredits, line.limit) = (billed.fromCredits, billed.limit < 0 ? nil : billed.limit)
        line.plan = policy.index(of: billed.plan).flatMap { policy.tiers[$0].name } ?? books.planNames[billed.plan]
        line.isFinal =
            closing.isClosedToReservations(billed.end, of: period, at: clock)
            || closing.isClosed(billed.end, of: period, at: clock)
                && !holds.hasAny(in: terms.id, before: billed.end)
        return line
    }
}

extension KeyQuery {
    /// Whether it is for the rows of this period. `1h` also names an aligned hour.
    package func wants(_ period: Period) -> Bool {
        !period.isSliding && per.map { $0.unit == period.unit && $0.length == period.length } != false
    }

    /// An export leaves out the keys without rows.
    fileprivate func lists(_ entry: KeyPage.Entry) -> Bool { usage == nil || !entry.usage.isEmpty }
}

extension AccountPolicy {
    /// Why an export cannot name this period; nil if it can.
    fileprivate func refusal(ofPeriod named: Period?) -> String? {
        var query = KeyQuery()
        query.per = named
        guard let named, !periods.contains(where: query.wants) else { return nil }
        let known: [String] = periods.filter { !$0.isSliding }.map(\.name)
        return "rule '\(name)' has no quota with windows per \(named.name): "
            + (known.isEmpty
                ? "add one to the rule first" : "name one of its periods: \(known.joined(separator: ", "))")
    }
}
