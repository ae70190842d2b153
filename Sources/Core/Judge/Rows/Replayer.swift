package import MillraceLimiterCore

/// Puts a ``LostLine`` back into its key's rows and balance (docs/internals/log.md, "Replaying lines").
///
/// The call was judged when it was made, so no limit has a say, and the line's figures decide what credits pay. In the
/// journal's period, ``RowReplayer`` also takes the overage from the line, unless the line is too old to have it.
struct Replayer {
    private let line: LostLine
    private let customer: Customer
    private let policy: AccountPolicy
    /// The period that the rule's journal explains.
    private let journal: Period
    private let now: Moment

    init(_ line: LostLine, of customer: Customer, under policy: AccountPolicy, at now: Moment) {
        guard let journal = policy.periods.first(where: { $0.counter == policy.journal }) else {
            preconditionFailure("the check has let a line pass for rule '\(policy.name)', which has no journal")
        }
        (self.line, self.customer, self.policy, self.journal, self.now) = (line, customer, policy, journal, now)
    }

    /// The key must have its ``Account/holds``.
    func apply(to account: inout Account) {
        let plan: PlanID = account.plan(of: line, under: policy, at: now.time)
        // Another cluster's clock may have been ahead.
        let details: JournalLine.Row? = line.details.flatMap { $0.start <= now.time ? $0 : nil }
        // A key without a stored plan has that of its last request.
        let isOfLastRequest: Bool =
            details.map { $0.leftAt == nil && now.time < $0.end && account.plan == nil } ?? (account.name == nil)
        let customer = Customer(key: customer.key, plan: isOfLastRequest ? plan : nil)
        let credits: Int64 = changeBalance(of: &account)
        let counters: ShortList<CounterTerms> = account.counters(
            under: .rule(account.setting.rule, plan: plan), at: now.clock)
        let payer: BucketID? = counters.first(where: \.takesCredits)?.id
        var spent: Int64 = 0
        Bookkeeper(at: now).update(&account, as: Customer(key: customer.key))
        if details != nil { Bookkeeper(at: now).name(&account, as: customer, usedUntil: UInt32(now.time >> 31) + 1) }
        for (terms, period) in counters.withWindows {
            let isOfJournal: Bool = period.counter == journal.counter
            if let details, isOfJournal {
                let replayer = RowReplayer(
                    line: line, details: details, terms: terms, period: period, customer: customer, policy: policy,
                    now: now)
                spent += replayer.apply(lacking: credits - line.credits, to: &account)
                continue
            }
            if let details { follow(details, in: terms, per: period, of: customer, &account) }
            let isLonger: Bool = period.length >= journal.length
            guard let time = isOfJournal ? line.window : line.at ?? (isLonger ? line.window : nil) else { continue }
            let isPayer: Bool = terms.id == payer || payer == nil && isOfJournal
            let paid: Int64 = isPayer && details?.fromCredits ?? 0 == 0 ? -credits : 0
            let windows = PastWindows(terms, per: period, of: customer, under: policy, at: now)
            windows.change(at: min(time, now.time), opens: line.tokens > 0, in: &account) { window, start, account in
                spent += count(paying: paid, in: &window, since: start, terms, &account)
            }
        }
        account.newCredits += max(0, (Amount(credits) + spent).value)
    }

    /// Repeats a new window and a grant in another period than the journal's. Both reach all of a key's quotas.
    private func follow(
        _ details: JournalLine.Row, in terms: CounterTerms, per period: Period, of customer: Customer,
        _ account: inout Account
    ) {
        var timeline = Timeline(terms, per: period, of: account, at: now)
        let wasOpen: Bool = timeline.windows.contains {
            $0.billed.start < details.start && details.start < $0.billed.end
        }
        if line.beginsWindows, terms.hasWindows || wasOpen, !timeline.hasWindow(from: details.start) {
            _ = timeline.arrange(from: details.start, to: terms.end(ofWindowAt: details.start))
            timeline.store(of: customer, in: &account)
        }
        var window: Window = account.window(terms, at: now)
        guard details.granted != 0, terms.hasWindows,
            line.at ?? line.window >= terms.start(ofWindowEnding: window.counter.end)
        else { return }
        window.counter.granted = min(Quota.maximumTokens, max(0, window.counter.granted + details.granted))
        Bookkeeper(at: now).store(window, of: customer, in: &account)
    }

    /// Returns the change. A take-back that has missed credits has a line of its own, so this pays no debt.
    private func changeBalance(of account: inout Account) -> Int64 {
        let credits: Int64 = min(max(line.credits, -account.credits), Quota.maximumTokens - account.credits)
        guard credits != 0 else { return 0 }
        var own: StoredTerms = account.terms ?? StoredTerms(rule: account.setting.rule)
        (own.terms.credits, own.hasHadCredits) = (own.terms.credits + credits, true)
        account.terms = own
        return credits
    }

    /// Counts the line in one window, which takes back what was counted from `start` on. Returns the change of the
    /// window's credits.
    private func count(
        paying paid: Int64, in window: inout KeptWindow, since start: Int64, _ terms: CounterTerms,
        _ account: inout Account
    ) -> Int64 {
        var rows: WindowRows = Splitter.rows(of: window, in: account)
        guard line.tokens > 0 || rows.all.contains(where: { $0.plan == terms.plan }) else { return 0 }
        let isOpen: Bool = now.time < window.billed.end
        let row: Int = rows.addRow(
            of: terms.plan, limit: isOpen ? account.window(terms, at: now).limit : terms.tokens,
            at: min(max(line.at ?? .max, window.billed.start + 1), window.billed.end, now.time), isOpen: isOpen)
        if case let last = rows.last, last.plan != window.billed.plan {
            (window.billed.plan, window.billed.limit) = (last.plan, last.limit ?? -1)
            (window.billed.granted, window.billed.isFree) = (0, terms.isFree)
        }
        let spent: Int64 = rows.replay(
            line.tokens, paid: paid, inRow: row, isFree: terms.isFree,
            holds: account.holds(in: window, from: start))
        window.used = rows.used
        window.billed.fromCredits += spent
        Splitter(at: now).store(rows, of: window, in: &account)
        return spent
    }
}

extension Account {
    /// The plan whose row gets the tokens of a line.
    package func plan(of line: LostLine, under policy: AccountPolicy, at time: Int64) -> PlanID {
        switch line.row {
        case .ofPlan(let name): name.map(PlanID.init(name:)) ?? .none
        case .ofPresentPlan: tier(in: policy, requested: name?.plan ?? .none, at: time).tier.id
        }
    }
}
