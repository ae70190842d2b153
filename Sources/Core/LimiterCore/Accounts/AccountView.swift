/// An account as a holder has last heard of it. It turns the log's answer into decisions.
///
/// It is `Sendable` because it changes only while nobody else has it.
package final class AccountView: @unchecked Sendable {
    /// The account, with the limits that were asked for.
    @exclusivity(unchecked) package private(set) var account: RequestedBucket
    /// The token bucket that a request must pass at its owner; nil if the key's plan has none, or if the log has it.
    @exclusivity(unchecked) package private(set) var rate: RequestedBucket?
    @exclusivity(unchecked) package private(set) var answer: AccountAnswer
    /// The key's plan; nil for a window that a caller has brought.
    @exclusivity(unchecked) private var tier: AccountPolicy.Tier?
    @exclusivity(unchecked) private var heardAt: ClockTime
    /// The most that the rate has given since the answer. Quotas may count refused tokens too, but a rate does not.
    @exclusivity(unchecked) private var mostOfRate: Int64 = .max
    /// Whether the answer has refused a request for lack of a quota's tokens.
    @exclusivity(unchecked) private var hasRefusedByQuota: Bool = false

    package init(
        of account: RequestedBucket, rate: RequestedBucket?, tier: AccountPolicy.Tier?, answer: AccountAnswer,
        heardAt: ClockTime
    ) {
        (self.account, self.rate, self.tier, self.answer, self.heardAt) = (account, rate, tier, answer, heardAt)
    }

    /// Each answer needs a view, and most need it only for a moment.
    package static func made(
        from spares: inout SpareObjects<AccountView>, of account: RequestedBucket, rate: RequestedBucket?,
        tier: AccountPolicy.Tier?, answer: AccountAnswer, heardAt: ClockTime
    ) -> AccountView {
        guard let view = spares.take() else {
            return AccountView(of: account, rate: rate, tier: tier, answer: answer, heardAt: heardAt)
        }
        (view.account, view.rate, view.tier, view.heardAt) = (account, rate, tier, heardAt)
        (view.answer, view.mostOfRate, view.hasRefusedByQuota) = (answer, .max, false)
        return view
    }

    /// Counts so many tokens no longer as borrowed, in the quotas and in the rate. Nobody else may have the view yet.
    package func discount(borrowed tokens: Int64) {
        if answer.borrowed < .max { answer.borrowed = max(0, answer.borrowed - tokens) }
        guard let rate = answer.rate else { return }
        answer.rate!.lent = max(0, rate.lent - TokenTime(rate.terms).time(ofReturned: tokens))
    }

    /// Notes that the answer refuses the requests after so many tokens. No other thread may have the view yet.
    package func noteRefusal(of cost: Int64, after admitted: Int64) {
        if answer.counted > admitted { mostOfRate = admitted }
        if mayNotifyOfRefusal { hasRefusedByQuota = remaining(after: admitted) < cost }
    }

    /// Whether a holder may refuse a request by its quotas alone. The log must hear of a first refusal, for its notice.
    func refusesByQuota(_ cost: Int64, after spent: Int64) -> Bool {
        (hasRefusedByQuota || !mayNotifyOfRefusal) && remaining(after: spent) < cost
    }

    /// A cap has its notice under any rule. Embedded clients know of overage only from the answer.
    private var mayNotifyOfRefusal: Bool {
        tier?.hasNotices == true || answer.particulars?.contains { $0.overage?.isUnlimited == false } == true
    }

    /// Whether any window counts its requests. Under a plan without quotas, the answer shows none of them.
    package var hasQuotas: Bool { !answer.windows.isEmpty || !answer.counters.isEmpty }

    /// Whether the log counts its requests at all, in a quota or in its rate.
    package var isCounted: Bool { hasQuotas || answer.rate != nil }

    /// What the log's rate says to an admitted request; nil if the log has no rate of this key.
    package func loggedRate(admitting tokens: Int64, as asked: RequestedBucket, after spent: Int64, now: ClockTime)
        -> Decision?
    {
        answer.rate.map {
            $0.admission(
                of: tokens, by: $0.bucket(for: asked), after: min(spent, mostOfRate), elapsed: max(0, now - heardAt))
        }
    }

    /// The decision about a request that the log or an allowance has refused, whichever limit was short. It has the
    /// longest of their waits. `counted` of its tokens count anyway.
    package func refusal(
        of cost: Int64, _ purpose: Purpose, as asked: RequestedBucket, isOverRate: Bool, after spent: Int64,
        counted: Int64 = 0, listsLimits: Bool = true, now: ClockTime
    ) -> Decision {
        let quotaCost: Int64 = purpose == .charge ? 0 : (Amount(cost) + answer.earlier).value
        guard isOverRate, let rate = answer.rate else {
            let shown: Decision? =
                loggedRate(admitting: 0, as: asked, after: spent, now: now) ?? rate(for: asked).map(AccountView.unasked)
            return refusal(
                of: quotaCost, after: spent, counted: counted, rate: shown, listsLimits: listsLimits, now: now)
        }
        let byRate: Decision = rate.refusal(
            of: cost, purpose, by: rate.bucket(for: asked), after: min(spent, mostOfRate))
        let isBlocked: Bool = answer.blockedUntil > 0 && purpose != .charge
        guard isBlocked || remaining(after: spent) < quotaCost else {
            guard listsLimits || answer.blockedUntil > 0 else { return byRate }
            return decision(after: spent, tokens: 0, rate: byRate, listsLimits: listsLimits, now: now)
        }
        return refusal(of: quotaCost, after: spent, counted: counted, rate: byRate, listsLimits: listsLimits, now: now)
    }

    /// The tokens that the nearest quota has left, after `spent` more than the answer says.
    package func remaining(after spent: Int64) -> Int64 {
        var least: Int64 = Quota.maximumTokens
        for i in 0..<answer.windows.count { least = min(least, standing(of: i, after: spent, now: heardAt).remaining) }
        return least
    }

    private func largestCost(in window: Int, after spent: Int64 = 0) -> Int64 {
        let (limit, known) = (answer.windows[window].limit, answer.particulars?[window])
        guard let tokens = known?.tokens ?? tier?.quotas.dropFirst(window).first?.tokens else { return limit }
        // A prepaid key is only ever short of credits.
        guard tokens > 0 else { return .max }
        let credits: Int64 = standing(of: window, after: spent, now: heardAt).credits
        return (Amount(max(limit, tokens)) + credits + (known?.overage?.allowed ?? 0)).value
    }

    /// Credits extend the longest quota that does not slide.
    private func takesCredits(_ window: Int) -> Bool {
        answer.windows.indices.filter { answer.particulars?[$0].slide == nil }
            .max { answer.windows[$0].length < answer.windows[$1].length } == window
    }

    /// How long a request waits until a quota has the `missing` tokens. Those that were taken since the answer come
    /// back last.
    private func wait(for cost: Int64, missing: Int64, in window: Int, _ standing: LimitStanding, now: ClockTime)
        -> Wait
    {
        var whole: Wait
        let isPrepaid: Bool = largestCost(in: window) == .max && takesCredits(window) && tier?.bansWithoutTokens != true
        if isPrepaid, cost > standing.overage?.allowed ?? 0 {
            whole = .untilCredits
        } else if let slide = answer.particulars?[window].slide {
            let end: Int64? = slide.end(ofFirst: (Amount(standing.used) + cost - standing.limit).value)
            whole = .nanoseconds(end.map { time(until: $0, now: now) } ?? standing.window)
        } else {
            whole = .nanoseconds(standing.endsAt == nil && standing.limit == 0 ? standing.window : standing.resetAfter)
        }
        // If the tokens may come back, the wait ends when that is known.
        if let held = answer.held?[window], held.tokens > 0, missing - held.tokens <= answer.borrowed {
            whole = min(whole, .nanoseconds(max(1, time(until: held.firstEnd, now: now))))
        }
        guard missing <= answer.borrowed else { return whole }
        return min(whole, .nanoseconds(max(AccountAnswer.maximumLife, time(until: answer.lastTurn, now: now))))
    }

    /// The figures of the limit that has the fewest tokens left.
    @inline(__always)
    private func nearest(after spent: Int64, rate: Decision?, now: ClockTime) -> Figures {
        var nearest: Figures? = rate.map { ($0.limit, $0.remaining, $0.resetAfter) }
        // In a debug build, an array's iterator allocates memory.
        for i in 0..<answer.windows.count {
            let standing: LimitStanding = standing(of: i, after: spent, now: now)
            guard nearest.map({ standing.remaining < $0.remaining }) ?? true else { continue }
            nearest = (standing.limitWithCredits, standing.remaining, standing.resetAfter)
        }
        return nearest ?? (Quota.maximumTokens, Quota.maximumTokens, 0)
    }

    private typealias Figures = (limit: Int64, remaining: Int64, resetAfter: Int64)

    /// The decision about a request that the account has admitted. `rate` is the token bucket's, which may refuse it.
    ///
    /// `spent` counts the tokens since the answer, and `tokens` those of this request among them.
    package func decision(
        after spent: Int64, tokens: Int64, rate: Decision?, listsLimits: Bool = true, now: ClockTime
    ) -> Decision {
        var decision: Decision = rate ?? .admitted(limit: 0)
        if decision.isAllowed {
            (decision.limit, decision.remaining, decision.resetAfter) = nearest(after: spent, rate: rate, now: now)
        }
        if answer.blockedUntil > 0 { decision.remaining = 0 }
        guard listsLimits else { return decision }
        decision.account = details(
            after: spent, tokens: tokens, rate: rate, isOverRate: decision.outcome == .limited, now: now)
        return decision
    }

    /// The decision about a request for `cost` tokens that the account has refused. `counted` of them count anyway. If
    /// `rate` refuses it too, it has the longer of both waits.
    package func refusal(
        of cost: Int64, after spent: Int64, counted: Int64, rate: Decision?, listsLimits: Bool = true, now: ClockTime
    ) -> Decision {
        let after: Int64 = (Amount(spent) + counted).value
        var (shown, longest): (Figures, Wait) = (nearest(after: after, rate: rate, now: now), .nanoseconds(0))
        var refusing: Int?
        // The request must wait for the last of the windows that have too little left.
        for i in 0..<answer.windows.count where longest != .forever {
            let missing: Int64 = cost - standing(of: i, after: spent, now: now).remaining
            guard missing > 0 else { continue }
            let short: LimitStanding = standing(of: i, after: after, now: now)
            let own: Wait =
                cost > largestCost(in: i, after: spent)
                ? .forever : wait(for: cost, missing: missing, in: i, short, now: now)
            guard own >= longest else { continue }
            (shown, longest, refusing) = ((short.limitWithCredits, short.remaining, short.resetAfter), own, i)
        }
        let lacksRoom: Bool = answer.result == .refused(by: .room)
        let kind: CallResult.Limit =
            lacksRoom || rate?.hasNoRoom == true ? .room : answer.blockedUntil > 0 ? .block : .quota
        if kind != .quota { (shown.remaining, refusing) = (0, nil) }
        var decision: Decision = .refused(
            by: kind, wait: lacksRoom ? .nanoseconds(AccountView.roomPause) : longest, limit: shown.limit,
            remaining: shown.remaining, resetAfter: lacksRoom ? 0 : shown.resetAfter)
        if answer.blockedUntil > 0 { decision.wait(atLeast: .nanoseconds(time(until: answer.blockedUntil, now: now))) }
        decision.wait(atLeast: rate?.wait)
        if listsLimits {
            decision.account = details(after: after, tokens: 0, rate: rate, refusingQuota: refusing, now: now)
        }
        return decision
    }

    /// A bucket that was not asked belongs to a key whose requests are refused. So it is full, or soon will be.
    private static func unasked(_ rate: RequestedBucket) -> Decision {
        .admitted(limit: rate.burst, remaining: rate.burst)
    }

    /// How long a key without room is told to wait.
    private static let roomPause: Int64 = 10_000_000_000

    package func time(until end: Int64, now: ClockTime) -> Int64 { max(0, end - time(at: now)) }

    /// The cluster's time.
    package func time(at now: ClockTime) -> Int64 { answer.time + max(0, now - heardAt) }

    private func standing(of index: Int, after spent: Int64, now: ClockTime) -> LimitStanding {
        var standing = LimitStanding(
            quota: answer.windows[index], answer.particulars?[index], after: spent, at: time(at: now))
        standing.reserved = answer.held?[index].tokens ?? 0
        return standing
    }

    /// The key's credits after `spent` more tokens than the answer says.
    package func credits(after spent: Int64) -> Int64 {
        answer.particulars?.indices.map { standing(of: $0, after: spent, now: heardAt).credits }.max() ?? 0
    }

    private func details(
        after spent: Int64, tokens: Int64, rate decided: Decision?, isOverRate: Bool = false, refusingQuota: Int? = nil,
        now: ClockTime
    ) -> AccountDetails {
        var limits: [LimitStanding] = []
        limits.reserveCapacity(answer.windows.count + 1)
        if let rate = answer.rate?.bucket(for: account) ?? rate {
            // The request's priority may be another than that of the request which brought the answer.
            let priority: Priority =
                decided.map { $0.limit == rate.with(.critical).burst } == true ? .critical : .normal
            limits.append(
                LimitStanding(rate: answer.rate == nil ? rate : rate.with(priority), decided ?? Self.unasked(rate)))
        }
        let refusing: Int? = isOverRate && !limits.isEmpty ? 0 : refusingQuota.map { limits.count + $0 }
        for window in answer.windows.indices { limits.append(standing(of: window, after: spent, now: now)) }
        return AccountDetails(
            plan: (tier?.name, answer.isPlanStored), limits: limits,
            blockedUntil: answer.blockedUntil > 0 ? answer.blockedUntil : nil, tokens: tokens, view: self,
            refusingLimit: refusing)
    }
}
