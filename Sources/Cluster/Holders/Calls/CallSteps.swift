import Basics
import LimiterCore

/// The order in which a call meets its limits (design, section 10):
///
/// 1. Read each account: its plan, its block and its quotas.
/// 2. Take each rate, unless a copy of the call has done so.
/// 3. Count all quotas and keep the reservation and the idempotency key, together or not at all.
///
/// So the log decides last, and only a rate ever gets tokens back. The holder carries out the actions of
/// ``next(isKnownShort:now:)``, passes their answers in, and asks again when it has them all.
struct CallSteps {
    /// The numbers are those of permits.
    enum Action {
        case read(Int)
        /// Takes the rate's tokens.
        case take(Int)
        /// Looks at the rate.
        case look(Int)
        case count(Int)
        /// The accounts of `remembers` have nothing to count, and only keep the idempotency key.
        indirect case countTogether(ShortList<Int>, remembers: ShortList<Int>, reserves: Bool)
        /// Waits until the log has decided all earlier calls, and asks it whether one had the same idempotency key.
        case recall(Int)
        /// Returns all that a permit has got. Like the next two, it has no answer.
        case giveBack(Int)
        /// Lets the log refuse a request too, because its quota counts refusals.
        case drain(Int)
        case block(Int)
        /// Waits until other calls have returned what they hold.
        case pause
        case finish
    }

    /// What it waits for.
    private enum Phase {
        case start, reads, rates, counts, pauseBeforeCount, looks, pauseBeforeRecall, recall, pauseBeforeCheck,
            check, lastLooks, replay
        /// A copy of the call has the rate's tokens.
        case copy, recallOfCopy
    }

    private var phase: Phase = .start
    private(set) var permits: [PermitProgress]
    /// Whether the log has yet to keep its reservation.
    private var needsReservation: Bool
    /// What was decided about the call as a whole: by the log about its reservation, or after too many attempts.
    private(set) var verdict: Decision?
    /// When its rates were last asked.
    private(set) var askedAt = ClockTime(ns: 0)
    private var attempts: Int = 0
    /// Whether this attempt has asked a rate for tokens.
    private var hasAskedRates: Bool = false
    /// Whether it asks for one key's rate after the other, in the same order as all other calls. It does once it has
    /// met others, so that two calls do not keep refusing each other.
    private var goesInOrder: Bool = false
    /// Whether another call has taken the tokens that this one returned, so that its refusal lacks a wait or a block.
    private var isOvertaken: Bool = false
    private var hasCountedRequired: Bool = false
    private let hasID: Bool
    /// Whether the log has yet to keep its idempotency key.
    private var needsID: Bool
    /// Whether the log has said that it is no repeat. Only then may it be refused.
    private var isNew: Bool = false
    /// The log's answer, if that knew its idempotency key.
    private(set) var earlier: AccountAnswer?
    /// The permit that takes its rate first, under the idempotency key.
    private(set) var claimant: Int?
    /// Whether it lets a copy go first. That ends if the copy takes too long, since its node may have crashed.
    private var yieldsToCopy: Bool = true
    private let inPlace = InPlace()

    /// A call that keeps finding its tokens held by others is refused, and told to retry at once.
    private static let maximumAttempts: Int = 4

    init(_ permits: [PermitProgress], reserves: Bool, hasID: Bool = false) {
        (self.permits, needsReservation, self.hasID, needsID) = (permits, reserves, hasID, hasID)
    }

    /// A call for one permit that its account has decided already.
    init(_ permits: [PermitProgress], counted result: AccountResult) {
        self.init(permits, reserves: false)
        counted(0, result)
        phase = .reads
    }

    /// The permits that keep the call from passing.
    var refusing: ShortList<Int> {
        var hasAlternative: Bool { permits.contains { $0.need == .alternative && $0.outcome != .limited } }
        return all { permit in
            switch permit.outcome {
            case .allowed: false
            case .unavailable: true
            case .limited: permit.need == .required || permit.need == .alternative && !hasAlternative
            }
        }
    }

    /// Whether only a shadow rule refuses it, so that its caller is told that it has passed.
    var isShadowed: Bool {
        permits.count == 1 && permits[0].request.bucket.isShadow && !refusing.isEmpty && !onlyRecalls
    }

    /// See ``RequestedBucket/isForRepeats``.
    var onlyRecalls: Bool { hasID && !all(where: \.request.bucket.isForRepeats).isEmpty }

    /// Whether it would be refused, although it may be the repeat of a call that has passed.
    var isInDoubt: Bool { hasID && !isNew && refusing.contains { permits[$0].outcome == .limited } }

    /// Whether a permit's request should wait at its owner for the calls that hold tokens. A check holds none itself.
    /// An optional permit gets no check, since its call goes on without it.
    func awaitsCalls(_ i: Int) -> Bool {
        guard phase == .rates, permit(i, { $0.need == .optional }) else { return phase == .check }
        return all { $0.request.bucket.id == permits[i].request.bucket.id }.count == 1
    }

    /// How long it must still wait for its turn, in nanoseconds.
    func waitForTurn(now: ClockTime) -> Int64 { permits.count == 1 ? permit(0) { $0.waitForTurn(now: now) } : 0 }

    /// Looks at a permit, which is too large to be copied for that.
    @inline(__always)
    func permit<Result>(_ i: Int, _ body: (borrowing PermitProgress) -> Result) -> Result {
        permits.span.inPlace(at: i, body)
    }

    /// Empties a call that has ended, and returns the memory of its list.
    mutating func takeList() -> [PermitProgress] {
        permits.removeAll(keepingCapacity: true)
        return permits.takeAll()
    }

    // MARK: Answers

    mutating func read(_ i: Int, _ result: AccountResult) { permits[i].read(result) }

    mutating func counted(_ i: Int, _ result: AccountResult) {
        (permits[i].account, permits[i].isCounted) = (result, true)
        if permits[i].need != .alternative, !result.isRefused { needsID = false }
    }

    mutating func remembered() { needsID = false }

    /// The log knows the idempotency key.
    mutating func found(_ i: Int, _ view: AccountView) {
        guard !onlyRecalls || view.answer.refusal != .conflict else { return }
        if earlier?.refusal != .conflict { earlier = view.answer }
        if !permits[i].isCounted { permits[i].account = AccountResult(view: view, spent: 0) }
    }

    mutating func failedToRecall() { (isNew, yieldsToCopy) = (false, false) }

    /// The owner has given the tokens to a call with the same idempotency key. That does not count as an attempt.
    mutating func metCopy(isOverdue: Bool) { (phase, attempts, yieldsToCopy) = (.copy, attempts - 1, !isOverdue) }

    /// The log could not be asked about an account.
    mutating func decidedAlone(_ i: Int, _ decision: Decision) {
        guard phase != .check else { return }
        (permits[i].alone, needsID) = (decision, false)
        permits[i].isCounted = true
        // The count may be in the log all the same. Then a repeat passes without asking the rates.
        if hasID, phase == .counts, decision.cause == .timeout { for i in permits.indices { gaveBack(i) } }
    }

    mutating func reserved(_ decision: Decision) {
        (verdict, needsReservation) = (decision, false)
        // It may be in the log all the same. Then its end returns the tokens, so the call must not.
        if decision.cause == .timeout || decision.isIsolated { for i in permits.indices { gaveBack(i) } }
    }

    mutating func took(_ i: Int, _ decision: Decision, _ tokens: PermitProgress.Taken, isDoubtful: Bool) {
        guard decision.outcome != .unavailable, !decision.isIsolated else {
            permits[i].alone = decision
            return
        }
        (permits[i].rate, permits[i].isDoubtful) = (decision, isDoubtful)
        if decision.isAllowed, permits[i].request.cost > 0 { permits[i].taken = tokens }
    }

    mutating func note(_ admission: AdmissionID?, of i: Int) { permits[i].admission = admission }

    mutating func looked(_ i: Int, _ look: Decision, isDoubtful: Bool, at time: ClockTime) {
        guard look.isAllowed, !look.isIsolated else { return }
        let judged: Decision = permits[i].judged(by: look)
        guard phase != .lastLooks else {
            isOvertaken = isOvertaken || !judged.isAllowed && judged.retryAfter > OpenCalls.pause
            return
        }
        if phase == .check, let refusal = permits[i].rate {
            // Only tokens that have come back clear or shorten a refusal. The refill of the pause does not.
            guard look.resetAfter < refusal.resetAfter - 2 * (time - askedAt) else { return }
        }
        // A rate that has admitted the request was not over its limit.
        let hasAdmitted: Bool = sharingKey(with: i).allSatisfy { permits[$0].rate?.isAllowed == true }
        (permits[i].rate, permits[i].isDoubtful) = (hasAdmitted ? look : judged, isDoubtful)
    }

    // MARK: Actions

    /// What to do next. `isKnownShort` says whether the holder has heard that a bucket lacks so many tokens.
    mutating func next(isKnownShort: (RequestedBucket, Int64) -> Bool, now: ClockTime) -> ShortList<Action> {
        if hasID, earlier != nil, phase != .replay {
            phase = .replay
            return returns + all { $0.bucket != nil }.mapped(Action.look)
        }
        switch phase {
        case .replay: return [.finish]
        case .start where onlyRecalls: return recall()
        case .recall where onlyRecalls:
            verdict = isNew ? Decision(outcome: .limited, limit: 0) : .unavailable(.timeout, limit: 0)
            return [.finish]
        case .start:
            (phase, attempts) = (.reads, attempts + 1)
            return all(where: \.hasAccount).mapped(Action.read)
        case .reads:
            askedAt = now
            // A flood on one permit must not keep the tokens of the others held.
            let isShort: Bool =
                permits.count > 1 && attempts == 1
                && permits.contains {
                    $0.need == .required && $0.bucket != nil && isKnownShort($0.bucket!, $0.request.cost)
                }
            guard refusing.isEmpty, !isShort else { return refuse() }
            (phase, hasAskedRates) = (.rates, true)
            let claims: Bool = hasID && yieldsToCopy
            let first: ShortList<Int> = claims || goesInOrder ? nextInOrder : all(where: \.needsRate)
            if claims { claimant = first.first { permits[$0].request.cost > 0 } }
            return first.mapped(Action.take)
        case .rates where permits.count > 1 && permits.contains(where: \.needsRate):
            guard goesInOrder else { return all(where: \.needsRate).mapped(Action.take) }
            return refusing.isEmpty ? nextInOrder.mapped(Action.take) : refuse()
        case .copy:
            (phase, hasAskedRates) = (.recallOfCopy, false)
            return returns + all(where: \.hasAccount).mapped(Action.recall)
        case .recallOfCopy: return tryAgain() + [.pause]
        case .rates, .counts, .pauseBeforeCount:
            return refusing.isEmpty && verdict?.isAllowed != false ? count() : refuse()
        // Other calls may hold the tokens. They need a moment to reach the log, and another one to return them.
        case .looks where !suspects.isEmpty && permits.contains(where: \.hasAccount):
            phase = .pauseBeforeRecall
            return [.pause]
        case .looks where hasID, .pauseBeforeRecall: return recall()
        case .looks where !suspects.isEmpty, .recall where !suspects.isEmpty:
            phase = .pauseBeforeCheck
            return [.pause]
        // Its own tokens are back by now. So of two calls that have refused each other, one sees that.
        case .looks where !contested.isEmpty, .pauseBeforeCheck:
            phase = .check
            // Those calls may also have used up a quota meanwhile.
            return (suspects.isEmpty ? contested : suspects).mapped(Action.look)
                + all { $0.account?.view.hasQuotas == true && !$0.account!.isRefused }.mapped(Action.read)
        // The call that has won may have taken the other rates since, and may be a copy.
        case .check where permits.count > 1 && !refusing.isEmpty:
            let recalls: ShortList<Action> = hasID ? recall() : []
            phase = .lastLooks
            return recalls + all { $0.need == .required && $0.fitsByLook }.mapped(Action.look)
        case .lastLooks: return isOvertaken && attempts < CallSteps.maximumAttempts - 1 ? tryAgain() : finish()
        case .looks, .recall, .check: return refusing.isEmpty ? tryAgain() : finish()
        }
    }

    private mutating func recall() -> ShortList<Action> {
        (phase, isNew) = (.recall, true)
        return all(where: \.hasAccount).mapped(Action.recall)
    }

    /// The permits of the first key whose rate has yet to be asked.
    private var nextInOrder: ShortList<Int> {
        let key: BucketID? = all(where: \.needsRate).lazy.map { permit($0) { $0.request.bucket.id } }.min()
        return all { $0.needsRate && $0.request.bucket.id == key }
    }

    /// A permit, and the others that must fit together with it.
    private func sharingKey(with i: Int) -> ShortList<Int> {
        guard permits[i].need == .required else { return [i] }
        return all { $0.need == .required && $0.request.bucket.id == permits[i].request.bucket.id }
    }

    private func all(where matches: (PermitProgress) -> Bool) -> ShortList<Int> {
        var found = ShortList<Int>()
        permits.span.forEachInPlace { i, permit in if matches(permit) { found.append(i) } }
        return found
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

    /// Notes that the call no longer has a permit's tokens.
    mutating func gaveBack(_ i: Int) {
        permits[i].taken = nil
        if permits[i].account?.isRefused == false { permits[i].account!.tokens = 0 }
    }

    /// Refusals that would block a key, lengthen the wait or hit a copy, and that other calls may have caused.
    private var suspects: ShortList<Int> {
        guard !isShadowed else { return [] }
        // The number of such calls that the quotas have room for. Further ones hold their rates in vain.
        let room: Int64? = permits.compactMap { permit in
            permit.takes ? permit.account.map { $0.view.remaining(after: $0.spent) / permit.request.cost } : nil
        }.min()
        let hasOthers: Bool = refusing.count > 1
        return all { permit in
            guard permit.isOverRate, permit.account?.isRefused != true else { return false }
            return permit.deservesBlock || hasOthers || hasID
                || room ?? .max <= permit.rate!.limit / permit.request.cost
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
        (goesInOrder, hasAskedRates, isOvertaken) = (goesInOrder || hasAskedRates, false, false)
        return []
    }

    private mutating func finish() -> ShortList<Action> {
        guard !isInDoubt, !all(where: { $0.outcome != .allowed }).isEmpty else { return [.finish] }
        var actions: ShortList<Action> = []
        let isValid: Bool = !permits.contains { $0.need == .required && $0.neverPasses }
        for (i, permit) in permits.enumerated() {
            permits[i].isBlocking = isValid && permit.deservesBlock
            if permit.isOverQuota, !permit.isCounted, permit.request.isDemand, let account = permit.account,
                account.view.countsRefused, case let left = account.view.remaining(after: account.spent), left > 0,
                permit.totalCost - left > account.view.answer.borrowed,
                isValid && !permit.neverPasses || account.view.neverAdmits(permit.totalCost)
            {
                permits[i].account!.tokens = permit.request.cost
                if sharingKey(with: i).last == i { actions.append(.drain(i)) }
            } else if permits[i].isBlocking {
                actions.append(.block(i))
            }
        }
        return actions + [.finish]
    }
}
