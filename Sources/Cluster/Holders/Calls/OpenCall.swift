import MillraceBasics
import MillraceLimiterCore
import MillraceOperations

/// A call that waits for more than one answer. It goes through these stages once, and nothing is ever undone:
///
/// 1. **Reads.** A permit at the owners finds its plan and its block in its account.
/// 2. **Rates.** It takes its tokens at its owner.
/// 3. **Counts.** The log decides all other permits in one step, with the reservation and the idempotency key.
///
/// A call has the first two stages or the third. It has all three only at an embedded client whose node has declined
/// it. If the log then refuses it, its rates have lost their tokens.
final class OpenCall {
    enum Stage { case reads, rates, counts, answer }

    /// What a request to an owner or to the log is for.
    struct Step {
        enum Kind {
            case read, take, look, count, reservation, refund
            /// Counts nothing, and only keeps the call's idempotency key.
            case remember
        }

        let kind: Kind
        /// Nil if nobody waits for it.
        let call: OpenCall?
        let permit: Int
        /// The verdict that has admitted it.
        var admission: AdmissionID?
        var refund: Refund? {
            get { refunds?[0] }
            set { refunds = newValue.map { [$0] } }
        }
        /// The refund is boxed in an array, since it is rare and would make all requests larger.
        private var refunds: [Refund]?

        init(_ kind: Kind, of call: OpenCall?, permit: Int = 0) {
            (self.kind, self.call, self.permit) = (kind, call, permit)
            call?.awaited += 1
        }
    }

    /// The call as its caller has made it.
    let waiting: WaitingRequest
    let id: CallID?
    @exclusivity(unchecked) private(set) var permits: [PermitProgress]
    /// The stage whose answers it has, or waits for; nil before the first.
    @exclusivity(unchecked) private var stage: Stage?
    /// The number of steps without an answer.
    @exclusivity(unchecked) private var awaited: Int = 0
    /// Whether the log has answered that the call's last operations must be sent again.
    private var isPostponed: Bool = false
    /// Whether the call has gone to the log a second time, because this holder's own loan had its tokens.
    private var hasAskedAgain: Bool = false
    /// The decision about the call's reservation, or about a correction that the log has not answered.
    private(set) var verdict: Decision?
    /// The answer to an undo, or to the progress or the end of a reservation. It is replayed if an earlier call with
    /// the same idempotency key has ended the reservation.
    private var end: (answer: JointAnswer, isReplayed: Bool)?
    /// The log's answer, if the log knew the call's idempotency key already.
    private var earlier: AccountAnswer?

    init(_ waiting: WaitingRequest, permits: [PermitProgress]) {
        (self.waiting, self.permits, id) = (waiting, permits, CallID(of: waiting.request))
    }

    /// The reservation that it makes.
    var reservation: (id: UInt64, life: Int64, caller: UInt64)? {
        guard case .reserve(let id, let life, let caller)? = waiting.request.joint?.kind else { return nil }
        return (id, max(0, life), caller)
    }

    /// Whether it charges several permits, and the log cannot count them all. An owner could not undo its part.
    var isSplitCharge: Bool {
        waiting.request.joint?.kind == .charge && permits.count { $0.need == .required } > 1
            && !permits.allSatisfy(\.request.bucket.isInLog) && !onlyRecalls
    }

    /// The permits that keep it from passing.
    var refusing: [Int] {
        guard permits.contains(where: { $0.outcome != .allowed }) else { return [] }
        let over: [Int] = JointCall.refusing(permits.map { ($0.need, $0.outcome != .limited) })
        return permits.indices.filter { permits[$0].outcome == .unavailable || over.contains($0) }
    }

    /// Whether it may only be replayed: see ``RequestedBucket/isForRepeats``.
    var onlyRecalls: Bool { id != nil && permits.contains(where: \.request.bucket.isForRepeats) }

    /// Whether its answer is certain, whatever its remaining stages would say.
    private var isOver: Bool { earlier != nil || verdict?.isAllowed == false || !refusing.isEmpty }

    // MARK: Stages

    /// Has `body` carry out the call's next stages, until the call must wait for an answer or is answered itself.
    @inline(__always)
    func advance(atClient: Bool, _ body: (Stage) -> Void) {
        // An answer that comes at once must not make the call ready.
        awaited += 1
        defer { awaited -= 1 }
        while awaited == 1 {
            let next: Stage = nextStage(atClient: atClient)
            stage = next
            if next == .counts { isPostponed = false }
            body(next)
            if next == .answer { return }
        }
    }

    private func nextStage(atClient: Bool) -> Stage {
        switch stage {
        case nil: .reads
        case .reads where earlier == nil && !onlyRecalls: .rates
        case .counts where !atClient && forgetRefusalByOwnLoan(): .counts
        case _ where isOver, .counts where !isPostponed, .answer: .answer
        case .reads, .rates, .counts: .counts
        }
    }

    /// Readies the call to be counted once more if it was refused while this holder's own loan had its tokens. Returns
    /// whether it did. That can happen because a call does not wait for a renewal that is in flight.
    private func forgetRefusalByOwnLoan() -> Bool {
        guard !hasAskedAgain, earlier == nil, case let over = refusing, !over.isEmpty,
            permits.allSatisfy({ $0.alone == nil }), over.allSatisfy({ permits[$0].account?.metOwnLoan == true })
        else { return false }
        for i in permits.indices where permits[i].isCounted {
            permits[i].isCounted = false
            permits[i].account?.isRefused = false
        }
        (hasAskedAgain, verdict) = (true, nil)
        return true
    }

    // MARK: Steps

    /// A permit's request as a step of the call.
    func step(_ kind: Step.Kind, _ i: Int, callers: inout Callers) -> WaitingRequest {
        callers.waiting(permits[i].request, as: Step(kind, of: self, permit: i), of: waiting)
    }

    /// The step that asks an owner for a permit's tokens; nil if it has no rate there. A call that `isRefused` already
    /// only reads its rates, to get their waits.
    func rateStep(_ i: Int, isRefused: Bool, callers: inout Callers) -> WaitingRequest? {
        guard let bucket = permits[i].ownersBucket else { return nil }
        // A plan's burst may be smaller than the largest cost of its rule.
        if permits[i].takes, bucket.time(of: permits[i].request.cost) == nil {
            permits[i].rate = Decision.neverPasses(limit: bucket.burst)
        }
        let onlyLooks: Bool = isRefused || permits[i].outcome != .allowed
        let onward: WaitingRequest = step(onlyLooks ? .look : .take, i, callers: &callers)
        // A part that is closed to a client was measured in the rate that the client knows.
        (onward.request.bucket, onward.request.closed) = (bucket, 0)
        if onlyLooks {
            (onward.request.cost, onward.request.purpose) = (0, .take)
        } else if onward.request.purpose == .charge {
            onward.request.maximumWait = bucket.terms.maximumDebt
        }
        return onward
    }

    /// The permits that the log has yet to count, or whose accounts must keep the idempotency key.
    var uncounted: [Int] { permits.indices.filter { permits[$0].needsCount || id != nil && !permits[$0].isCounted } }

    /// The step that takes an operation on a reservation, or an undo, to the log.
    func operationStep(callers: inout Callers) -> WaitingRequest {
        let step: WaitingRequest = callers.waiting(waiting.request, as: Step(.reservation, of: self), of: waiting)
        // Without the log, only this node can end the reservation. That is acceptable if no rule says `deny`.
        let isStrict: Bool = reservation == nil || permits.contains { $0.request.bucket.onIsolation == .deny }
        step.request.bucket.onIsolation = isStrict ? .deny : .allow
        return step
    }

    /// The call's reservation. `first` lists the permits that go to the log with it, and their parts come first.
    func reserved(first: [Int], in directory: RuleDirectory?) -> Reserved {
        let (id, life, caller) = reservation!
        let parts: [Reserved.Part] = (first + permits.indices.filter { !first.contains($0) }).map {
            permits[$0].reservedPart(in: directory)
        }
        var reserved = Reserved(
            id: id, life: life, caller: caller, cost: permits.map(\.request.cost).max() ?? 0, parts: parts)
        reserved.billsProgress = waiting.request.billsProgress
        return reserved
    }

    // MARK: Answers to steps

    /// Notes that a step has its answer. Returns whether it was the last one.
    func endStep() -> Bool {
        awaited -= 1
        return awaited == 0
    }

    /// Whether the call must send its last operations again.
    var mustAskAgain: Bool { isPostponed && !isOver }

    func postpone() { isPostponed = true }

    /// Takes what an account has said about a step.
    func take(_ result: AccountResult, for step: Step, request: PendingRequest, now: ClockTime) {
        switch step.kind {
        case _ where result.view.answer.result.isRepeat: take(repeat: result.view, for: step.permit)
        case .read: take(read: result, for: step.permit)
        case .count: (permits[step.permit].account, permits[step.permit].isCounted) = (result, true)
        case .remember: permits[step.permit].isCounted = true
        // Its rule has moved to the log while it waited for its owner.
        case .take, .look: take(result.decision(about: request, now: now), for: step, of: request.bucket)
        case .reservation, .refund: break
        }
    }

    func take(read result: AccountResult, for i: Int) {
        permits[i].account = result
        if permits[i].takes, result.view.answer.blockedUntil > 0 { permits[i].account!.isRefused = true }
    }

    /// Takes an account's answer that it knows the call's idempotency key.
    func take(repeat view: AccountView, for i: Int) {
        if earlier?.result != .conflict { earlier = view.answer }
        permits[i].account = AccountResult(view: view, spent: 0)
    }

    /// Takes an owner's decision about a step, or one that was made without the cluster.
    func take(_ decision: Decision, for step: Step, of bucket: RequestedBucket) {
        let i: Int = step.permit
        switch step.kind {
        case .read, .count, .remember: (permits[i].alone, permits[i].isCounted) = (decision, true)
        case .take where decision.outcome == .unavailable || decision.isIsolated: permits[i].alone = decision
        case .take: (permits[i].rate, permits[i].admission) = (decision, step.admission.map { ($0, bucket.id) })
        case .look: permits[i].take(look: decision, at: permits[i].ownersBucket ?? bucket)
        case .reservation: verdict = decision
        case .refund: break
        }
    }

    /// Takes the answer to an undo, or to the progress or the end of a reservation.
    func take(end answer: JointAnswer) { end = (answer, false) }

    /// Takes the log's answer that the progress or the end of a reservation has changed nothing.
    func take(_ ineffective: IneffectiveEnd) {
        let isReplayed: Bool = if case .replayed = ineffective { true } else { false }
        end = JointAnswer(ineffective, to: waiting.request.joint?.kind).map { ($0, isReplayed) }
    }

    // MARK: The caller's answer

    /// Answers an undo, or the progress or the end of a reservation. Returns false if its outcome is not known yet.
    func answerCorrection(callers: inout Callers) -> Bool {
        if let verdict {
            callers.answer(waiting, verdict, JointAnswer())
        } else if let end {
            callers.answer(
                waiting, Decision.admitted(limit: 0).showing(end.isReplayed ? .replayed : .admitted), end.answer)
        }
        return verdict != nil || end != nil
    }

    /// Answers a call whose idempotency key the log knew, or that may only be replayed. Returns false for any other.
    func answerRepeat(callers: inout Callers, now: ClockTime) -> Bool {
        if let earlier, !onlyRecalls || earlier.result != .conflict {
            replay(earlier, callers: &callers, now: now)
            return true
        }
        guard onlyRecalls else { return false }
        let isKnown: Bool = permits.allSatisfy { $0.alone == nil }
        callers.answer(waiting, isKnown ? .neverPasses(limit: 0) : .unavailable(.timeout, limit: 0), nil)
        return true
    }

    /// Answers a call whose idempotency key the log knew. That is no decision for the metrics, trials or recordings.
    func replay(_ earlier: AccountAnswer, callers: inout Callers, now: ClockTime) {
        let isConflict: Bool = earlier.result == .conflict
        let decisions: [Decision] = permits.map { permit in
            let burst: Int64 = permit.request.bucket.burst
            guard !isConflict else { return .conflict(limit: burst) }
            return permit.account?.replay(of: permit.request, now: now) ?? .admitted(limit: burst)
        }
        var joint = JointAnswer(decisions, refusing: [])
        var decision: Decision =
            !decisions.isEmpty
            ? decisions[joint.deciding] : isConflict ? .conflict(limit: 0) : .admitted(limit: 0)
        if !isConflict { decision = decision.showing(.replayed) }
        switch isConflict ? nil : waiting.request.joint?.kind {
        case .reserve?: (joint.reservation, joint.fate) = (earlier.firstResult, earlier.fate)
        case .charge?, .end?, .progress?, .undo?: break
        case .acquire?, nil:
            guard !isConflict, waiting.request.purpose != .charge, let view = permits[0].account?.view else { break }
            decision.dueIn = min(view.time(until: Int64(clamping: earlier.firstResult), now: now), Rule.maximumDelay)
            decision.noteTurn(now: now)
        }
        callers.answer(waiting, decision, waiting.request.joint == nil ? nil : joint)
    }

    /// Answers a call for several permits that cannot be taken.
    func turnAway(_ cause: Decision.Cause, callers: inout Callers, now: ClockTime) {
        let failure: Decision = .unavailable(cause, limit: waiting.request.bucket.burst)
        let decisions: [Decision] = permits.map { permit in
            var decision: Decision = failure
            callers.note(&decision, about: permit.request, tells: false, arrived: now)
            return decision
        }
        callers.answer(waiting, failure, JointAnswer(decisions: decisions))
    }

    /// Answers a call whose stages are over. It has passed unless it has `refusing` permits or a `failure`.
    func answer(refusing: [Int], failure: Decision?, callers: inout Callers, turns: inout CallerTurns, now: ClockTime) {
        let isAdmitted: Bool = refusing.isEmpty && failure == nil
        guard waiting.request.joint != nil else {
            callers.decide(waiting, failure ?? permits[0].decision(now: now))
            guard isAdmitted, let (admission, bucket) = permits[0].admission else { return }
            return callers.amendLastDecision {
                turns.note(admission, of: waiting, from: bucket, in: self, to: &$0, now: now)
            }
        }
        let isOver: Bool = refusing.contains { permits[$0].outcome == .limited }
        let outcome: Decision.Outcome = isAdmitted ? .allowed : isOver ? .limited : .unavailable
        let decisions: [Decision] = permits.enumerated().map { i, permit in
            // Watchers hear of reserved tokens when those are used, and of a refusal only if this permit alone caused
            // it.
            let tells: Bool = isAdmitted ? reservation == nil : refusing == [i]
            var decision: Decision = failure ?? permit.decision(now: now)
            callers.note(&decision, about: permit.request, ofCall: outcome, tells: tells, arrived: now)
            return decision
        }
        let joint = JointAnswer(decisions, refusing: refusing)
        var decision: Decision = decisions[joint.deciding]
        if isAdmitted, !decision.isAllowed { decision = decision.showing(.admitted) }
        // Only this node may know the reservation, and its caller must end it here.
        if verdict?.isIsolated == true { decision.isIsolated = true }
        callers.answer(waiting, decision, joint)
    }
}
