import MillraceBasics
package import MillraceLimiterCore

// The decision about requests to an account. It changes nothing, so a node can also ask its own replica whether a
// request needs the log at all.

extension AccountTable {
    /// A decision, and what it would store. One value serves many requests, so that its list keeps its memory.
    package struct Ruling: Sendable {
        package var answer = AccountAnswer()
        var windows: [Window] = []
        /// The credits that are spent.
        var paid: Int64 = 0
        /// Whether the account is from before log format 12, and the request has its name.
        var bringsName: Bool = false
        /// Whether it repeats a call that has had to wait, and so might still be given up.
        var joinsTurn: Bool = false
        var block: Block?
        /// Nil unless it judges the key's rate.
        var rate: RateRuling?
        /// Whether the request needs the log, and its rule is still at the owners.
        var movesRule: Bool = false
        /// Whether the request costs more than one of its limits can ever admit.
        var neverPasses: Bool = false
        /// The steady time until which earlier allowances may come back; 0 if none can.
        var returnsUntil: Int64 = 0
        /// Whether the key needs a place that it does not have yet.
        package var isNew: Bool = false
        private let inPlace = InPlace()

        /// Whether nothing is stored.
        package var isReadOnly: Bool {
            !windows.indices.contains { windows[$0].isChanged } && block == nil && !bringsName && !joinsTurn
                && rate?.isChanged != true && !movesRule
        }

        /// Whether the limits were asked, and nothing kept the log from that.
        var isDecided: Bool { answer.refusal == .quota || answer.refusal == .blocked }
        /// Whether it could be another one a moment later.
        package var dependsOnTime: Bool {
            !answer.windows.isEmpty || answer.rate != nil || answer.blockedUntil > 0 || answer.isRepeat
        }
    }

    /// An allowance ends this long before its window. The wall clocks that two leaders have heard may differ by that
    /// much, without making the next window wait.
    private static let endingMargin: Int64 = 20_000_000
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
        (ruling.rate, ruling.movesRule, ruling.neverPasses) = (nil, false, false)
        var windows: [Window] = ruling.windows.takeAll()
        windows.removeAll(keepingCapacity: true)
        (ruling.paid, ruling.bringsName, ruling.joinsTurn, ruling.block, ruling.isNew) = (0, false, false, nil, false)
        var (returnsUntil, lentSince): (Int64, Int64) = (0, .max)
        defer { ruling.windows = windows }
        var answer = AccountAnswer()
        answer.time = clock.time
        var (blockFor, mayLend): (Int64?, Bool) = (nil, request.want > 0)
        switch request.limits {
        case .window(let asked):
            windows.append(window(CounterTerms(asked, of: request.account, clock: clock), at: clock))
        case .windowInRule(let rule, _):
            windows.append(window(allCounters(of: request.account, by: request.limits)[0], at: clock))
            answer.blockedUntil = blockedUntil(request.account, at: clock) ?? 0
            mayLend = mayLend && (policies[rule]?.lendsQuotas != false || !knowsCalls)
        case .ownRate(let rule, _):
            answer.blockedUntil = blockedUntil(request.account, at: clock) ?? 0
            mayLend = mayLend && policies[rule]?.lendsQuotas != false
        case .rule(let rule, let plan), .rateOfPlan(let rule, let plan):
            guard let policy = policies[rule] else {
                ruling.answer = AccountAnswer(.noRule)
                return
            }
            let (tier, isStored) = tier(of: request.account, in: policy, requested: plan)
            (answer.plan, answer.isPlanStored) = (tier.id, isStored)
            answer.blockedUntil = blockedUntil(request.account, at: clock) ?? 0
            policy.forEachCounter(
                of: request.account, in: tier, limit: LimitNumber(request.limits), own: books.terms(of: request.account)
            ) {
                if case .rule = request.limits, $0.tokens != nil || !windows.isEmpty {
                    windows.append(window($0, at: clock))
                }
            }
            if request.cost > 0 || request.want > 0, !windows.isEmpty { answer.counters = policy.counters }
            (blockFor, mayLend) = (policy.blockFor, mayLend && (policy.lendsQuotas || !knowsCalls))
        }
        var (options, room, isOrdinary): (CallerWindow.Options, Int64, Bool) = ([], .max, true)
        // An answer does not hold beyond any window or block.
        var end: Int64 = answer.blockedUntil > 0 ? answer.blockedUntil : .max
        var (lacksCounter, waitsForLoans, isUnnamed): (Bool, Bool, Bool) = (false, false, false)
        var first: (limit: Int64?, used: Int64)?
        windows.span.forEachInPlace { i, window in
            if i == 0 { first = (window.limit, window.counter.used) }
            let (credits, lentUntil): (Int64, Int64) = (window.terms.credits ?? 0, window.stored?.lentUntil ?? 0)
            options.formUnion(window.terms.options)
            room = min(room, window.room.map { $0 + credits } ?? .max)
            end = min(end, window.slide?.firstEnd ?? window.counter.end)
            if window.isOpen, lentUntil > 0, clock.steady < lentUntil + AccountAnswer.returningTime {
                returnsUntil = max(returnsUntil, lentUntil + AccountAnswer.returningTime)
                lentSince = min(lentSince, window.counter.start)
            }
            if !window.isOpen, clock.steady < lentUntil { waitsForLoans = true }
            // A loan may never be used, and so must not decide when a window ends.
            if !window.isOpen, request.cost == 0 || request.count == 0, knowsCalls { mayLend = false }
            // Borrowed tokens would make others spend credits too early, and have no time to slide by.
            if credits > 0 || window.slide != nil { mayLend = false }
            if window.terms.credits != nil || window.slide != nil { isOrdinary = false }
            if window.stored == nil {
                lacksCounter = true
            } else if window.stored?.stamp == 0 {
                isUnnamed = true
            }
        }
        ruling.returnsUntil = returnsUntil
        answer.borrowed = waitingCalls.tokens(of: request.account, at: clock.time) ?? 0
        if answer.borrowed > 0 { answer.lastTurn = waitingCalls.lastEnd(of: request.account) }
        if returnsUntil > 0 {
            let lent: Int64? = loans.tokens(of: request.account, since: lentSince, at: clock.steady)
            answer.borrowed += min(lent ?? .max, .max - answer.borrowed)
        }
        if !isOrdinary {
            answer.particulars = windows.compactMap(\.particulars)
            let payer: UInt64? = windows.first { $0.terms.credits ?? 0 > 0 }?.terms.period?.counter
            if let at = answer.counters.firstIndex(where: { $0 == payer }), at > 0 { answer.counters.swapAt(0, at) }
        }
        answer.life = max(0, min(AccountAnswer.maximumLife, end - clock.time - AccountTable.endingMargin))
        var rate: RateRuling?
        if let terms = request.terms {
            switch knowsRates ? openRate(for: request, terms, plan: answer.plan, at: clock) : nil {
            case .none?: break
            case .open(let opened)?: (rate, answer.rate) = (opened, opened.standing)
            case .atOwners?:
                let rule: UInt64 = request.limits.rule ?? RuleHomes.ownLimits
                let stays: Bool = homes[rule] == nil && policies[rule]?.staysWithOwners != false
                ruling.answer = AccountAnswer(!stays ? .notYet : policies[rule] == nil ? .noRule : .staysWithOwners)
                ruling.movesRule = !stays && homes[rule] == nil
                return
            case nil:
                ruling.answer = AccountAnswer(.notUpgraded)
                return
            }
        }
        if let call = request.id {
            let earlier: RememberedCalls.Entry? = ids.entry(identity(of: call.key, in: request.account), at: clock)
            if let known = recall(call, after: earlier) {
                (answer.refusal, answer.firstResult) = (known.refusal, known.firstResult)
                answer.windows = ShortList(windows.lazy.compactMap(\.figures))
                ruling.answer = answer
                ruling.joinsTurn =
                    known.refusal == .replayed && call.reservation == 0 && known.firstResult != 0
                    && request.terms == nil
                return
            }
            if earlier != nil { spare(&windows, thatHave: call, in: &answer) }
        }
        count(request, room: room, first: first, options: options, in: &answer)
        let quotasMayPass: Bool =
            answer.admitted == request.count || windows.allSatisfy { $0.mayEverHave(request.cost, afterPaying: 0) }
        if let terms = request.terms, rate != nil {
            rate!.judge(
                request, terms, cost: rateCost?.own ?? request.cost, earlier: rateCost?.earlier ?? 0,
                keepsPlaces: rates.hasRoomForPledges)
            // What only the rate refuses counts in no quota.
            if rate!.fitting < answer.admitted || rate!.neverPasses && quotasMayPass {
                (answer.admitted, answer.counted) = (
                    rate!.fitting, min(answer.counted, (Amount(request.cost) * Int64(rate!.fitting)).value)
                )
            }
        }
        ruling.neverPasses = !quotasMayPass || rate?.neverPasses == true
        let isRefused: Bool = answer.admitted < request.count
        if mayLend, !isRefused, answer.blockedUntil == 0, !windows.isEmpty || rate != nil, !options.contains(.extends),
            answer.life >= AccountTable.minimumLife
        {
            answer.lent = min(request.want, max(0, room - max(0, answer.counted)) / AccountTable.lendingDivisor)
            if let rate {
                let most: Int64 =
                    rates.hasRoomForPledges ? rate.lendable(to: request.terms!, after: answer.admitted) : 0
                answer.lent = min(answer.lent, most, Quota.maximumTokens)
            }
        }
        let opens: Bool = AccountTable.opens(request, with: answer, options: options)
        let isNew: Bool = opens && (windows.isEmpty ? rate?.isNew == true : lacksCounter)
        // In a pipeline of INCREX, a look or a refusal must not overtake a request that waits for the next window.
        let keepsOrder: Bool = options.contains(.isBounded) && request.purpose != .reset
        if opens || keepsOrder, waitsForLoans {
            ruling.answer = AccountAnswer(.notYet)
            return
        }
        if request.key != nil {
            ruling.bringsName =
                isUnnamed || answer.isPlanStored && plans[request.account]?.rule == 0
                || answer.blockedUntil > 0 && books.name(of: request.account, at: clock) == nil
        }
        let countsFurther: Bool = options.contains(.countsRefused) && room > answer.counted
        // The answer to a call that waits does not count its tokens among those that may come back.
        answer.allowsRefusals = blockFor == nil && !countsFurther && !options.contains(.saturates) && request.wait == 0
        ruling.isNew = isNew
        ruling.answer = answer
        if isNew, !request.mayOpen {
            (ruling.answer.refusal, ruling.answer.admitted, ruling.answer.counted) = (.noRoom, 0, 0)
            (ruling.answer.lent, ruling.answer.life) = (0, 0)
        } else {
            let extends: Bool = options.contains(.extends) && ruling.answer.admitted > 0 && request.purpose != .reset
            for i in windows.indices where opens || windows[i].isOpen {
                windows[i].isOpen = true
                if extends || opens && windows[i].slide != nil {
                    windows[i].counter.end = windows[i].terms.end(ofWindowAt: clock.time)
                }
            }
        }
        record(request, in: &windows, at: clock, drift: drift, ruling: &ruling)
        rate?.carryOut(ruling.answer, to: request, request.terms!, keepsPlaces: rates.hasRoomForPledges, drift: drift)
        (ruling.rate, ruling.answer.rate) = (rate, rate?.standing)
        // A refusal for tokens that may come back blocks nobody, nor does a cost that can never pass.
        guard let blockFor, isRefused, ruling.answer.refusal == .quota, rate?.neverPasses != true else { return }
        let isOverQuota: Bool =
            returnsUntil == 0 && ruling.answer.lacksMoreThanMayReturn(request.cost, room: room)
            && (request.mayOpen || windows.contains { $0.stored != nil })
            && (request.terms == nil || request.purpose == .take)
        let isOverRate: Bool = request.purpose == .take && rate?.fitting == answer.admitted && rate?.standing.lent == 0
        if isOverQuota || isOverRate,
            !knowsCalls || windows.allSatisfy({ $0.mayEverHave(request.cost, afterPaying: ruling.paid) })
        {
            ruling.block = Block(
                until: clock.time + blockFor, limit: LimitNumber(request.limits), isLockOut: knowsCalls)
            ruling.answer.blockedUntil = clock.time + blockFor
            ruling.answer.life = min(ruling.answer.life, blockFor)
        }
    }

    /// The plan that decides for a key. A stored plan that the rule no longer has is ignored.
    package func tier(
        of account: BucketID, in policy: AccountPolicy, requested: PlanID
    ) -> (tier: AccountPolicy.Tier, isStored: Bool) {
        let stored: Int? = storedPlan(of: account).flatMap(policy.index)
        return (policy.tiers[stored ?? policy.index(of: requested) ?? 0], stored != nil)
    }

    /// Decides how many of the requests pass, and how many tokens count.
    private func count(
        _ request: AccountRequest, room: Int64, first: (limit: Int64?, used: Int64)?, options: CallerWindow.Options,
        in answer: inout AccountAnswer
    ) {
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

    /// Notes the figures for the answer, and the windows that it changes.
    private func record(
        _ request: AccountRequest, in windows: inout [Window], at clock: ClusterClock, drift: DriftBound,
        ruling: inout Ruling
    ) {
        let (counted, lent, life) = (ruling.answer.counted, ruling.answer.lent, ruling.answer.life)
        windows.span.forEachInPlace { if let figures = $1.figures { ruling.answer.windows.append(figures) } }
        for i in windows.indices where windows[i].isOpen {
            ruling.paid += windows[i].count(counted + lent, at: clock.time)
            if lent > 0 {
                windows[i].counter.lentUntil = max(windows[i].counter.lentUntil, clock.steady + drift.longest(life))
            }
            let isChanged: Bool = windows[i].slide == nil ? windows[i].counter != windows[i].stored : counted > 0
            windows[i].isChanged = isChanged || request.purpose == .reset
        }
        if request.id != nil, !windows.isEmpty, windows.allSatisfy(\.isSpared) { ruling.answer.counted = 0 }
    }
}

extension AccountAnswer {
    /// Whether the first request that it refuses would be refused even if all borrowed tokens came back.
    fileprivate func lacksMoreThanMayReturn(_ cost: Int64, room: Int64) -> Bool {
        cost - (room - Int64(admitted) * cost) > borrowed
    }
}
