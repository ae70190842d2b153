import MillraceAccounts
import MillraceBasics
package import MillraceLimiterCore

// Loans from the log: when they begin, when they are renewed, and how the rest goes back. A key that spends 400 tokens
// a second here borrows 100. The holder renews the loan when half of its tokens or of its life are gone
// (docs/internals/log.md, "Loans").

extension Holder {
    /// How often allowances and waiting requests are looked at, in nanoseconds.
    private static let reviewInterval: Int64 = 20_000_000
    /// An allowance that was not used for so long goes back.
    private static let idleTime: Int64 = 250_000_000

    func hasRoomForLoan(of id: BucketID, _ bucket: RequestedBucket) -> Bool {
        borrows && bucket.mayBeLent
            && (accounts.loanCount < OpenAccounts.maximumLoans || accounts.hasLoan(of: id))
    }

    /// Puts an answer into the table if its account is busy, in place of the last one.
    mutating func beginLoan(
        _ view: AccountView, _ asked: OpenAccounts.Asked, store: some AllowanceStore, now: ClockTime
    ) {
        let id: BucketID = view.account.id
        var answer: AccountAnswer { view.answer }
        // Count the loan's life from when this process asked. The log counts from later, so the holder stops first.
        let until: ClockTime = asked.since + answer.life
        let isTake: Bool =
            asked.requests.isEmpty
            || asked.requests[0].request.cost > 0 && asked.requests[0].request.purpose != .giveBack
        guard isTake, now < until, asked.mayLend, asked.timedOut == 0, accounts.open[known: id].operations == 0,
            accounts.open[known: id].demand.isBusy, hasRoomForLoan(of: id, view.account)
        else {
            endLoan(of: id, store: store, now: now)
            if answer.lent > 0 { sendReturned([(view, answer.lent)], now: now) }
            return
        }
        // The answer counts all of the last allowance as used, although its rest is only now on its way back.
        let isSameWindow: Bool = accounts.open[known: id].loan?.isInWindows(of: answer) == true
        let old: AccountAllowances.Allowance? = store.withTable(for: id) { table in
            let rest: Int64 = isSameWindow ? table.accounts.byAccount[id]?.tokens ?? 0 : 0
            let new = AccountAllowances.Allowance(
                view: view, until: until, tokens: answer.lent, spent: answer.counted - rest)
            return table.accounts.replace(new)
        }
        let usedAt: ClockTime = asked.requests.isEmpty ? accounts.open[known: id].loan?.usedAt ?? now : now
        if let old { settle(old, now: now) }
        accounts.open[known: id].loan = OpenAccounts.Loan(
            view: view, renewAt: asked.since + answer.life / 2, usedAt: usedAt)
        accounts.loanCount += 1
    }

    /// Takes an account's allowance out of the table, and returns its rest.
    mutating func endLoan(of id: BucketID, store: some AllowanceStore, now: ClockTime) {
        guard accounts.hasLoan(of: id),
            let old = store.withTable(for: id, { $0.accounts.byAccount.removeValue(forKey: id) })
        else { return }
        settle(old, now: now)
    }

    private mutating func settle(_ allowance: AccountAllowances.Allowance, now: ClockTime) {
        note(allowance, now: now)
        accounts.open[known: allowance.view.account.id].loan = nil
        accounts.loanCount -= 1
        sendReturned([(allowance.view, allowance.tokens)], now: now)
    }

    /// Counts what an allowance has decided since the last look.
    private mutating func note(_ allowance: AccountAllowances.Allowance, now: ClockTime) {
        let (id, admitted, refused) = (allowance.view.account.id, allowance.admitted, allowance.refused)
        accounts.open[known: id].demand.add(requests: (Amount(admitted) + refused).value, tokens: admitted, now: now)
        if admitted > 0 || refused > 0 { accounts.open[known: id].loan?.usedAt = now }
        noteTraffic(
            of: allowance.view, key: accounts.open[known: id].key, admitted: admitted, refused: refused, now: now)
    }

    /// Sends tokens back to the log.
    mutating func sendReturned(_ returned: [(view: AccountView, tokens: Int64)], now: ClockTime) {
        for (view, tokens) in returned {
            guard let rest = view.returning(tokens) else { continue }
            accounts.send(.putBack(rest), OpenAccounts.Asked(concernsLoan: true, since: now))
        }
    }

    /// Returns the tokens of calls that have not passed.
    mutating func sendUnused(store: some AllowanceStore, now: ClockTime) {
        for unused in accounts.unused.takeAll() {
            // Credits go back directly. The table would add up several calls, and forget which were paid with credits.
            if let undoing = unused.undoing, unused.view.answer.particulars?.contains(where: { $0.credits > 0 }) == true
            {
                accounts.send(.putBack(undoing), OpenAccounts.Asked(concernsLoan: true, since: now))
                continue
            }
            let returned = store.withTable(for: unused.view.account.id) { table in
                table.accounts.putBack(unused.tokens, of: unused.view)
                return table.accounts.returned.takeAll()
            }
            sendReturned(returned, now: now)
        }
    }

    /// Ends an account's allowance, because the account has changed.
    package mutating func forgetLoan(of id: BucketID, store: some AllowanceStore, now: ClockTime) {
        endLoan(of: id, store: store, now: now)
        accounts.closeIfIdle(id)
    }

    /// Whether any account has an allowance here.
    package var hasAccountLoans: Bool { accounts.loanCount > 0 }

    /// Renews and returns allowances, repeats requests, and times them out.
    mutating func reviewAccounts(store: some AllowanceStore, now: ClockTime) {
        guard !accounts.open.isEmpty || !accounts.asked.isEmpty, now >= accounts.nextReview else { return }
        accounts.nextReview = now + Holder.reviewInterval
        expireAsked(store: store, now: now)
        let active: [BucketID] = accounts.open.keys { account in
            account.loan != nil || !account.repeated.isEmpty || account.queue.first?.deadline ?? now + 1 <= now
        }
        for id in active.sorted() {
            if accounts.open[known: id].operations == 0 {
                let repeated: [Waiting] = accounts.open[known: id].repeated.takeAll()
                accounts.open[known: id].queue = ShortList(repeated) + accounts.open[known: id].queue
            }
            for late in accounts.open[known: id].takeLate(now: now) {
                accounts.waitingCount -= 1
                decideAlone(late, cause: .timeout, now: now)
            }
            if accounts.open[known: id].loan != nil { reviewLoan(of: id, store: store, now: now) }
            accounts.due.append(id)
        }
    }

    private mutating func reviewLoan(of id: BucketID, store: some AllowanceStore, now: ClockTime) {
        let allowance: AccountAllowances.Allowance = store.withTable(for: id) { table in
            let at: Int = table.accounts.byAccount.place(of: id)!
            defer { (table.accounts.byAccount[at: at].admitted, table.accounts.byAccount[at: at].refused) = (0, 0) }
            return table.accounts.byAccount[at: at]
        }
        note(allowance, now: now)
        let loan: OpenAccounts.Loan = accounts.open[known: id].loan!
        if !borrows { return endLoan(of: id, store: store, now: now) }
        guard accounts.open[known: id].operations == 0 else { return }
        if now >= allowance.until || now - loan.usedAt > Holder.idleTime {
            return endLoan(of: id, store: store, now: now)
        }
        guard now >= loan.renewAt || allowance.tokens < loan.view.answer.lent / 2 else { return }
        ask(id, about: loan.view.account, [], borrows: true, now: now)
    }

    /// Tells the callers whose requests have had no answer in time. A client also gives up operations that its node
    /// has lost.
    private mutating func expireAsked(store: some AllowanceStore, now: ClockTime) {
        let late: [UInt64] = accounts.asked.keys { asked in
            asked.timedOut < asked.requests.count && asked.requests[asked.timedOut].deadline <= now
        }
        for number in late.sorted() {
            let asked: OpenAccounts.Asked = accounts.asked[known: number]
            for waiting in asked.requests.dropFirst(asked.timedOut).prefix(while: { $0.deadline <= now }) {
                accounts.asked[known: number].timedOut += 1
                accounts.waitingCount -= 1
                decideAlone(waiting, cause: .timeout, now: now)
            }
        }
        guard role.isClient, now - (accounts.unansweredSince ?? now) > 2 * requestTimeout else { return }
        for number in accounts.sentNumbers where now - accounts.asked[known: number].since > 2 * requestTimeout {
            receive(AccountAnswer(.timeout), to: number, store: store, now: now)
        }
    }
}

extension AccountView {
    /// The operation that returns `tokens` which this answer has counted; nil if the log need not hear of them.
    func returning(_ tokens: Int64, after before: Int64? = nil) -> AccountReturn? {
        guard tokens > 0 && hasQuotas || answer.lent > 0 else { return nil }
        return AccountReturn(tokens, after: before, of: account.id, account.accountLimits, countedBy: answer)
    }
}

extension RequestedBucket {
    /// Whether an account's allowance can decide its requests.
    var mayBeLent: Bool { if case .rateOfPlan = accountLimits { false } else { asksAccount } }
}

extension OpenAccounts.Account {
    fileprivate mutating func takeLate(now: ClockTime) -> [Holder.Waiting] {
        let late: [Holder.Waiting] = (repeated + queue).filter { $0.deadline <= now }
        repeated.removeAll { $0.deadline <= now }
        if !late.isEmpty { queue = ShortList(queue.filter { $0.deadline > now }) }
        return late
    }
}
