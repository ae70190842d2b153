/// What a holder may spend of busy accounts without asking: a part of one shard of its table (design, section 10).
package struct AccountAllowances: Sendable {
    /// The right to decide an account's requests for a moment.
    package struct Allowance: Sendable {
        package let view: AccountView
        /// From this reading of the holder's clock on, it decides nothing.
        package var until: ClockTime
        /// The tokens that are left of it.
        package var tokens: Int64
        /// The tokens that were spent here since the view's answer.
        package var spent: Int64
        /// The tokens that were admitted and the requests that were refused since the holder last looked.
        package var admitted: Int64 = 0
        package var refused: Int64 = 0

        package init(view: AccountView, until: ClockTime, tokens: Int64, spent: Int64) {
            (self.view, self.until, self.tokens, self.spent) = (view, until, tokens, spent)
        }
    }

    /// What an allowance says about a request. `spent` includes the request's tokens if they were taken.
    package enum Finding {
        case taken(AccountView, spent: Int64)
        case refused(AccountView, spent: Int64, isOverRate: Bool)
        /// The allowance has too few tokens, but the account may have more.
        case short(AccountView, spent: Int64)
        case unknown
    }

    /// The maximum number of entries in ``returned``. The tokens of further ones are lost.
    package static let maximumReturned: Int = 4_096

    /// By the account's identity. The holder limits their number.
    package var byAccount = WorkTable<BucketID, Allowance>()
    /// Tokens that go back to the log with the holder's next operations.
    package var returned: [(view: AccountView, tokens: Int64)] = []

    /// Takes `cost` tokens, which are at least 1. With `takes` false, it only finds refusals.
    package mutating func take(
        _ cost: Int64, of account: RequestedBucket, takes: Bool = true, now: ClockTime
    ) -> Finding {
        guard let at = byAccount.place(of: account.id) else { return .unknown }
        return byAccount.change(at: at) { $0.take(cost, of: account, takes: takes, now: now) }
    }

    /// Stores an allowance, and returns the one that its account had.
    @discardableResult
    package mutating func replace(_ allowance: Allowance) -> Allowance? {
        let old: Allowance? = byAccount.removeValue(forKey: allowance.view.account.id)
        byAccount.insert(allowance, as: allowance.view.account.id)
        return old
    }

    /// Ends all allowances at once.
    package mutating func expireAll() {
        for id in byAccount.keys() { byAccount[known: id].until = ClockTime(ns: .min) }
    }

    /// Puts tokens back that were taken and not used: into their allowance if that is still here, else into the log.
    package mutating func putBack(_ tokens: Int64, of view: AccountView, isRefused: Bool = false) {
        if let at = byAccount.place(of: view.account.id), byAccount[at: at].view === view {
            byAccount[at: at].note(unused: tokens, isRefused: isRefused)
            // The log makes the next window wait only for answers that have lent something.
            if view.answer.lent > 0 {
                byAccount[at: at].tokens += tokens
                return
            }
        }
        guard view.isCounted, tokens > 0 else { return }
        if returned.last?.view === view {
            returned[returned.count - 1].tokens += tokens
        } else if returned.count < AccountAllowances.maximumReturned {
            returned.append((view, tokens))
        }
    }
}

extension AccountAllowances.Allowance {
    fileprivate mutating func take(
        _ cost: Int64, of account: RequestedBucket, takes: Bool, now: ClockTime
    ) -> AccountAllowances.Finding {
        guard now < until, view.account.hasSameAccountLimits(as: account) else { return .unknown }
        let isBlocked: Bool = view.answer.blockedUntil > 0
        if !isBlocked, cost <= tokens || !view.isCounted {
            guard takes else { return .short(view, spent: spent) }
            if view.isCounted { (tokens, spent) = (tokens - cost, spent + cost) }
            admitted = (Amount(admitted) + cost).value
            return .taken(view, spent: spent)
        }
        let age: Int64 = now - until + view.answer.life
        // Only the log can give a turn.
        let isOverRate: Bool =
            account.maximumWait == 0
            && view.answer.rate?.refuses(cost, by: account.priority, after: spent, age: age) == true
        guard isBlocked || view.answer.allowsRefusals && (isOverRate || view.refusesByQuota(cost, after: spent)) else {
            return .short(view, spent: spent)
        }
        refused += 1
        if isOverRate { return .refused(view, spent: spent, isOverRate: true) }
        // The request is refused anyway, but its rate may need a longer wait than its block or its quota.
        let needsLonger: Bool? = view.answer.rate?.lacks(
            cost, by: account.priority, after: spent, elapsed: age + account.maximumWait)
        return .refused(view, spent: spent, isOverRate: needsLonger == true)
    }

    fileprivate mutating func note(unused: Int64, isRefused: Bool) {
        if view.isCounted { spent -= unused }
        admitted = max(0, admitted - unused)
        if isRefused { refused += 1 }
    }
}
