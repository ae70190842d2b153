import MillraceBasics
package import MillraceLimiterCore

/// Judges one permit by all limits of its key: its block, its quotas and its rate.
///
/// Examining changes nothing, so a node can also ask its own replica whether a request needs the log at all.
package struct Examiner {
    let now: Moment
    private let drift: DriftBound

    /// An allowance ends this long before its window. The wall clocks that two leaders have heard may differ by that
    /// much, without making the next window wait.
    package static let endingMargin: Int64 = 20_000_000
    /// An allowance with a shorter life would end on its way.
    private static let minimumLife: Int64 = 50_000_000
    /// An allowance is at most the remaining tokens divided by this, so that other holders do not go short.
    private static let lendingDivisor: Int64 = 8

    package init(at now: Moment, drift: DriftBound) { (self.now, self.drift) = (now, drift) }

    /// The ``AccountAnswer/life`` of an answer that stops being true at `end`.
    package static func life(until end: Int64, at time: Int64) -> Int64 {
        max(0, min(AccountAnswer.maximumLife, end - time - endingMargin))
    }

    /// Fills `ruling` with the answer to a permit, and with the changes that ``enter(_:about:in:)`` would make.
    ///
    /// In a refused call, the request's cost includes earlier permits of its key. Their plans may differ, so `rateCost`
    /// then says what the rate must have room for.
    package func examine(
        _ permit: Permit, of account: Account, rateCost: (own: Int64, earlier: Int64)? = nil, into ruling: inout Ruling
    ) {
        let request: AccountRequest = permit.request
        assert(request.account == account.id, "a permit is judged by the account of another key")
        // Clients charge what a commit has used beyond its reservation. That must not bring an erased name back.
        if account.setting.outlivesErasure, account.name == nil, request.purpose == .charge, request.cost > 0 {
            var look: Permit = permit
            (look.request.cost, look.request.want) = (0, 0)
            examine(look, of: account, into: &ruling)
            ruling.needsLog = true
            return
        }
        ruling.begin(at: now.time)
        guard let rule = findLimits(of: request, account, into: &ruling) else {
            return ruling.stop(.undecided(.starting))
        }
        let quotas = QuotaSurvey(of: ruling.windows, for: request, at: now)
        describe(quotas, of: account, in: &ruling)
        guard findRate(of: request, account, into: &ruling), isNew(permit, ruling: &ruling) else { return }
        guard hasRoomForLine(of: request, account) || ruling.windows.isEmpty else {
            return ruling.stop(.undecided(.journalFull))
        }

        // A holder would admit the next requests by itself, since the answer shows no limit.
        if ruling.rate == nil, ruling.answer.blockedUntil == 0, !ruling.windows.isEmpty, ruling.windows[0].terms.isFree
        {
            ruling.answer.life = 0
        }
        ruling.answer.result = weigh(request, against: quotas, answer: &ruling.answer)
        weighRate(of: request, isBilled: permit.isBilled, cost: rateCost ?? (request.cost, 0), account, ruling: &ruling)
        if ruling.answer.admitted == 0, quotas.hasForgiven { ruling.addParticulars(refusing: request.cost) }
        if rule.lends, quotas.mayLend, account.setting.journalRoom == .forAll {
            ruling.answer.lent = loan(for: request, room: quotas.room, account, ruling)
        }

        let opens: Bool = Examiner.opens(request, with: ruling.answer, options: quotas.options)
        // In a pipeline of INCREX, a look or a refusal must not overtake a request that waits for the next window.
        let keepsOrder: Bool = quotas.options.contains(.isBounded) && request.purpose != .reset
        if opens || keepsOrder, quotas.waitsForLoans { return ruling.stop(.postponed) }
        ruling.bringsName = request.key != nil && lacksName(account, quotas, ruling.answer)
        // The answer to a call that waits does not count its tokens among those that may come back.
        ruling.answer.allowsRefusals =
            rule.blockFor == nil && !quotas.countsRefusals(after: ruling.answer.counted) && request.wait == 0
        ruling.isNew = opens && (ruling.windows.isEmpty ? ruling.rate?.isNew == true : quotas.lacksCounter)
        if ruling.isNew, !request.mayOpen {
            (ruling.answer.result, ruling.answer.admitted) = (.refused(by: .room), 0)
            (ruling.answer.counted, ruling.answer.lent, ruling.answer.life) = (0, 0, 0)
        } else {
            let extends: Bool = quotas.options.contains(.extends) && ruling.answer.admitted > 0
            ruling.keepWindowsOpen(opening: opens, extending: extends && request.purpose != .reset, at: now.time)
        }
        precondition(ruling.answer.admitted <= request.count, "more requests are admitted than were made")
        assert(ruling.answer.lent <= request.want, "more is lent than the holder wants")
        ruling.count(request, keepsPlaces: account.setting.keepsPledges, at: now, drift: drift)

        if let blockFor = rule.blockFor, earnsBlock(request, room: quotas.room, ruling: ruling) {
            ruling.block = Block(lockOutFor: blockFor, rule: account.setting.rule, at: now)
            ruling.answer.blockedUntil = now.time + blockFor
            ruling.answer.life = min(ruling.answer.life, blockFor)
        }
    }

    // MARK: What the key has

    /// Notes the key's plan, its block and the windows of its quotas. Returns nil if its rule is not in force.
    private func findLimits(of request: AccountRequest, _ account: Account, into ruling: inout Ruling)
        -> (blockFor: Int64?, lends: Bool)?
    {
        let lends: Bool = account.policy?.lendsQuotas != false
        if case .window = request.limits {} else { ruling.answer.blockedUntil = account.block?.until ?? 0 }
        switch request.limits {
        case .window, .windowInRule:
            ruling.windows.append(account.window(account.counters(under: request.limits, at: now.clock)[0], at: now))
            return (nil, lends || now.semantics.lendsAnyQuota)
        case .ownRate: return (nil, lends)
        case .rule(_, let plan), .rateOfPlan(_, let plan):
            guard let policy = account.policy else { return nil }
            let (tier, isStored) = account.tier(in: policy, requested: plan, at: now.time)
            (ruling.answer.plan, ruling.answer.isPlanStored) = (tier.id, isStored)
            if case .rule = request.limits, !policy.periods.isEmpty {
                policy.forEachCounter(
                    of: account.id, in: tier, limit: LimitNumber(request.limits), own: account.ownTerms
                ) {
                    if $0.isFree ? !$0.isSliding : $0.tokens != nil || !ruling.windows.isEmpty {
                        ruling.windows.append(account.window($0, at: now))
                    }
                }
            }
            if request.cost > 0 || request.want > 0, !ruling.windows.isEmpty {
                let isAll: Bool = ruling.windows.count == policy.counters.count
                ruling.answer.counters = isAll ? policy.counters : ruling.counters
            }
            return (policy.blockFor, lends || now.semantics.lendsAnyQuota)
        }
    }

    /// Tells the holder how long the answer holds, and how many of the counted tokens may still come back.
    private func describe(_ quotas: QuotaSurvey, of account: Account, in ruling: inout Ruling) {
        // An answer does not hold beyond any window, plan or block.
        let planEnd: Int64 = account.planEnd?.end.until ?? .max
        let blockEnd: Int64 = ruling.answer.blockedUntil > 0 ? ruling.answer.blockedUntil : .max
        ruling.hasPlanEnd = planEnd != .max
        // Only the log begins the window that comes with the next plan, and ends the key's own quotas.
        if planEnd <= now.time,
            account.planEnd?.end.beginsWindow == true || account.terms?.terms.quotas.isEmpty == false
        {
            ruling.needsLog = true
        }
        ruling.answer.life = Examiner.life(
            until: min(quotas.end, planEnd > now.time ? planEnd : .max, blockEnd), at: now.time)
        ruling.returnsUntil = quotas.returnsUntil
        ruling.answer.borrowed = account.waitingCalls?.tokens(at: now.time) ?? 0
        if ruling.answer.borrowed > 0, let last = account.waitingCalls?.lastEnd { ruling.answer.lastTurn = last }
        if quotas.returnsUntil > 0 {
            let lent: Int64? = account.loans?.tokens(since: quotas.lentSince, at: now.clock.steady)
            ruling.answer.borrowed += min(lent ?? .max, .max - ruling.answer.borrowed)
        }
        if !quotas.isOrdinary { ruling.addParticulars() }
    }

    /// Notes the key's bucket, if it has one. Returns false if something keeps the log from judging the rate.
    private func findRate(of request: AccountRequest, _ account: Account, into ruling: inout Ruling) -> Bool {
        guard let call = request.terms else { return true }
        guard !now.semantics.leavesRatesToOwners else {
            ruling.stop(.undecided(.notUpgraded))
            return false
        }
        switch KeyRate.open(for: request, call, under: ruling.answer.plan, of: account, at: now) {
        case .none: return true
        case .open(let rate):
            (ruling.rate, ruling.answer.rate) = (rate, rate.standing)
            return true
        case .moving: ruling.stop(.postponed)
        case .atOwners where account.policy?.staysWithOwners == false:
            ruling.stop(.postponed)
            ruling.movesRule = true
        // The caller's node has not seen yet that the rule is gone, or that it says `countedBy: owners`.
        case .atOwners: ruling.stop(.undecided(.starting))
        }
        return false
    }

    /// Whether the request must be decided. Otherwise the log knows its idempotency key, and the ruling has its answer.
    private func isNew(_ permit: Permit, ruling: inout Ruling) -> Bool {
        switch permit.recall {
        case .new: return true
        case .givenUp(let counters):
            // The repeat of a call that was given up must not get onto a second bill.
            for i in ruling.windows.indices where counters.contains(ruling.windows[i].terms.id) {
                let counter: UInt64? = ruling.windows[i].terms.period?.counter
                ruling.windows[i].isSpared = true
                ruling.answer.counters.removeAll { $0 == counter }
            }
            return true
        case .known(let result, let firstResult):
            (ruling.answer.result, ruling.answer.firstResult) = (result, firstResult)
            (ruling.answer.windows, ruling.rate) = (ShortList(ruling.windows.lazy.compactMap(\.figures)), nil)
            ruling.needsLog = permit.request.sharesTurn(by: ruling.answer)
            return false
        }
    }

    private func hasRoomForLine(of request: AccountRequest, _ account: Account) -> Bool {
        let isLook: Bool = request.count == 0 || request.cost == 0 && request.purpose != .reset
        return switch account.setting.journalRoom {
        case .forAll: true
        case .forChargesAndChanges: isLook || request.purpose != .take
        case .none: isLook
        }
    }

    /// Whether the key has a counter, a plan or a block that was stored without its name, as earlier releases did.
    private func lacksName(_ account: Account, _ quotas: QuotaSurvey, _ answer: AccountAnswer) -> Bool {
        quotas.isUnnamed || answer.isPlanStored && account.plan?.rule == 0
            || answer.blockedUntil > 0 && account.name == nil
    }

    // MARK: What passes

    /// Decides how many of the requests the block and the quotas admit, and how many tokens count.
    private func weigh(_ request: AccountRequest, against quotas: QuotaSurvey, answer: inout AccountAnswer)
        -> CallResult
    {
        let (room, first, options) = (quotas.room, quotas.first, quotas.options)
        let all: Int64 = min(Quota.maximumTokens, (Amount(request.cost) * Int64(request.count)).value)
        answer.admitted = request.count
        if options.contains(.isBounded), request.count == 1, request.purpose != .reset, let first,
            let limit = first.limit
        {
            let used: Int64 = min(first.used, 2 * Quota.maximumTokens)
            let wanted: Int64 = used + (request.purpose == .giveBack ? -all : all)
            guard (0...limit).contains(wanted) || options.contains(.saturates) else {
                answer.admitted = 0
                return .refused(by: .quota)
            }
            answer.counted = min(max(0, wanted), limit) - used
            return .admitted
        }
        switch request.purpose {
        case .reset: break
        case .charge: answer.counted = all
        case .giveBack: answer.counted = -min(all, first?.used ?? all)
        case .take where request.cost == 0: break
        case .take where answer.blockedUntil > 0:
            answer.admitted = 0
            return .refused(by: .block)
        case .take where options.contains(.saturates): answer.counted = min(all, room)
        case .take:
            answer.admitted = UInt32(min(Int64(request.count), room / request.cost))
            let admitted = Int64(answer.admitted) * request.cost
            // Once a window is used up, counting refusals would cost a log entry each, and change no decision.
            let countsAll: Bool = options.contains(.countsRefused) && request.mayDrain && room > 0
            // A refusal that borrowed tokens may have caused does not count.
            let isCertain: Bool = room > admitted && answer.lacksMoreThanMayReturn(request.cost, room: room)
            let refused: Int64 = now.semantics.countsRefusedGroups ? all : isCertain ? request.cost : 0
            answer.counted = countsAll ? max(min(all, admitted + refused), admitted) : admitted
        }
        return answer.admitted == request.count ? .admitted : .refused(by: .quota)
    }

    /// Lets the rate refuse what the quotas have admitted. What only the rate refuses counts in no quota.
    private func weighRate(
        of request: AccountRequest, isBilled: Bool, cost: (own: Int64, earlier: Int64), _ account: Account,
        ruling: inout Ruling
    ) {
        let capsDebt: Bool =
            request.purpose == .charge && !now.semantics.refusesLargeCharges
            && (isBilled || account.policy?.periods.isEmpty == false)
        let quotasMayPass: Bool =
            ruling.answer.admitted == request.count
            || ruling.windows.allSatisfy { $0.mayEverHave(request.cost, afterPaying: 0) }
        ruling.rate?.judge(
            request, cost: cost.own, earlier: cost.earlier, keepsPlaces: account.setting.keepsPledges,
            capsDebt: capsDebt)
        let rateNeverPasses: Bool = ruling.rate?.neverPasses == true
        ruling.neverPasses = !quotasMayPass || rateNeverPasses
        guard let fitting = ruling.rate?.fitting, fitting < ruling.answer.admitted || rateNeverPasses && quotasMayPass
        else { return }
        ruling.answer.admitted = fitting
        ruling.answer.counted = min(ruling.answer.counted, (Amount(request.cost) * Int64(fitting)).value)
        if ruling.answer.result != .refused(by: .block) { ruling.answer.result = .refused(by: .rate) }
    }

    /// The size of the allowance that comes with the answer. One loan covers the quotas and the rate.
    private func loan(for request: AccountRequest, room: Int64, _ account: Account, _ ruling: Ruling) -> Int64 {
        guard request.want > 0, ruling.answer.admitted >= request.count, ruling.answer.blockedUntil == 0,
            ruling.answer.life >= Examiner.minimumLife, !ruling.windows.isEmpty || ruling.rate != nil
        else { return 0 }
        // Loans of an unknown size could hide for ever that a key has reached a share.
        if ruling.answer.borrowed == .max, account.awaitsNotice { return 0 }
        let isNoted: Bool = account.loans?.hasRoom(at: now.clock.steady) ?? account.setting.keepsLoans
        guard isNoted || ruling.windows.isEmpty || now.semantics.losesCountOfLoans else { return 0 }
        let ofQuotas: Int64 = min(request.want, max(0, room - max(0, ruling.answer.counted)) / Examiner.lendingDivisor)
        guard let rate = ruling.rate else { return ofQuotas }
        guard account.setting.keepsPledges else { return 0 }
        let callsWait: Bool = rate.call.maximumWait > 0 || account.policy?.delaysCalls == true
        let ofRate: Int64 = rate.lendable(after: ruling.answer.admitted, callsWait: callsWait)
        return min(ofQuotas, ofRate, Quota.maximumTokens)
    }

    /// Whether a refusal blocks its key. It does not if the missing tokens may come back, or if the request can never
    /// pass.
    private func earnsBlock(_ request: AccountRequest, room: Int64, ruling: Ruling) -> Bool {
        let (answer, rate): (AccountAnswer, RateRuling?) = (ruling.answer, ruling.rate)
        guard answer.admitted < request.count, answer.isByRateOrQuota, rate?.neverPasses != true else { return false }
        let isOverQuota: Bool =
            ruling.returnsUntil == 0 && answer.lacksMoreThanMayReturn(request.cost, room: room)
            && (request.mayOpen || ruling.windows.contains { $0.stored != nil })
            && (request.terms == nil || request.purpose == .take)
        let isOverRate: Bool = request.purpose == .take && rate?.fitting == answer.admitted && rate?.standing.lent == 0
        let mayPass: Bool = ruling.windows.allSatisfy { $0.mayEverHave(request.cost, afterPaying: ruling.paid) }
        return (isOverQuota || isOverRate) && (mayPass || now.semantics.blocksAnyRefusal)
    }

    /// Whether the requests open their windows, if those are not open.
    private static func opens(_ request: AccountRequest, with answer: AccountAnswer, options: CallerWindow.Options)
        -> Bool
    {
        guard answer.counted <= 0, answer.lent == 0 else { return true }
        guard request.count > 0, request.purpose != .reset else { return false }
        let (takes, opensAnyway): (Bool, Bool) = (request.purpose == .take, options.contains(.opensOnLook))
        guard options.contains(.isBounded) else { return takes && opensAnyway }
        return answer.admitted > 0 && (takes && request.cost > 0 || opensAnyway)
    }

    // MARK: Entering a ruling

    /// Writes a ruling into the account: its windows, its bucket, the credits and loans, and its block.
    package func enter(_ ruling: Ruling, about permit: Permit, in account: inout Account) {
        let bookkeeper = Bookkeeper(at: now)
        var customer: Customer? = permit.request.limits.rule.map { _ in Customer(key: permit.request.key) }
        if case .rule(_, let plan) = permit.request.limits { customer?.plan = plan }
        if ruling.bringsName, let customer { bookkeeper.update(&account, as: customer) }
        ruling.windows.span.forEachInPlace { _, window in
            guard window.isChanged else { return }
            guard permit.request.purpose != .reset else { return bookkeeper.remove(window, of: customer, in: &account) }
            bookkeeper.store(window, of: customer, in: &account)
        }
        if ruling.rate?.isChanged == true, var bucket = ruling.rate?.bucket {
            if let place = permit.place, ruling.answer.admitted > 0, account.setting.keepsPledges {
                bucket.keepPlace(as: place)
            }
            bucket.cell = bucket.stored
            account.bucket = bucket
        }
        account.addCredits(-ruling.paid)
        noteWhatMayReturn(ruling, wait: permit.request.wait, in: &account)
        guard let block = ruling.block, var customer else { return }
        account.block = block
        // Exports and notices go by the plan of the last request that has counted.
        if !now.semantics.blockNamesPlan { customer.plan = nil }
        bookkeeper.name(&account, as: customer)
    }

    private func noteWhatMayReturn(_ ruling: Ruling, wait: Int64, in account: inout Account) {
        if ruling.answer.lent > 0, !ruling.windows.isEmpty, account.loans != nil || account.setting.keepsLoans {
            let until: Int64 = ruling.windows.reduce(0) { max($0, $1.counter.lentUntil) } + AccountAnswer.returningTime
            account.loans = (account.loans ?? KeyLoans()).adding(
                KeyLoans.Loan(time: ruling.answer.time, tokens: ruling.answer.lent, until: until),
                earlierUntil: ruling.returnsUntil, at: now.clock.steady, now.semantics)
        }
        guard wait > 0, ruling.answer.admitted > 0, ruling.answer.counted > 0,
            account.waitingCalls != nil || account.setting.keepsWaitingCalls
        else { return }
        account.waitingCalls = (account.waitingCalls ?? KeyLoans()).adding(
            KeyLoans.Loan(time: now.time, tokens: ruling.answer.counted, until: now.time + wait), at: now.time,
            now.semantics)
    }

    /// Lets the usage of a refused permit's key drain at that permit's rate, unless it is above the burst.
    func putRateInForce(for request: AccountRequest, under plan: PlanID, in account: inout Account) {
        guard let terms = request.terms,
            case .open(let rate) = KeyRate.open(for: request, terms, under: plan, of: account, at: now),
            !rate.isNew, rate.standing.terms.time(of: request.cost, for: terms.priority) != nil
        else { return }
        var bucket: LoggedBucket = rate.bucket
        bucket.cell = bucket.stored
        account.bucket = bucket
    }
}

extension AccountAnswer {
    /// Whether the first request that it refuses would be refused even if all borrowed tokens came back.
    fileprivate func lacksMoreThanMayReturn(_ cost: Int64, room: Int64) -> Bool {
        cost - (room - Int64(admitted) * cost) > borrowed
    }
}

extension AccountRequest {
    /// Whether it repeats a call that waits for an owner's turn, and so might still be given up.
    package func sharesTurn(by answer: AccountAnswer) -> Bool {
        answer.result == .replayed && id?.reservation == 0 && answer.firstResult != 0 && terms == nil
    }
}

extension Block {
    /// The block of a key that was over its limit.
    package init(lockOutFor time: Int64, rule: UInt64, at now: Moment) {
        self.init(until: now.time + time, limit: LimitNumber(rule: rule), isLockOut: !now.semantics.blocksAnyRefusal)
    }
}
