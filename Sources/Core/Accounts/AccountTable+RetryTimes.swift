import MillraceLimiterCore

extension AccountTable {
    /// Tells a caller which of its key's tokens are only reserved, and so may be back before their window ends.
    ///
    /// No verdict depends on this. So only the node that answers the caller works it out, and not each replica.
    package func addReservations(to outcome: inout AccountOutcome, of request: borrowing AccountRequest) {
        guard holds.hasAny(of: request.account), case .answer(var answer) = outcome else { return }
        var limits: AccountLimits = request.limits
        if case .rule(let rule, _) = limits { limits = .rule(rule, plan: answer.plan) }
        let held: [AccountAnswer.Held] = allCounters(of: request.account, by: limits).filter { $0.tokens != nil }.map {
            reserved(in: window($0, at: clock))
        }
        guard held.count == answer.windows.count, held.contains(where: { $0.tokens > 0 }) else { return }
        answer.held = held
        outcome = .answer(answer)
    }

    private func reserved(in window: Window) -> AccountAnswer.Held {
        let (counter, start): (BucketID, Int64) = (window.terms.id, window.counter.start)
        let deadline: Int64 = holds.firstDeadline(in: counter, since: start) ?? 0
        let end: Int64 = min((Amount(clock.time) + max(0, deadline - clock.steady)).value, Period.latestTime)
        return AccountAnswer.Held(tokens: holds.held(in: counter, since: start).tokens, firstEnd: end)
    }
}
