import MillraceBasics
import MillraceLimiterCore

/// A call that waits for more than one answer. It goes through these stages once, and nothing is ever undone:
///
/// 1. **Reads.** A permit at the owners finds its plan and its block in its account.
/// 2. **Rates.** It takes its tokens at its owner.
/// 3. **Counts.** The log decides all other permits in one step.
///
/// A call has the first two stages or the third. It has all three only at an embedded client whose node has declined
/// it. If the log then refuses it, its rates have lost their tokens.
///
/// A node's calls with an idempotency key or a reservation are ``DirectCalls``. One of those becomes an open call only
/// without the log, to collect what `onIsolation` says about each permit.
final class OpenCall {
    enum Stage { case reads, rates, counts, answer }

    /// What a request to an owner or to the log is for.
    struct Step {
        enum Kind { case read, take, look, count, refund }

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
    @exclusivity(unchecked) private(set) var permits: [PermitProgress]
    /// The stage whose answers it has, or waits for; nil before the first.
    @exclusivity(unchecked) private var stage: Stage?
    /// The number of steps without an answer.
    @exclusivity(unchecked) private var awaited: Int = 0
    /// Whether the log has answered that the call's last operations must be sent again.
    private var isPostponed: Bool = false
    /// Whether the call has gone to the log a second time, because this holder's own loan had its tokens.
    private var hasAskedAgain: Bool = false
    /// What `onIsolation` says about a node's reservation.
    private var verdict: Decision?

    init(_ waiting: WaitingRequest, permits: [PermitProgress]) { (self.waiting, self.permits) = (waiting, permits) }

    /// The reservation that it makes.
    var reservation: (id: UInt64, life: Int64, caller: UInt64)? {
        guard case .reserve(let id, let life, let caller)? = waiting.request.joint?.kind else { return nil }
        return (id, max(0, life), caller)
    }

    /// Whether it charges several permits, and the log cannot count them all. An owner could not undo its part.
    var isSplitCharge: Bool {
        waiting.request.joint?.kind == .charge && permits.count { $0.need == .required } > 1
            && !permits.allSatisfy(\.request.bucket.isInLog)
    }

    /// Whether its answer is certain, whatever its remaining stages would say.
    private var isOver: Bool { !permits.refusing.isEmpty }

    var ending: CallEnding { CallEnding(permits, reservation: verdict) }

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
        case .reads: .rates
        case .counts where !atClient && forgetRefusalByOwnLoan(): .counts
        case _ where isOver, .counts where !isPostponed, .answer: .answer
        case .rates, .counts: .counts
        }
    }

    /// Readies the call to be counted once more if it was refused while this holder's own loan had its tokens. Returns
    /// whether it did.
    private func forgetRefusalByOwnLoan() -> Bool {
        guard !hasAskedAgain, permits.areRefusedOnlyByOwnLoans else { return false }
        for i in permits.indices where permits[i].isCounted {
            permits[i].isCounted = false
            permits[i].account?.isRefused = false
        }
        hasAskedAgain = true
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

    /// The steps for the permits that the log has yet to count.
    func countSteps(callers: inout Callers) -> [WaitingRequest] {
        permits.indices.compactMap { permits[$0].needsCount ? step(.count, $0, callers: &callers) : nil }
    }

    /// The same for a direct call that cannot reach the log. Each step must be decided by `onIsolation`.
    func stepsWithoutLog(_ cause: Decision.Cause, callers: inout Callers) -> [WaitingRequest] {
        stage = .counts
        if waiting.reserves {
            let limit: Int64 = waiting.request.bucket.burst
            var decision: Decision = permits.needTheLog ? .unavailable(cause, limit: limit) : .admitted(limit: limit)
            if decision.isAllowed { decision.isIsolated = true }
            verdict = decision
        }
        return countSteps(callers: &callers)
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
        case .read: take(read: result, for: step.permit)
        case .count: (permits[step.permit].account, permits[step.permit].isCounted) = (result, true)
        // Its rule has moved to the log while it waited for its owner.
        case .take, .look: take(result.decision(about: request, now: now), for: step, of: request.bucket)
        case .refund: break
        }
    }

    func take(read result: AccountResult, for i: Int) {
        permits[i].account = result
        if permits[i].takes, result.view.answer.blockedUntil > 0 { permits[i].account!.isRefused = true }
    }

    /// Takes an owner's decision about a step, or one that was made without the cluster.
    func take(_ decision: Decision, for step: Step, of bucket: RequestedBucket) {
        let i: Int = step.permit
        switch step.kind {
        case .read, .count: (permits[i].alone, permits[i].isCounted) = (decision, true)
        case .take where decision.outcome == .unavailable || decision.isIsolated: permits[i].alone = decision
        case .take: (permits[i].rate, permits[i].admission) = (decision, step.admission.map { ($0, bucket.id) })
        case .look: permits[i].take(look: decision, at: permits[i].ownersBucket ?? bucket)
        case .refund: break
        }
    }

    /// Answers the caller once the stages are over.
    func answer(_ ending: CallEnding, callers: inout Callers, turns: inout CallerTurns, now: ClockTime) {
        guard waiting.request.joint == nil else { return ending.answer(waiting, callers: &callers, now: now) }
        callers.decide(waiting, ending.failure ?? permits[0].decision(now: now))
        guard ending.isAdmitted, let (admission, bucket) = permits[0].admission else { return }
        callers.amendLastDecision { turns.note(admission, of: waiting, from: bucket, in: self, to: &$0, now: now) }
    }
}
