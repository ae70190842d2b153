import MillraceLimiterCore

/// Puts a lost line back into the row that it names, with its window's dates and with the payers that it had.
struct RowReplayer {
    let line: LostLine
    let details: JournalLine.Row
    /// Those of the journal's period, under the line's plan.
    let terms: CounterTerms
    let period: Period
    let customer: Customer
    let policy: AccountPolicy
    let now: Moment

    /// Stands for the plan that an ended window had last, if that has no row.
    private static let unknownPlan = PlanID(name: "?")

    /// The tokens that the `lacking` credits had paid for become overage. Returns the change of the window's credits.
    func apply(lacking: Int64, to account: inout Account) -> Int64 {
        var timeline = Timeline(terms, per: period, of: account, at: now)
        let isKnown: Bool = timeline.hasWindow(from: details.start)
        let place: Int = timeline.arrange(from: details.start, to: details.end)
        var window: KeptWindow = timeline.windows[place]
        guard
            isKnown || account.policy(policy, keeping: window.billed.end, as: customer.key).keeps(window, at: now.clock)
        else { return 0 }
        let holds: [PlanHold] = account.holds(in: window, from: timeline.startOfReturns(to: window))
        var rows: WindowRows = Splitter.rows(of: window, in: account)
        let present: CounterTerms = account.counter(ofJournal: period.counter, under: policy, at: now).terms
        let isShort: Bool = !line.beginsWindows && details.limit ?? .max < terms.tokens ?? 0
        window.billed.granted = min(Quota.maximumTokens, max(0, window.billed.granted + details.granted))
        timeline.windows[place] = window

        let time: Int64 = min(max(line.at ?? .max, window.billed.start + 1), window.billed.end, now.time)
        if now.time < window.billed.end {
            // An open window's last row has the key's present plan and limit.
            let limit: Int64? = present.limit(of: timeline.counter(of: window, isShort: isShort))
            rows.put(present.plan, limit: limit, leftAt: nil, at: time)
            if terms.plan != present.plan {
                let known: Int64? = rows.all.first { $0.plan == terms.plan }?.leftAt
                rows.put(terms.plan, limit: details.limit, leftAt: details.leftAt ?? known ?? time, at: time)
            }
        } else {
            if details.leftAt != nil, rows.last.plan == terms.plan {
                rows.put(RowReplayer.unknownPlan, limit: nil, leftAt: nil, at: time)
            }
            rows.put(terms.plan, limit: details.limit, leftAt: details.leftAt, at: time)
        }
        let unpaid: Int64 = max(0, min(lacking, details.fromCredits))
        let spent: Int64 = rows.add(
            line.tokens, fromCredits: details.fromCredits - unpaid, overage: details.overage + unpaid, to: terms.plan,
            holds: holds)

        if rows.last.plan != window.billed.plan {
            window.billed.plan = rows.last.plan
            window.billed.isFree = rows.last.plan == terms.plan ? terms.isFree : present.isFree
        }
        window.billed.isFree = window.billed.isFree && rows.last.limit == nil
        window.billed.limit = rows.last.limit ?? -1
        window.billed.fromCredits += spent
        window.used = rows.used
        timeline.windows[place] = window
        Splitter(at: now).store(rows, of: window, in: &account)
        timeline.store(isShort: isShort, of: customer, in: &account)
        if terms.plan != .none { account.effects.append(.namePlan(terms.plan)) }
        if spent > 0, account.terms?.hasHadCredits != true {
            // Only a key with such terms keeps the credits on its bills.
            account.terms = account.terms ?? StoredTerms(rule: account.setting.rule)
            account.terms?.hasHadCredits = true
        }
        return spent
    }
}
