package import MillraceLimiterCore

// What a window has really spent, and refunds of that.

extension AccountTable {
    /// The part of a window's usage that may still come back by itself.
    struct Unsettled {
        /// `.max` if their number is not known.
        var lent: Int64 = 0
        var reserved: Int64 = 0
        /// Those of the calls that wait for their turns, and so may be given up; `.max` if their number is not known.
        var waiting: Int64 = 0
        /// The credits that the reserved and the waiting tokens have taken.
        var credits: Int64 = 0

        /// What remains of a usage without these tokens.
        func spent(of used: Int64) -> Int64 { max(0, max(0, max(0, used - lent) - reserved) - waiting) }
    }

    func unsettled(in window: Window) -> Unsettled {
        let (account, id, counter): (BucketID, BucketID, Counter) = (
            window.terms.account, window.terms.id, window.counter
        )
        var open = Unsettled()
        if counter.lentUntil > 0, clock.steady < counter.lentUntil + AccountAnswer.returningTime {
            open.lent = loans.tokens(of: account, since: counter.start, at: clock.steady) ?? .max
        }
        (open.reserved, open.credits) = holds.held(in: id, since: counter.start)
        var waiting = Amount(waitingCalls.tokens(of: account, since: counter.start, at: clock.time) ?? 0)
        // The credits of a turn that an owner has given are not known.
        var credits: Amount = semantics.spendsWaitingCalls ? .zero : waiting
        if rates.hasPledges(of: account), let bucket = bucket(of: account) {
            for turn in bucket.pledges.turns where !turn.isDead && turn.id >= counter.start {
                waiting +=
                    turn.counted?.tokens
                    ?? (Amount(turn.time / bucket.cell.rate.interval) * bucket.cell.rate.unit).value
                if let counted = turn.counted, counted.payer == window.terms.period?.counter {
                    credits += counted.credits
                }
            }
        }
        (open.waiting, open.credits) = (waiting.value, (credits + open.credits).value)
        return open
    }

    /// Whether it is not known how much of a key's usage may still come back.
    func hidesSpentTokens(of customer: Customer) -> Bool {
        allCounters(of: customer.account, by: .rule(customer.rule, plan: .none)).contains { terms in
            let open: Unsettled = unsettled(in: window(terms, at: clock))
            return open.lent == .max || open.waiting == .max
        }
    }

    /// Whether a refund would return more once the key's loans have come back, since some of them may be spent.
    package func loansHoldBack(_ request: KeyRequest) -> Bool {
        let rule: UInt64 = hash(ofRule: request.rule)
        guard let item = request.items.first, case .refund(let tokens) = item.action else { return false }
        let account: BucketID = account(of: item.key.span.bytes, rule: rule)
        return allCounters(of: account, by: .rule(rule, plan: .none)).contains { terms in
            let window: Window = window(terms, at: clock)
            let open: Unsettled = unsettled(in: window)
            return open.lent > 0 && open.spent(of: window.counter.used) < tokens
        }
    }

    /// Takes spent tokens off each open window, and returns the most that one has given. Tokens that may come back by
    /// themselves stay, or they would come back twice.
    mutating func refund(_ tokens: Int64, to customer: Customer, by limits: AccountLimits) -> Int64 {
        var (returned, credits): (Int64, Int64) = (0, 0)
        for terms in allCounters(of: customer.account, by: limits) where terms.period?.isSliding == false {
            var window: Window = window(terms, at: clock)
            let open: Unsettled = unsettled(in: window)
            let taken: Int64 = min(tokens, open.spent(of: window.counter.used))
            guard taken > 0 else { continue }
            // Under plans with different periods, several windows may have spent credits.
            let freed: Int64 = max(0, min(taken, tokens - credits, window.fromCredits - open.credits))
            window.counter.used -= taken
            window.fromCredits -= freed
            store(window, of: customer)
            (returned, credits) = (max(returned, taken), credits + freed)
        }
        books.addCredits(credits, to: customer.account)
        return returned
    }
}
