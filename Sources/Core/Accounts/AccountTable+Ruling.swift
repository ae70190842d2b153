import MillraceBasics
package import MillraceLimiterCore

// The decision about requests to an account. It changes nothing, so a node can also ask its own replica whether a
// request needs the log at all.

extension AccountTable {
    /// An allowance ends this long before its window. The wall clocks that two leaders have heard may differ by that
    /// much, without making the next window wait.
    static let endingMargin: Int64 = 20_000_000
    /// An allowance with a shorter life would end on its way.
    private static let minimumLife: Int64 = 50_000_000
    /// An allowance is at most the remaining tokens divided by this, so that other holders do not go short.
    private static let lendingDivisor: Int64 = 8

    package func ruling(on request: AccountRequest, at clock: ClusterClock, drift: DriftBound) -> Ruling {
        var ruling = Ruling()
        rule(on: request, at: clock, drift: drift, into: &ruling)
        return ruling
    }

    /// Judges all limits of a request: its block, its quotas and its rate.
    ///
    /// In a refused call, the request's cost includes earlier permits of its key. Their plans may differ, so `rateCost`
    /// then says what the rate must have room for.
    func rule(
        on request: AccountRequest, rateCost: (own: Int64, earlier: Int64)? = nil, at clock: ClusterClock,
        drift: DriftBound, into ruling: inout Ruling
    ) {
        guard !chargesErasedKey(request, at: clock) else {
            var look: AccountRequest = request
            (look.cost, look.want) = (0, 0)
            rule(on: look, at: clock, drift: drift, into: &ruling)
            ruling.needsLog = true
            return
        }
        ruling.begin(at: clock.time)
        guard let policy = findLimits(of: request, at: clock, into: &ruling) else { return ruling.stop(.noRule) }
        let quotas = QuotaSurvey(of: ruling.windows, for: request, at: clock, knowsCalls: knowsCalls)
        describe(quotas, of: request.account, at: clock, in: &ruling)
        if let obstacle = findRate(of: request, at: clock, into: &ruling) { return ruling.stop(obstacle) }
        if isRepeat(request, at: clock, ruling: &ruling) { return }

        count(request, in: quotas, answer: &ruling.answer)
        judgeRate(of: request, cost: rateCost ?? (request.cost, 0), ruling: &ruling)
        // Loans of an unknown size could hide for ever that a key has reached a share.
        let hidesShare: Bool = ruling.answer.borrowed == .max && notices.awaited.contains(request.account)
        if policy.lends, quotas.mayLend, !hidesShare {
            ruling.answer.lent = loan(for: request, room: quotas.room, ruling: ruling)
        }

        let opens: Bool = AccountTable.opens(request, with: ruling.answer, options: quotas.options)
        // In a pipeline of INCREX, a look or a refusal must not overtake a request that waits for the next window.
        let keepsOrder: Bool = quotas.options.contains(.isBounded) && request.purpose != .reset
        if opens || keepsOrder, quotas.waitsForLoans { return ruling.stop(.notYet) }
        ruling.bringsName = request.key != nil && lacksName(request.account, quotas, ruling.answer, at: clock)
        // The answer to a call that waits does not count its tokens among those that may come back.
        ruling.answer.allowsRefusals =
            policy.blockFor == nil && !quotas.countsRefusals(after: ruling.answer.counted) && request.wait == 0
        ruling.isNew = opens && (ruling.windows.isEmpty ? ruling.rate?.isNew == true : quotas.lacksCounter)
        if ruling.isNew, !request.mayOpen {
            ruling.refuseForLackOfRoom()
        } else {
            let extends: Bool = quotas.options.contains(.extends) && ruling.answer.admitted > 0
            ruling.keepWindowsOpen(opening: opens, extending: extends && request.purpose != .reset, at: clock.time)
        }
        ruling.record(request, keepsPlaces: rates.hasRoomForPledges, at: clock, drift: drift, semantics)

        if let blockFor = policy.blockFor, earnsBlock(request, room: quotas.room, ruling: ruling) {
            ruling.block = Block(
                until: clock.time + blockFor, limit: LimitNumber(request.limits), isLockOut: knowsCalls)
            ruling.answer.blockedUntil = clock.time + blockFor
            ruling.answer.life = min(ruling.answer.life, blockFor)
        }
    }

    // MARK: What the key has

    /// Notes the key's plan, its block and the windows of its quotas. Returns nil if its rule is not in force.
    private func findLimits(of request: AccountRequest, at clock: ClusterClock, into ruling: inout Ruling)
        -> (blockFor: Int64?, lends: Bool)?
    {
        let mayBeBlocked: Bool = if case .window = request.limits { false } else { true }
        if mayBeBlocked { ruling.answer.blockedUntil = blockedUntil(request.account, at: clock) ?? 0 }
        switch request.limits {
        case .window(let asked):
            ruling.windows.append(window(CounterTerms(asked, of: request.account, clock: clock), at: clock))
            return (nil, true)
        case .windowInRule(let rule, _):
            ruling.windows.append(window(allCounters(of: request.account, by: request.limits)[0], at: clock))
            return (nil, policies[rule]?.lendsQuotas != false || !knowsCalls)
        case .ownRate(let rule, _): return (nil, policies[rule]?.lendsQuotas != false)
        case .rule(let rule, let plan), .rateOfPlan(let rule, let plan):
            guard let policy = policies[rule] else { return nil }
            let (tier, isStored) = tier(of: request.account, in: policy, requested: plan, at: clock.time)
            (ruling.answer.plan, ruling.answer.isPlanStored) = (tier.id, isStored)
            policy.forEachCounter(
                of: request.account, in: tier, limit: LimitNumber(request.limits), own: books.terms(of: request.account)
            ) {
                if case .rule = request.limits, $0.tokens != nil || !ruling.windows.isEmpty {
                    ruling.windows.append(window($0, at: clock))
                }
            }
            if request.cost > 0 || request.want > 0, !ruling.windows.isEmpty {
                ruling.answer.counters = policy.counters
            }
            return (policy.blockFor, policy.lendsQuotas || !knowsCalls)
        }
    }

    /// Tells the holder how long the answer holds, and how many of the counted tokens may still come back.
    private func describe(_ quotas: QuotaSurvey, of account: BucketID, at clock: ClusterClock, in ruling: inout Ruling)
    {
        // An answer does not hold beyond any window, plan or block.
        let planEnd: Int64 = planEnds.time(of: account)
        ruling.hasPlanEnd = planEnd != .max
        let end: Int64 = min(
            quotas.end, planEnd > clock.time ? planEnd : .max,
            ruling.answer.blockedUntil > 0 ? ruling.answer.blockedUntil : .max)
        ruling.answer.life = AccountTable.life(until: end, at: clock)
        ruling.returnsUntil = quotas.returnsUntil
        ruling.answer.borrowed = waitingCalls.tokens(of: account, at: clock.time) ?? 0
        if ruling.answer.borrowed > 0 { ruling.answer.lastTurn = waitingCalls.lastEnd(of: account) }
        if quotas.returnsUntil > 0 {
            let lent: Int64? = loans.tokens(of: account, since: quotas.lentSince, at: clock.steady)
            ruling.answer.borrowed += min(lent ?? .max, .max - ruling.answer.borrowed)
        }
        if !quotas.isOrdinary { ruling.addParticulars() }
    }

    /// The ``AccountAnswer/life`` of an answer that stops being true at `end`.
    static func life(until end: Int64, at clock: ClusterClock) -> Int64 {
        max(0, min(AccountAnswer.maximumLife, end - clock.time - endingMargin))
    }

    /// Notes the key's bucket, if it has one. Returns what keeps the log from judging the rate; nil if nothing does.
    private func findRate(of request: AccountRequest, at clock: ClusterClock, into ruling: inout Ruling)
        -> AccountAnswer.Refusal?
    {
        guard let terms = request.terms else { return nil }
        guard knowsRates else { return .notUpgraded }
        switch openRate(for: request, terms, plan: ruling.answer.plan, at: clock) {
        case .none: return nil
        case .open(let rate):
            (ruling.rate, ruling.answer.rate) = (rate, rate.standing)
            return nil
        case .atOwners:
            let rule: UInt64 = request.limits.rule ?? RuleHomes.ownLimits
            guard homes[rule] == nil else { return .notYet }
            guard let policy = policies[rule] else { return .noRule }
            ruling.movesRule = !policy.staysWithOwners
            return policy.staysWithOwners ? .staysWithOwners : .notYet
        }
    }

    /// Whether the log knows the request's idempotency key. The ruling then has its answer.
    private func isRepeat(_ request: AccountRequest, at clock: ClusterClock, ruling: inout Ruling) -> Bool {
        guard let call = request.id else { return false }
        let earlier: RememberedCalls.Entry? = ids.entry(identity(of: call.key, in: request.account), at: clock)
        guard let known = recall(call, after: earlier) else {
            if earlier != nil { spare(&ruling.windows, thatHave: call, in: &ruling.answer) }
            return false
        }
        (ruling.answer.refusal, ruling.answer.firstResult) = (known.refusal, known.firstResult)
        (ruling.answer.windows, ruling.rate) = (ShortList(ruling.windows.lazy.compactMap(\.figures)), nil)
        ruling.joinsTurn =
            known.refusal == .replayed && call.reservation == 0 && known.firstResult != 0 && request.terms == nil
        return true
    }

    /// Whether the account is from before log format 12, which kept no names.
    private func lacksName(_ account: BucketID, _ quotas: QuotaSurvey, _ answer: AccountAnswer, at clock: ClusterClock)
        -> Bool
    {
        quotas.isUnnamed || answer.isPlanStored && plans[account]?.rule == 0
            || answer.blockedUntil > 0 && keys.name(of: account, at: clock) == nil
    }

    /// The plan that decides for a key. A stored plan that the rule no longer has is ignored. The time is that of the
    /// last batch by default.
    package func tier(
        of account: BucketID, in policy: AccountPolicy, requested: PlanID, at time: Int64? = nil
    ) -> (tier: AccountPolicy.Tier, isStored: Bool) {
        let stored: Int? = storedPlan(of: account, at: time ?? clock.time).flatMap(policy.index)
        return (policy.tiers[stored ?? policy.index(of: requested) ?? 0], stored != nil)
    }

    // MARK: What passes

    /// Decides how many of the requests the block and the quotas admit, and how many tokens count.
    private func count(_ request: AccountRequest, in quotas: QuotaSurvey, answer: inout AccountAnswer) {
        let (room, first, options) = (quotas.room, quotas.first, quotas.options)
        let all: Int64 = min(Quota.maximumTokens, (Amount(request.cost) * Int64(request.count)).value)
        answer.admitted = request.count
        if options.contains(.isBounded), request.count == 1, request.purpose != .reset, let limit = first?.limit {
            let used: Int64 = min(first!.used, 2 * Quota.maximumTokens)
            let wanted: Int64 = used + (request.purpose == .giveBack ? -all : all)
            guard (0...limit).contains(wanted) || options.contains(.saturates) else {
                answer.admitted = 0
                return
            }
            answer.counted = min(max(0, wanted), limit) - used
            return
        }
        switch request.purpose {
        case .reset: break
        case .charge: answer.counted = all
        case .giveBack: answer.counted = -min(all, first?.used ?? all)
        case .take where request.cost == 0: break
        case .take where answer.blockedUntil > 0: (answer.refusal, answer.admitted) = (.blocked, 0)
        case .take where options.contains(.saturates): answer.counted = min(all, room)
        case .take:
            answer.admitted = UInt32(min(Int64(request.count), room / request.cost))
            let admitted = Int64(answer.admitted) * request.cost
            // Once a window is used up, counting refusals would cost a log entry each, and change no decision.
            let countsAll: Bool = options.contains(.countsRefused) && request.mayDrain && room > 0
            // One that borrowed tokens may have caused does not count. Entries of log format 11 counted a whole group.
            let isCertain: Bool = answer.lacksMoreThanMayReturn(request.cost, room: room)
            let refused: Int64 = knowsCalls ? (room > admitted && isCertain ? request.cost : 0) : all
            answer.counted = countsAll ? max(min(all, admitted + refused), admitted) : admitted
        }
    }

    /// Lets the rate refuse what the quotas have admitted. What only the rate refuses counts in no quota.
    private func judgeRate(of request: AccountRequest, cost: (own: Int64, earlier: Int64), ruling: inout Ruling) {
        let quotasMayPass: Bool =
            ruling.answer.admitted == request.count
            || ruling.windows.allSatisfy { $0.mayEverHave(request.cost, afterPaying: 0) }
        ruling.rate?.judge(
            request, request.terms!, cost: cost.own, earlier: cost.earlier, keepsPlaces: rates.hasRoomForPledges)
        let rateNeverPasses: Bool = ruling.rate?.neverPasses == true
        ruling.neverPasses = !quotasMayPass || rateNeverPasses
        guard let fitting = ruling.rate?.fitting else { return }
        if fitting < ruling.answer.admitted || rateNeverPasses && quotasMayPass {
            ruling.answer.admitted = fitting
            ruling.answer.counted = min(ruling.answer.counted, (Amount(request.cost) * Int64(fitting)).value)
        }
    }

    /// The size of the allowance that comes with the answer. One loan covers the quotas and the rate.
    private func loan(for request: AccountRequest, room: Int64, ruling: Ruling) -> Int64 {
        guard request.want > 0, ruling.answer.admitted >= request.count, ruling.answer.blockedUntil == 0,
            ruling.answer.life >= AccountTable.minimumLife, !ruling.windows.isEmpty || ruling.rate != nil
        else { return 0 }
        guard
            semantics.losesCountOfLoans || ruling.windows.isEmpty
                || loans.hasRoom(for: request.account, at: clock.steady)
        else {
            return 0
        }
        let ofQuotas: Int64 = min(
            request.want, max(0, room - max(0, ruling.answer.counted)) / AccountTable.lendingDivisor)
        guard let rate = ruling.rate else { return ofQuotas }
        guard rates.hasRoomForPledges else { return 0 }
        let callsWait: Bool =
            request.terms!.maximumWait > 0 || request.limits.rule.flatMap { policies[$0] }?.delaysCalls == true
        let ofRate: Int64 = rate.lendable(to: request.terms!, after: ruling.answer.admitted, callsWait: callsWait)
        return min(ofQuotas, ofRate, Quota.maximumTokens)
    }

    /// Whether a refusal blocks its key. One for tokens that may come back does not, nor one that can never pass.
    private func earnsBlock(_ request: AccountRequest, room: Int64, ruling: Ruling) -> Bool {
        let (answer, rate): (AccountAnswer, RateRuling?) = (ruling.answer, ruling.rate)
        guard answer.admitted < request.count, answer.refusal == .quota, rate?.neverPasses != true else { return false }
        let isOverQuota: Bool =
            ruling.returnsUntil == 0 && answer.lacksMoreThanMayReturn(request.cost, room: room)
            && (request.mayOpen || ruling.windows.contains { $0.stored != nil })
            && (request.terms == nil || request.purpose == .take)
        let isOverRate: Bool = request.purpose == .take && rate?.fitting == answer.admitted && rate?.standing.lent == 0
        return (isOverQuota || isOverRate)
            && (!knowsCalls || ruling.windows.allSatisfy { $0.mayEverHave(request.cost, afterPaying: ruling.paid) })
    }

    /// Whether the requests open their windows, if those are not open.
    private static func opens(
        _ request: AccountRequest, with answer: AccountAnswer, options: CallerWindow.Options
    ) -> Bool {
        guard answer.counted <= 0, answer.lent == 0 else { return true }
        guard request.count > 0, request.purpose != .reset else { return false }
        let (takes, opensAnyway): (Bool, Bool) = (request.purpose == .take, options.contains(.opensOnLook))
        guard options.contains(.isBounded) else { return takes && opensAnyway }
        return answer.admitted > 0 && (takes && request.cost > 0 || opensAnyway)
    }
}

extension AccountAnswer {
    /// Whether the first request that it refuses would be refused even if all borrowed tokens came back.
    fileprivate func lacksMoreThanMayReturn(_ cost: Int64, room: Int64) -> Bool {
        cost - (room - Int64(admitted) * cost) > borrowed
    }
}
