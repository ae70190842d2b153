import MillraceLimiterCore

/// Says what has paid for the usage that an operator has just set, as when an export is loaded.
///
/// The quota cannot tell: the tokens may have been counted with credits, a grant or an own quota that the key no longer
/// has. As with the usage, the number is that of the whole window, and the present plan's row takes the difference.
struct PayerChange {
    let payer: Payer
    let tokens: Int64
    let now: Moment

    /// Changes the key's open window of one period. Its balance stays as it is.
    func apply(
        toWindowOf terms: CounterTerms, per period: Period, of customer: Customer, under policy: AccountPolicy,
        in account: inout Account
    ) {
        let windows = PastWindows(terms, per: period, of: customer, under: policy, at: now)
        windows.change(at: now.time, opens: false, in: &account) { window, _, account in
            var rows: [PlanRow] = Splitter.rows(of: window, in: account).all
            let old: PlanRow = rows.removeLast()
            let new: PlanRow = divided(old, after: rows)
            guard new != old else { return }
            window.billed.fromCredits += new.fromCredits - old.fromCredits
            account.newCredits += max(0, new.fromCredits - old.fromCredits)
            if new.fromCredits > 0 { noteCredits(of: &account) }
            Splitter(at: now).store(
                WindowRows(of: window, stored: rows + [new], now.semantics), of: window, in: &account)
        }
    }

    /// The last row with its new payers. Credits take the place of overage first, and then that of the quota.
    private func divided(_ old: PlanRow, after earlier: [PlanRow]) -> PlanRow {
        var row: PlanRow = old
        let limited: Int64 = old.used - old.free
        switch payer {
        case .credits:
            row.fromCredits = max(0, min(limited, earlier.reduce(tokens) { $0 - $1.fromCredits }))
            row.included = min(old.included, limited - row.fromCredits)
            row.overage = limited - row.fromCredits - row.included
        case .overage:
            row.overage = max(0, min(limited - old.fromCredits, earlier.reduce(tokens) { $0 - $1.overage }))
            row.included = limited - old.fromCredits - row.overage
        }
        guard row != old else { return old }
        row.forgiven = 0
        row.marks = RowMarks()
        // The room that a larger quota has left must not turn these tokens into a balance when a later call comes back.
        if row.fromCredits > 0 { row.marks.add(row.level, endsFreeTime: false, at: now.time) }
        return row
    }

    /// Only the bill of a key that has had credits can have any. It gets no notice for a balance that it never had.
    private func noteCredits(of account: inout Account) {
        var own: StoredTerms = account.terms ?? StoredTerms(rule: account.setting.rule)
        guard !own.hasHadCredits else { return }
        own.hasHadCredits = true
        own.armedBelow = 0
        account.terms = own
    }
}
