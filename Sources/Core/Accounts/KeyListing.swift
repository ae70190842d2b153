import MillraceJudge
package import MillraceLimiterCore
import MillraceTables

/// A page of a rule's keys, or of their usage, as of the last batch.
struct KeyListing {
    private let query: KeyQuery
    private let rule: UInt64
    private let policy: AccountPolicy
    private let books: Books
    private var now: Moment { books.now }

    /// A page does no more work, so that it does not keep its node from its heartbeats. Skipping a key of another rule
    /// counts as 1.
    private static let maximumWork: Int = 1 << 19
    /// A name and a row each count as so many, and a byte of a key as a quarter.
    private static let costOfName: Int = 16
    private static let costOfAccount: Int = 256

    /// Nil if there is no such rule.
    init?(_ query: KeyQuery, ofRule name: String, in books: Books) {
        rule = books.now.hash(ofRule: name)
        guard let policy = books.rules.policies[rule] else { return nil }
        (self.query, self.policy, self.books) = (query, policy, books)
    }

    func page(_ retention: Retention) -> KeyAnswer {
        if let reason = policy.refusal(ofPlan: query.plan, rule: policy.name) ?? policy.refusal(ofPeriod: query.per) {
            return .refused(reason)
        }
        var page: KeyPage = query.key.map(page(ofKey:)) ?? search()
        page.isIncomplete =
            books.store.keys.hasUnnamedCounters(of: LimitNumber(rule: rule))
            || policy.tiers.contains { books.store.keysByPlan[StoredPlan(plan: $0.id, rule: 0)] != nil }
        if case .since(let time)? = query.usage {
            let times: [Int64] = policy.periods.filter(query.wants).map {
                max(
                    retention.missingUntil(of: rule, counter: $0.counter, at: now.clock.retentionTime),
                    visitorsMissingUntil(in: $0))
            }
            page.missingUntil = times.filter { max(time, now.clock.birth) < $0 }.max()
        }
        return .listed(page)
    }

    /// Up to when the windows of the addresses that the question is for may be missing.
    private func visitorsMissingUntil(in period: Period) -> Int64 {
        guard let last = books.rules.briefUntil[rule], query.key.map({ VisitorKey(KeyBytes($0)) == .address }) ?? true
        else { return 0 }
        return min(last, now.clock.retentionTime - Bookkeeping.standard.span(of: period))
    }

    private func page(ofKey key: [UInt8]) -> KeyPage {
        var page = KeyPage()
        let account: Account = books.load(now.account(of: key.span.bytes, rule: rule), rule: rule)
        if let entry = entry(of: account), query.lists(entry) { page.keys = [entry] }
        return page
    }

    private func search() -> KeyPage {
        var (page, work, last): (KeyPage, Int, BucketID?) = (KeyPage(), 0, query.after?.last)
        let isAtEnd: Bool = books.store.keys.customers.scanNames(of: rule, after: last) { id in
            (work, last) = (work + 1, id)
            return work < KeyListing.maximumWork
        } _: { id, name in
            guard work < KeyListing.maximumWork else { return false }
            work += KeyListing.costOfName
            if mayList(id, name), case let account = books.load(id, rule: rule),
                let entry = entry(of: account)
            {
                guard page.keys.count < query.top else { return false }
                let rows: Int = query.usage == nil ? 0 : (account.kept?.bytes.count ?? 0) / 4
                work += KeyListing.costOfAccount + name.key.count / 4 + rows * KeyListing.costOfName
                if query.lists(entry) { page.keys.append(entry) }
            }
            last = id
            return true
        }
        page.next = isAtEnd ? nil : last.map(KeyQuery.Cursor.init(after:))
        return page
    }

    /// The tests that need no account.
    private func mayList(_ id: BucketID, _ name: AccountName) -> Bool {
        name.key.withBytes { $0.starts(with: query.prefix) }
            && (!query.isBlockedOnly || books.store.blocks.contains(id))
    }

    /// Nil if the question is not for this key.
    private func entry(of account: Account) -> KeyPage.Entry? {
        guard let name = account.name, mayList(account.id, name), !query.isBlockedOnly || account.block != nil,
            case let (tier, isStored) = account.tier(in: policy, requested: name.plan, at: now.time),
            // A row may be of an earlier plan.
            query.plan ?? tier.name == tier.name || query.usage != nil
        else { return nil }
        var state = KeyState(plan: tier.name, isPlanStored: isStored, blockedUntil: account.block?.until, limits: [])
        (state.terms, state.planEnd) = (account.ownTerms ?? KeyTerms(), account.endOfPlan(after: now.time))
        var usage: [WindowUsage] = []
        for terms in account.counters(requesting: name.plan, at: now.time) {
            let window: Window = account.window(terms, at: now)
            if let figures = window.figures {
                state.limits.append(LimitStanding(quota: figures, window.particulars, after: 0, at: now.time))
            }
            guard let which = query.usage, let period = terms.period, query.wants(period) else { continue }
            usage +=
                windows(before: window, per: period, in: account, which).flatMap {
                    rows(of: $0, present: window, in: account, showsEmpty: which == .current)
                }.datedApart
        }
        if let plan = query.plan { usage.removeAll { $0.plan != plan } }
        return KeyPage.Entry(key: name.key.array, state: state, usage: usage)
    }

    /// The windows of one period that an export has, oldest first.
    private func windows(before window: Window, per period: Period, in account: Account, _ which: KeyQuery.Window)
        -> [KeptWindow]
    {
        let (counter, tally): (UInt64, Tally) = (period.counter, account[counter: window.terms.id])
        let bill: Bill = tally.bill(of: window, at: now)
        var current = KeptWindow(counter: counter, used: window.counter.used, billed: bill.current)
        if window.isOpen, !now.semantics.billsWholeWindows {
            current.billed = tally.recorded(window, per: period).billed
            current.billed.start = bill.current.start
        }
        let previous = KeptWindow(counter: counter, used: window.counter.previousUsed, billed: bill.previous)
        func older(endingAfter time: Int64) -> [KeptWindow] {
            ((account.kept?.all ?? []) + tally.windows(displacedBy: window, at: now)).filter {
                $0.counter == counter && $0.billed.end > time && policy.keeps($0, at: now.clock)
            }
        }
        switch which {
        case .current: return current.used > 0 || window.figures?.end ?? 0 > 0 ? [current] : []
        case .previous:
            let all: [KeptWindow] = older(endingAfter: window.terms.onePeriod(before: now.time)) + [previous]
            return KeptWindow.ordered(all.filter { $0.used > 0 })
        case .since(let time):
            let all: [KeptWindow] = older(endingAfter: time) + [previous, current]
            return KeptWindow.ordered(all.filter { $0.used > 0 && $0.billed.end > time })
        }
    }

    /// The rows of a window. The `present` one has the key's present plan.
    private func rows(of window: KeptWindow, present: Window, in account: Account, showsEmpty: Bool) -> [WindowUsage] {
        let billed: Bill.Window = window.billed
        let period: Period = present.terms.period!
        var rows: WindowRows = Splitter.rows(of: window, in: account)
        if billed.end == present.counter.end, !now.semantics.billsWholeWindows {
            rows.follow(present.terms.plan, limit: present.limit, at: now.time)
        }
        let isFinal: Bool =
            now.closing.isClosedToReservations(billed.end, of: period, at: now.clock)
            || now.closing.isClosed(billed.end, of: period, at: now.clock)
                && !books.holds.hasAny(in: present.terms.id, before: billed.end)
        return rows.usage(in: billed, per: period).compactMap { plan, usage in
            guard usage.used > 0 || plan == rows.all.last?.plan && showsEmpty else { return nil }
            var line: WindowUsage = usage
            line.isFinal = isFinal
            // Nodes of the release before show the stored figure, even if a fault has put it above the usage.
            if now.semantics.billsWholeWindows { line.fromCredits = billed.fromCredits }
            line.plan = policy.name(of: plan) ?? books.store.details.planNames[plan]
            return line
        }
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
