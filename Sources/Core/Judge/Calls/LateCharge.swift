package import MillraceLimiterCore

/// Bills what a job has used beyond the number that its reservation's expiry has billed.
///
/// The tokens count in the reservation's own rows, as if the commit had come in time. Where such a row is final or was
/// reset, they count as a charge does: in the present window. So they do in the rate, and in sliding quotas.
package struct LateCharge {
    /// A row of the reservation that is no longer the one in which calls count.
    private struct EarlierRow {
        let terms: CounterTerms
        let windows: PastWindows
        let hasEnded: Bool
    }

    private let tokens: Int64
    private let part: Reserved.Part
    private let key: KeyBytes?
    private let now: Moment
    private let drift: DriftBound

    package init(_ tokens: Int64, of part: Reserved.Part, named key: KeyBytes?, at now: Moment, drift: DriftBound) {
        self.tokens = tokens
        self.part = part
        self.key = key
        self.now = now
        self.drift = drift
    }

    /// Keeps a key's name until a new reservation has expired. A short window would otherwise lose it before, and a
    /// late commit would then count on no bill.
    package static func keepName(of account: inout Account, for reserved: Reserved, at now: Moment) {
        let until = UInt32(keeping: now.time, for: max(reserved.life, JointCall.maximumLife) + ClusterClock.tolerance)
        guard account.name?.usedUntil ?? .max < until, !now.semantics.chargesLateCommitsNow,
            account.policy?.periods.contains(where: { !$0.isSliding }) == true
        else { return }
        account.name?.usedUntil = until
    }

    /// Returns the tokens that open windows have got, or nil if the key's next window cannot open yet.
    package func apply(to account: inout Account) -> Int64? {
        guard let limits = presentLimits(of: account) ?? part.limits else { return tokens }
        // A quota that its rule has got since would not have counted a commit in time either.
        if part.counters.isEmpty, !now.semantics.chargesLateCommitsNow {
            return chargeNow(limits, sparing: account.tallies.map(\.id), to: &account) == nil ? nil : 0
        }
        let rows: [EarlierRow] = earlierRows(in: &account)
        guard let present = chargeNow(limits, sparing: rows.map(\.terms.id), to: &account) else { return nil }
        for row in rows { count(in: row, mayPay: tokens - present.paid, &account) }
        return present.windows.isEmpty && !rows.isEmpty && rows.allSatisfy(\.hasEnded) ? 0 : tokens
    }

    /// The limits of the key's last counted call. Those of the reservation would move the key back to a plan that it
    /// has left.
    private func presentLimits(of account: Account) -> AccountLimits? {
        guard !now.semantics.chargesLateCommitsNow, case .rule(let rule, _)? = part.limits, let name = account.name,
            account.policy?.periods.contains(where: { !$0.isSliding }) == true
        else { return nil }
        return .rule(rule, plan: name.plan)
    }

    private func earlierRows(in account: inout Account) -> [EarlierRow] {
        guard !now.semantics.chargesLateCommitsNow, case .rule? = part.limits, let policy = account.policy else {
            return []
        }
        let requested: PlanID = presentLimits(of: account)?.plan ?? part.plan
        let present: PlanID = account.tier(in: policy, requested: requested, at: now.time).tier.id
        return account.counters(under: part.limits!, at: now.clock).withWindows.compactMap { terms, period in
            var windows = PastWindows(terms, per: period, of: Customer(key: key), under: policy, at: now)
            windows.knownEnd = part.windowsEndedAfter.map { part.time.moved(by: $0) }
            guard part.counters.contains(terms.id), part.time <= now.time,
                let end = windows.end(ofWindowAt: part.time, in: &account), end <= now.time || terms.plan != present,
                !now.closing.isClosed(end, of: period, at: now.clock),
                !account.wasReset(terms.id, after: part.time, before: end)
            else { return nil }
            return EarlierRow(terms: terms, windows: windows, hasEnded: end <= now.time)
        }
    }

    /// Returns what the charge has changed; nil if it must wait.
    private func chargeNow(_ limits: AccountLimits, sparing counters: [BucketID], to account: inout Account) -> Ruling?
    {
        var permit = Permit(
            AccountRequest(account: part.account, limits: limits, purpose: .charge, cost: tokens, count: 1),
            recall: .givenUp(keptIn: counters))
        permit.request.key = key
        permit.isBilled = true
        // The range matters only while a rule moves. A rate that is not in the log is left alone.
        if account.setting.home?.awaited == 0, account.setting.awaitedOwnLimits == 0 {
            permit.request.terms = CallTerms(range: RangeID(0))
        }
        account.ignoreFullJournal()
        let examiner = Examiner(at: now, drift: drift)
        var ruling = Ruling()
        examiner.examine(permit, of: account, into: &ruling)
        guard ruling.answer.result != .postponed else { return nil }
        ruling.windows.removeAll(where: \.isSpared)
        examiner.enter(ruling, about: permit, in: &account)
        return ruling
    }

    private func count(in row: EarlierRow, mayPay most: Int64, _ account: inout Account) {
        let terms: CounterTerms = row.terms
        let credits: Int64 = terms.takesCredits ? min(most, account.credits) : 0
        let limit: Int64? = row.hasEnded ? terms.tokens : account.window(terms, at: now).limit
        row.windows.change(at: part.time, opens: true, in: &account) { window, _, account in
            // A window without usage has no rows, so nothing says that the key has left the plan within it.
            if row.hasEnded, window.used == 0, window.billed.plan != terms.plan {
                window.billed = Bill.Window(
                    start: window.billed.start, end: window.billed.end, limit: limit ?? -1, plan: terms.plan)
            }
            var rows: WindowRows = Splitter.rows(of: window, in: account)
            let paid: Int64 = rows.count(late: tokens, of: terms.plan, limit: limit, at: part.time, credits: credits)
            window.used = rows.used
            window.billed.fromCredits += paid
            Splitter(at: now).store(rows, of: window, in: &account)
            account.addCredits(-paid)
        }
    }
}
