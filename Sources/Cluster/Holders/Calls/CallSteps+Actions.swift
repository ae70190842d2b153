import MillraceBasics
import MillraceLimiterCore

// Chooses a call's next actions.

extension CallSteps {
    /// A call that keeps finding its tokens held by others is refused, and told to retry at once.
    static let maximumAttempts: Int = 4

    /// What to do next. `isKnownShort` says whether the holder has heard that a bucket lacks so many tokens.
    mutating func next(isKnownShort: (RequestedBucket, Int64) -> Bool, now: ClockTime) -> ShortList<Action> {
        if hasID, earlier != nil, phase != .replay {
            phase = .replay
            return returns + all { $0.bucket != nil }.mapped(Action.look)
        }
        switch phase {
        case .replay, .refusal: return [.finish]
        case .start where onlyRecalls: return recall()
        case .recall where onlyRecalls:
            verdict = isNew ? Decision(outcome: .limited, limit: 0) : .unavailable(.timeout, limit: 0)
            return [.finish]
        case .start:
            (phase, attempts) = (.reads, attempts + 1)
            return all(where: \.hasAccount).mapped(Action.read)
        case .reads:
            askedAt = now
            if permits.count > 1 { addUpByPlan() }
            let waits: Bool = permits.count > 1 && attempts == 1 && looksFirst(isKnownShort: isKnownShort)
            guard refusing.isEmpty, !waits else { return refuse() }
            if mayPass, permit(0, { $0.needsNode }) { return [.pass] }
            (phase, hasAskedRates) = (.rates, true)
            let claims: Bool = hasID && yieldsToRivals
            let first: ShortList<Int> = nextRates(inOrder: claims || goesInOrder)
            if claims { claimant = first.first { permits[$0].request.cost > 0 } }
            return first.mapped(Action.take)
        case .rates where permits.count > 1 && permits.contains(where: \.needsRate):
            let next: ShortList<Int> = refusing.isEmpty || !goesInOrder ? nextRates(inOrder: goesInOrder) : []
            return next.isEmpty ? refuse() : next.mapped(Action.take)
        // Calls that have passed the rate need one round of the log to reach it, and are decided after the next.
        case .rates where !staleShadows.isEmpty && (refusing.isEmpty || isShadowed), .firstRound:
            phase = phase == .rates ? .firstRound : .secondRound
            return staleShadows.mapped(Action.recall)
        case .secondRound:
            defer { (phase, hasReadAgain) = (.rates, true) }
            return staleShadows.mapped(Action.read)
        case .rival:
            (phase, hasAskedRates) = (.recallOfRival, false)
            return returns + all(where: \.hasAccount).mapped(Action.recall)
        case .recall where triesAgain, .recallOfRival: return tryAgain() + [.pause]
        case .rates, .counts, .pauseBeforeCount:
            return refusing.isEmpty && verdict?.isAllowed != false ? count() : refuse()
        // A client hears nothing of a blocked key's rate, so it cannot work out the call's wait.
        case .looks where mayPass && hasSeenBlock: return [.pass]
        // Other calls may hold the tokens. They need a moment to reach the log, and another one to return them.
        case .looks where triesAgain || !suspects.isEmpty && permits.contains(where: \.hasAccount):
            phase = .pauseBeforeRecall
            return [.pause]
        case .looks where hasID, .pauseBeforeRecall: return recall()
        case .looks where !suspects.isEmpty, .recall where !suspects.isEmpty:
            phase = .pauseBeforeCheck
            return [.pause]
        // Its own tokens are back by now. So of two calls that have refused each other, one sees that.
        case .looks where !contested.isEmpty, .pauseBeforeCheck:
            phase = .check
            return (suspects.isEmpty ? contested : suspects).mapped(Action.look)
        case .check where checksDebt: return [.finish]
        // The call that has won is decided by now. It may have used up a quota or another rate, and may be a copy.
        case .check where !refusing.isEmpty:
            let accounts: ShortList<Action> =
                (permits.count > 1 ? recall() : [])
                + all { $0.account?.view.hasQuotas == true && !$0.account!.isRefused }.mapped(Action.read)
            phase = isOvertaken ? .lastReads : .lastLooks
            guard !isOvertaken else { return accounts }
            askedAt = now
            return accounts + all { $0.need == .required && $0.rate?.isAllowed == true }.mapped(Action.look)
        case .lastLooks where isOvertaken:
            phase = .looks
            return []
        case .looks, .recall, .check, .lastLooks, .lastReads: return refusing.isEmpty ? tryAgain() : finish()
        }
    }

    /// Whether it takes nothing until looks have shown that all permits fit. A flood on one permit must not keep the
    /// tokens of the others held, and a refused call must not move a key's usage from one rate to another.
    private func looksFirst(isKnownShort: (RequestedBucket, Int64) -> Bool) -> Bool {
        permits.indices.contains { i in
            guard permits[i].need == .required, let bucket = permits[i].bucket else { return false }
            return isKnownShort(bucket, permits[i].request.cost)
                || permits[i].totalCost > permits[i].request.cost
                    && sharingKey(with: i).contains { permits[$0].bucket?.terms ?? bucket.terms != bucket.terms }
        }
    }

    private mutating func recall() -> ShortList<Action> {
        (phase, isNew) = (.recall, true)
        return all(where: \.hasAccount).mapped(Action.recall)
    }

    /// The permits whose rates are asked next: all, or those of the first key. A key has one usage, so its permits
    /// under another rate wait until its earlier ones have passed.
    private func nextRates(inOrder: Bool) -> ShortList<Int> {
        let open: ShortList<Int> = all(where: \.needsRate)
        guard permits.count > 1 else { return open }
        let first: BucketID? = inOrder ? open.mapped { permit($0) { $0.request.bucket.id } }.min() : nil
        var next = ShortList<Int>()
        for i in open {
            let (key, isFirst): (BucketID, Bool) = permit(i) { ($0.request.bucket.id, $0.totalCost == $0.request.cost) }
            guard !inOrder || key == first else { continue }
            let isDue: Bool =
                isFirst
                || sharingKey(with: i).allSatisfy {
                    $0 >= i || !permits[$0].needsRate && permits[$0].outcome == .allowed
                        || permits[$0].bucket?.id == permits[i].bucket?.id
                }
            if isDue { next.append(i) }
        }
        return next
    }

    /// Leaves out of each permit's sums what its key's earlier permits do not count under their plans.
    private mutating func addUpByPlan() {
        for i in all(where: { $0.totalCost > $0.request.cost && $0.account != nil }) {
            for earlier in sharingKey(with: i).lazy.filter({ $0 < i }).map({ [permits] in permits[$0] }) {
                guard let view = earlier.account?.view else { continue }
                if earlier.bucket == nil { permits[i].withoutRate += earlier.request.cost }
                if !view.hasQuotas { permits[i].addedToQuota -= earlier.request.cost }
                permits[i].shareCredits(with: earlier)
            }
            guard permits[i].addedToQuota != 0 || permits[i].sparedCredits > 0, var account = permits[i].account,
                account.view.answer.refusal == .quota
            else { continue }
            account.isRefused = false
            permits[i].read(account)
        }
    }

    private mutating func count() -> ShortList<Action> {
        var due: ShortList<Int> = all(where: \.needsCount)
        // A reservation or an id stands for all that its call has counted, so the log gets them together.
        let optionalsWait: Bool = !needsReservation && !hasID
        // Otherwise optional permits count last, or their calls would be overtaken by those that they refuse.
        if due.count > 1, optionalsWait {
            let deciding: ShortList<Int> = all { $0.need != .optional && $0.needsCount }
            if !deciding.isEmpty { due = deciding }
        }
        // The call may pass without these, so each counts by itself.
        var apart = ShortList<Int>()
        for i in due where permit(i, { $0.need == .alternative || $0.need == .optional && optionalsWait }) {
            apart.append(i)
        }
        if needsReservation, permits.contains(where: { $0.alone != nil }) { needsReservation = false }
        guard !due.isEmpty || needsReservation || needsID else {
            if permits.count == 1, permit(0, { $0.hasDoubtfulDebt }) {
                (phase, checksDebt) = (.pauseBeforeRecall, true)
                return [.pause]
            }
            return all { $0.outcome != .allowed && $0.taken != nil }.mapped(Action.giveBack) + finish()
        }
        // The log has withheld them, because a window cannot open yet or an optional permit has lost a race.
        if hasCountedRequired, phase == .counts, apart.isEmpty {
            phase = .pauseBeforeCount
            return [.pause]
        }
        (phase, hasCountedRequired) = (.counts, apart.isEmpty)
        guard apart.isEmpty else { return apart.mapped(Action.count) }
        if permits.count == 1, due.count == 1, !needsReservation { return [.count(0)] }
        return [.countTogether(due, remembers: all { needsID && !$0.needsCount }, reserves: needsReservation)]
    }

    private var returns: ShortList<Action> { all { $0.taken != nil || $0.isCounted }.mapped(Action.giveBack) }

    /// Returns what the call holds, and looks at its rates: for their waits, and so that the tokens are back before its
    /// caller can ask again.
    private mutating func refuse() -> ShortList<Action> {
        phase = .looks
        guard verdict == nil, permits.allSatisfy({ $0.alone == nil }) else { return returns + finish() }
        let looks: ShortList<Int> = all {
            $0.bucket != nil && ($0.rate?.outcome != .limited || $0.totalCost > $0.request.cost)
        }
        // The log has refused these on top of their key's earlier permits, which it has then taken back.
        let stale: ShortList<Int> = all { $0.isCounted && $0.totalCost > $0.request.cost && $0.outcome == .limited }
        defer { for i in stale { permits[i].isCounted = false } }
        return returns + looks.mapped(Action.look) + stale.mapped(Action.read)
    }

    /// What other calls may have caused: a debt, and refusals that would block a key, lengthen the wait or hit a copy.
    private var suspects: ShortList<Int> {
        guard !checksDebt else { return [0] }
        guard !isShadowed else { return [] }
        // The number of such calls that the quotas have room for. Further ones hold their rates in vain.
        let room: Int64? = permits.compactMap { permit in
            permit.takes ? permit.account.map { $0.view.remaining(after: $0.spent) / permit.request.cost } : nil
        }.min()
        let hasOthers: Bool = refusing.count > 1
        return all { permit in
            guard permit.isOverRate, permit.account?.isRefused != true else { return false }
            return permit.blockFor != nil || hasOthers || hasID || room ?? .max <= permit.callsAtOnce
        }
    }

    /// Refusals of one permit among several, unless the tokens will have refilled in a moment. Its owner did not wait
    /// for the calls that hold them, since those might be waiting for this one.
    private var contested: ShortList<Int> {
        guard permits.count > 1, hasAskedRates else { return [] }
        return all { $0.need != .optional && $0.isOverRate && $0.rate!.retryAfter > OpenCalls.pause }
    }

    private mutating func tryAgain() -> ShortList<Action> {
        guard attempts < CallSteps.maximumAttempts else {
            var refusal: Decision = permits[0].decision(now: askedAt)
            (refusal.outcome, refusal.retryAfter) = (.limited, OpenCalls.pause)
            verdict = refusal
            return [.finish]
        }
        permits = permits.map {
            PermitProgress(request: $0.request, need: $0.need, blockFor: $0.blockFor, totalCost: $0.totalCost)
        }
        (phase, hasCountedRequired, needsID, isNew, claimant) = (.start, false, hasID, false, nil)
        (goesInOrder, hasAskedRates, isOvertaken, mayFollowOwnLoan) = (
            goesInOrder || hasAskedRates, false, false, false
        )
        return []
    }

    private mutating func finish() -> ShortList<Action> {
        guard !isInDoubt, !all(where: { $0.outcome != .allowed }).isEmpty else { return [.finish] }
        var actions: ShortList<Action> = []
        let isValid: Bool = !permits.contains { $0.need == .required && $0.neverPasses }
        let counting: ShortList<Int> = all { permit in
            guard permit.isOverQuota, !permit.isCounted, permit.request.isDemand, let account = permit.account
            else { return false }
            return account.view.countsRefused && account.view.remaining(after: account.spent) > 0
                && permit.lacksMoreThanMayReturn
                && (isValid && !permit.neverPasses || account.view.neverAdmits(permit.quotaCost))
        }
        for (i, permit) in permits.enumerated() {
            permits[i].isBlocking = isValid && permit.deservesBlock
            if counting.contains(i) {
                permits[i].account!.tokens = permit.request.cost
                if sharingKey(with: i).last(where: counting.contains) == i { actions.append(.drain(i)) }
            } else if permits[i].isBlocking {
                actions.append(.block(i))
            }
        }
        phase = .refusal
        return actions
    }
}
