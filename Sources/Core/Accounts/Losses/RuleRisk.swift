import MillraceJudge
package import MillraceLimiterCore
import MillraceTables

/// What one change of a rule can take from a key. Whether it takes anything depends on what the keys have.
package struct RuleRisk: Sendable {
    package let before: Rule
    /// Nil if the rule is deleted.
    package let after: Rule?
    /// All that may be lost, in the order in which an operator is told.
    private(set) var kinds: [RuleLoss.Kind] = []
    /// The policy under which the keys go on; nil if they do not.
    private let next: AccountPolicy?
    private var lostPlans: [PlanID: String] = [:]
    private var lostPeriods: [Period] = []

    /// Nil if the change is harmless, whatever the keys have.
    package init?(from before: Rule, to after: Rule?) {
        guard before != after else { return nil }
        // Callers no longer reach what is stored under fingerprints.
        let strandsKeys: Bool = before.hasSecretKeys && after?.hasSecretKeys == false
        (self.before, self.after, next) = (before, after, strandsKeys ? nil : after.map { AccountPolicy($0) })
        let old = AccountPolicy(before)
        for (period, span) in zip(old.periods, old.spans) where before.bills(period, under: old) {
            guard let shortest = keptSpan(of: period, ofVisitor: before.billsVisitors) else {
                // A rule that bills nobody from now on needs no open window, but its earlier ones may be unpaid.
                kinds.append(after?.bookkeeping.billsNobody == true ? .olderUsage(period) : .usage(period))
                continue
            }
            if shortest < span { kinds.append(.olderUsage(period)) }
        }
        for plan in before.plans where next?.index(of: PlanID(name: plan.name)) == nil {
            lostPlans[PlanID(name: plan.name)] = plan.name
            kinds += [.plan(plan.name), .nextPlan(plan.name)]
            // A call that has a plan by its address, or only counts in a trial, gets no error.
            if next != nil, plan.addresses.isEmpty, before.tries == nil { kinds.append(.namedPlan(plan.name)) }
        }
        if let next {
            lostPeriods = old.periods.filter { !next.counters.contains($0.counter) }
            kinds += lostPeriods.map { .ownQuota($0) }
            kinds += old.periods.filter { $0.counter == old.journal && $0.counter != next.journal }.map { .journal($0) }
        } else {
            kinds += [.terms, .credits]
        }
        if kinds.isEmpty { return nil }
    }

    /// Whether a call can give a key something to lose.
    var growsWithCalls: Bool {
        kinds.contains { kind in
            switch kind {
            case .usage, .namedPlan: true
            default: false
            }
        }
    }

    /// The risk as the log watches it. All replicas must agree on that, also those of the release before.
    func watched(under semantics: Semantics) -> RuleRisk {
        guard semantics.ignoresNamedPlans else { return self }
        var risk: RuleRisk = self
        risk.kinds.removeAll { if case .namedPlan = $0 { true } else { false } }
        return risk
    }

    /// How long after its end the changed rule keeps a window; nil if it has no such period.
    private func keptSpan(of period: Period, ofVisitor isVisitor: Bool) -> Int64? {
        guard let next, let place = next.counters.firstIndex(of: period.counter) else { return nil }
        return (isVisitor ? next.ofVisitors ?? next : next).spans[place]
    }

    /// What a key would lose of its plan and its terms.
    func lostHoldings(of id: BucketID, in books: borrowing Books) -> [RuleLoss.Kind] {
        var lost: [RuleLoss.Kind] = []
        if let plan = books.store.plans[id].flatMap({ lostPlans[$0.plan] }) { lost.append(.plan(plan)) }
        if let then = books.store.planEnds[id]?.end.then, lostPlans[PlanID(name: then)] != nil {
            lost.append(.nextPlan(then))
        }
        guard var terms = books.store.details.terms[id]?.terms else { return lost }
        guard next == nil else {
            let own: [Period] = lostPeriods.filter { old in terms.quotas.contains { $0.period.counter == old.counter } }
            return lost + own.map { .ownQuota($0) }
        }
        if terms.credits > 0 { lost.append(.credits) }
        terms.credits = 0
        return terms == KeyTerms() ? lost : lost + [.terms]
    }

    /// What a key would lose of its rows in the export, and whether its calls would lose their plan.
    func lostUsage(of id: BucketID, named name: AccountName, in books: borrowing Books) -> [RuleLoss.Kind] {
        let isVisitor: Bool = VisitorKey(name.key) != nil
        let isBilled: Bool = before.billsVisitors || !isVisitor
        guard isBilled || lostPlans[name.plan] != nil else { return [] }
        let (account, now): (Account, Moment) = (books.load(id, rule: name.rule), books.now)
        return kinds.filter { kind in
            switch kind {
            case .usage(let period): return isBilled && account.oldestRow(per: period, at: now) != nil
            case .olderUsage(let period):
                guard isBilled, let end = account.oldestRow(per: period, at: now) else { return false }
                return now.clock.retentionTime - end >= keptSpan(of: period, ofVisitor: isVisitor) ?? 0
            case .namedPlan(let plan): return lostPlans[name.plan] == plan && account.hasOpenUsage(at: now)
            case .plan, .nextPlan, .ownQuota, .terms, .credits, .journal, .names, .scheme, .calls: return false
            }
        }
    }
}

extension Rule {
    /// Whether its text says that all its keys get an invoice.
    fileprivate var billsVisitors: Bool { bookkeeping.journal != nil || bookkeeping.keepWindows ?? 0 > 0 }

    /// Whether the rows of a period may be a bill. Those of `5/15m` are none, unless the rule asks to keep them.
    fileprivate func bills(_ period: Period, under policy: AccountPolicy) -> Bool {
        guard tries == nil, !period.isSliding, !bookkeeping.billsNobody,
            billsVisitors || !name.hasPrefix(AccountPolicy.prefixOfDomains)
        else { return false }
        return period.length >= Period.calendar(.day).length || period.counter == policy.journal
            || bookkeeping.keepWindows != nil && period == policy.periods.longestWithWindows
    }
}

extension Account {
    fileprivate func hasOpenUsage(at now: Moment) -> Bool {
        counters(requesting: name?.plan ?? .none, at: now.time).contains { window($0, at: now).counter.used > 0 }
    }

    /// The end of the oldest window with usage or a grant that an export of this period has; nil if it has none.
    fileprivate func oldestRow(per period: Period, at now: Moment) -> Int64? {
        let terms: CounterTerms? = counters(requesting: name?.plan ?? .none, at: now.time).first {
            $0.period?.counter == period.counter
        }
        guard let terms, let policy else { return nil }
        let (window, tally): (Window, Tally) = (window(terms, at: now), self[counter: terms.id])
        var ends: [Int64] = ((kept?.all ?? []) + tally.windows(displacedBy: window, at: now))
            .filter { $0.counter == period.counter && $0.used > 0 && policy.keeps($0, at: now.clock) }.map(\.billed.end)
        if window.counter.previousUsed > 0 { ends.append(tally.bill(of: window, at: now).previous.end) }
        if window.counter.used > 0 || window.counter.granted > 0 { ends.append(window.counter.end) }
        return ends.min()
    }
}
