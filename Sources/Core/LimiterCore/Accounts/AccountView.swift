/// An account as a holder has last heard of it. It turns the log's answer into decisions.
package final class AccountView: Sendable {
    /// The account, with the limits that were asked for.
    package let account: RequestedBucket
    /// The token bucket that a request must pass too; nil if the key's plan has no rate.
    package let rate: RequestedBucket?
    package let answer: AccountAnswer
    /// The key's plan; nil for a window that a caller has brought.
    private let tier: AccountPolicy.Tier?
    private let heardAt: ClockTime

    package init(
        of account: RequestedBucket, rate: RequestedBucket?, tier: AccountPolicy.Tier?, answer: AccountAnswer,
        heardAt: ClockTime
    ) {
        (self.account, self.rate, self.tier, self.answer, self.heardAt) = (account, rate, tier, answer, heardAt)
    }

    /// Whether its requests take tokens from any quota.
    package var hasQuotas: Bool { !answer.windows.isEmpty }

    /// The tokens that the nearest quota has left, after `spent` more than the answer says.
    package func remaining(after spent: Int64) -> Int64 {
        answer.windows.reduce(Quota.maximumTokens) { min($0, max(0, (Amount($1.limit) - $1.used - spent).value)) }
    }

    /// Whether the tokens of a refused request count too.
    package var countsRefused: Bool {
        account.windowOptions.contains(.countsRefused) || tier?.quotas.contains(where: \.countsRefused) == true
    }

    /// Whether no window of some quota can ever have `cost` tokens. A short window is followed by whole ones.
    package func neverAdmits(_ cost: Int64) -> Bool { answer.windows.indices.contains { cost > largestCost(in: $0) } }

    private func largestCost(in window: Int) -> Int64 {
        guard let quotas = tier?.quotas, window < quotas.count else { return answer.windows[window].limit }
        return max(answer.windows[window].limit, quotas[window].tokens)
    }

    /// The decision about a request that the account has admitted. `rate` is the token bucket's, which may refuse it.
    ///
    /// `spent` counts the tokens since the answer, and `tokens` those of this request among them.
    package func decision(
        after spent: Int64, tokens: Int64, rate: Decision?, listsLimits: Bool = true, now: ClockTime
    ) -> Decision {
        var decision: Decision =
            rate ?? Decision(outcome: .allowed, limit: Quota.maximumTokens, remaining: Quota.maximumTokens)
        var isNearestKnown: Bool = rate != nil
        // In a debug build, an array's iterator allocates memory.
        for i in 0..<answer.windows.count where decision.isAllowed {
            let standing: LimitStanding = standing(of: answer.windows[i], after: spent, now: now)
            guard !isNearestKnown || standing.remaining < decision.remaining else { continue }
            isNearestKnown = true
            (decision.limit, decision.remaining) = (standing.limit, standing.remaining)
            decision.resetAfter = standing.resetAfter
        }
        if answer.blockedUntil > 0 { decision.remaining = 0 }
        if listsLimits { decision.account = details(after: spent, tokens: tokens, rate: rate, now: now) }
        return decision
    }

    /// The decision about a request for `cost` tokens that the account has refused. `counted` of them count anyway.
    package func refusal(
        of cost: Int64, after spent: Int64, counted: Int64, rate: Decision?, listsLimits: Bool = true, now: ClockTime
    ) -> Decision {
        let after: Int64 = (Amount(spent) + counted).value
        var decision: Decision = decision(
            after: after, tokens: 0, rate: rate?.isAllowed == true ? rate : nil, listsLimits: listsLimits, now: now)
        (decision.outcome, decision.retryAfter, decision.dueIn) = (.limited, 0, 0)
        // The request must wait for the last of the windows that have too little left.
        for (i, window) in answer.windows.enumerated()
        where standing(of: window, after: spent, now: now).remaining < cost {
            let short: LimitStanding = standing(of: window, after: after, now: now)
            guard decision.retryAfter >= 0, cost > largestCost(in: i) || short.resetAfter >= decision.retryAfter else {
                continue
            }
            (decision.limit, decision.remaining, decision.resetAfter) = (short.limit, short.remaining, short.resetAfter)
            decision.retryAfter = cost > largestCost(in: i) ? -1 : short.resetAfter
        }
        if answer.mayFall { decision.retryAfter = min(decision.retryAfter, AccountAnswer.maximumLife) }
        if answer.refusal == .noRoom { (decision.hasNoRoom, decision.retryAfter) = (true, AccountView.roomPause) }
        if answer.blockedUntil > 0 { decision.wait(atLeast: time(until: answer.blockedUntil, now: now)) }
        if decision.hasNoRoom || answer.blockedUntil > 0 { decision.remaining = 0 }
        return decision
    }

    /// How long a key without room is told to wait.
    private static let roomPause: Int64 = 10_000_000_000

    private func time(until end: Int64, now: ClockTime) -> Int64 { max(0, end - answer.time - max(0, now - heardAt)) }

    private func standing(of window: AccountAnswer.Window, after spent: Int64, now: ClockTime) -> LimitStanding {
        var standing = LimitStanding(
            kind: .quota, limit: window.limit, used: max(0, (Amount(window.used) + spent).value),
            resetAfter: time(until: window.end, now: now), window: window.length)
        (standing.unit, standing.previousUsed) = (window.unit, window.previousUsed)
        standing.endsAt = window.end > 0 ? window.end : nil
        return standing
    }

    private func details(after spent: Int64, tokens: Int64, rate decided: Decision?, now: ClockTime) -> AccountDetails {
        var limits: [LimitStanding] = []
        limits.reserveCapacity(answer.windows.count + 1)
        if let rate {
            // A bucket that was not asked belongs to a key whose requests are refused. So it is full, or soon will be.
            let full = Decision(outcome: .allowed, limit: rate.burst, remaining: rate.burst)
            limits.append(LimitStanding(rate: rate, decided ?? full))
        }
        for window in answer.windows { limits.append(standing(of: window, after: spent, now: now)) }
        return AccountDetails(
            plan: (tier?.name, answer.isPlanStored), limits: limits,
            blockedUntil: answer.blockedUntil > 0 ? answer.blockedUntil : nil, tokens: tokens, view: self)
    }
}
