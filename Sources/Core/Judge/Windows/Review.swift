import MillraceLimiterCore

/// One key's part in a review: its windows get to stay for as long as its rule says now.
package struct Review {
    private let now: Moment

    package init(at now: Moment) { self.now = now }

    /// The key must have tallies for its rule's ``AccountPolicy/foreignPeriods``, too. A `cut` drops the windows that
    /// have ended by then, while the log ``Semantics/dropsUsageEarly``. Returns those that had usage.
    package func visit(_ account: inout Account, cut: Int64) -> [KeptWindow] {
        guard var name = account.name, let policy = account.policy, !policy.periods.isEmpty else { return [] }
        let (dropped, lostCounter) = cut > 0 ? dropWindows(until: cut, of: &account, name.plan, policy) : ([], false)
        let end: Int64 = account.tallies.reduce(0) { max($0, $1.counter?.end ?? 0) }
        let keeping: AccountPolicy = account.policy(policy, keeping: end, as: name.key)
        Splitter.extend(in: &account)
        name.usedUntil = max(extendWindows(of: &account, keeping), lostCounter ? 0 : name.usedUntil)
        if name != account.name { account.name = now.clock.isPast(name.keptUntil) ? nil : name }
        return dropped.filter { $0.used > 0 && policy.keeps($0, at: now.clock) }
    }

    /// Returns until when the key's name is needed for its windows.
    private func extendWindows(of account: inout Account, _ policy: AccountPolicy) -> UInt32 {
        account.kept = KeptWindows(account.kept?.all ?? [], under: policy, at: now.clock)
        for (period, span) in zip(policy.periods, policy.spans) where !period.isSliding {
            let id: BucketID = CounterTerms.id(of: period, in: account.id)
            guard var counter = account[counter: id].counter, case let wanted = UInt32(keeping: counter.end, for: span),
                wanted > counter.keptUntil
            else { continue }
            counter.keptUntil = wanted
            account[counter: id].counter = counter
            for bill in [\Tally.ownBill, \.sharedBill]
            where account[counter: id][keyPath: bill]?.keptUntil ?? .max < wanted {
                account[counter: id][keyPath: bill]?.keptUntil = wanted
            }
        }
        return account.tallies.reduce(account.kept?.keptUntil ?? 0) { max($0, $1.counter?.keptUntil ?? 0) }
    }

    /// A window that has ended less than a period ago stays. A silent key may lose a whole counter.
    private func dropWindows(until cut: Int64, of account: inout Account, _ plan: PlanID, _ policy: AccountPolicy)
        -> (dropped: [KeptWindow], lostCounter: Bool)
    {
        func goes(_ window: KeptWindow) -> Bool {
            let last: Int64 = policy.periods.first { $0.counter == window.counter }?.span(ofWindows: 1) ?? 0
            return window.billed.end <= min(cut, now.time - last)
        }
        let all: [KeptWindow] = account.kept?.all ?? []
        var (dropped, lostCounter): ([KeptWindow], Bool) = (all.filter(goes), false)
        account.kept = KeptWindows(all.filter { !goes($0) }, under: policy, at: now.clock)
        for terms in account.counters(under: .rule(account.setting.rule, plan: plan), at: now.clock) {
            guard !terms.isSliding, let end = account[counter: terms.id].counter?.end, end <= cut,
                case let window = account.window(terms, at: now), let stored = window.stored,
                terms.stored(stored, keepsEnds: true).isOver(at: now.clock), window.counter.previousUsed == 0
            else { continue }
            dropped += account[counter: terms.id].windows(displacedBy: window, at: now)
            account[counter: terms.id].counter = nil
            account[counter: terms.id].ownBill = nil
            lostCounter = true
        }
        return (dropped, lostCounter)
    }
}
