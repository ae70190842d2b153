import MillraceAccounts
import MillraceBasics
import MillraceLimiterCore

// Sends a call to its home, and takes it through the stages of an ``OpenCall`` if it needs several answers.

extension Holder {
    /// Takes a call that needs more than one request to an owner: an account, several permits or an idempotency key.
    mutating func begin(_ asked: PendingRequest, sink: Int, now: ClockTime) {
        if asked.joint?.kind != .undo { counters.requests += UInt64(asked.joint?.permits.count ?? 1) }
        var request: PendingRequest = asked
        let hasID: Bool = request.idempotencyKey != nil && request.joint?.permits.isEmpty != true
        if hasID, request.joint == nil, !request.bucket.isForRepeats {
            request.bucket = inLog(request.bucket, key: request.keyBytes)
        }
        let waiting: Waiting = waiting(request, sink: sink, now: now)
        // An embedded client gets these calls back only from a node that lacks their rules.
        let obstacle: Decision.Cause? =
            waitingCount >= Holder.maximumWaiting ? .overloaded : hasID && role.isClient ? .starting : nil
        guard request.joint == nil else {
            let call = OpenCall(waiting, permits: permits(of: request))
            return (obstacle ?? (call.isSplitCharge ? .starting : nil)).map { turnAway(call, $0, now: now) }
                ?? calls.ready.append(call)
        }
        if let obstacle { return decide(waiting, .unavailable(obstacle, limit: request.bucket.burst)) }
        guard request.cost <= Quota.maximumTokens else {
            return decide(waiting, Decision(outcome: .limited, limit: request.bucket.burst))
        }
        let isOneStep: Bool =
            request.bucket.isInLog
            || request.bucket.isAccount && directory?.policy(of: request.bucket)?.hasRates != true
        if isOneStep, !request.bucket.isForRepeats { return submitToAccount(waiting, now: now) }
        calls.ready.append(OpenCall(waiting, permits: permits(of: request)))
    }

    /// The bucket for a call that needs the log. Only a node can move a rule there.
    private func inLog(_ bucket: RequestedBucket, key: KeyBytes) -> RequestedBucket {
        guard let directory, !role.isClient else { return bucket }
        return directory.inLog(bucket, key: key)
    }

    func permits(of request: PendingRequest) -> [PermitProgress] {
        // An account has the idempotency keys, under any rule.
        let hasID: Bool = request.idempotencyKey != nil
        guard request.joint?.kind != .undo else { return [] }
        guard let joint = request.joint else {
            var own: PendingRequest = request
            own.mayBeBlocked = own.mayBeBlocked || hasID
            return [PermitProgress(own, need: .required)]
        }
        // A shadow rule refuses nobody, so it moves no other rule.
        let reserves: Bool = if case .reserve = joint.kind { true } else { false }
        let needsLog: Bool = hasID || reserves || joint.permits.count { !$0.bucket.isShadow } > 1
        // A call that can only be replayed counts nothing, so its rules stay where they are.
        let mayCount: Bool = !joint.permits.contains(where: \.bucket.isForRepeats)
        return joint.permits.map { permit in
            let moves: Bool = mayCount && (needsLog || permit.bucket.isShadow && joint.permits.count > 1)
            var own = PendingRequest(
                bucket: moves ? inLog(permit.bucket, key: KeyBytes(permit.key)) : permit.bucket, key: permit.key,
                cost: min(max(0, permit.cost), Quota.maximumTokens),
                purpose: joint.kind == .charge && permit.cost > 0 ? .charge : .take, number: 0)
            // Most of a reservation usually comes back, so it earns its holder no allowance.
            own.isDemand = joint.kind == .acquire
            own.mayBeBlocked = hasID || request.mayBeBlocked && permit.bucket.ruleHash != 0
            return PermitProgress(own, need: permit.need)
        }
    }

    /// Lets postponed calls ask again, and ends the reservations that have expired here.
    mutating func reviewCalls(now: ClockTime) {
        calls.ready += calls.postponed.takeAll()
        expireReservations(now: now)
    }

    // MARK: Stages

    /// Takes a call through its next stages, until it must wait for an answer.
    mutating func advance(_ call: OpenCall, store: some AllowanceStore, replica: Replica, now: ClockTime) {
        switch call.waiting.request.joint?.kind {
        case .end(let id, let actual)?: return end(reservation: id, actual: actual, for: call, now: now)
        case .progress(let id, let used)?:
            return correct(by: .progress(reservation: id, used: used), for: call, now: now)
        case .undo?: return correct(by: .undo(undo(call.waiting.request)), for: call, now: now)
        case .acquire?, .charge?, .reserve?, nil: break
        }
        // An answer that comes at once must not make the call ready.
        call.awaited += 1
        defer { call.awaited -= 1 }
        while call.awaited == 1 {
            switch call.stage {
            case .start: read(for: call, replica: replica, now: now)
            case .reads where call.earlier == nil && !call.onlyRecalls: askOwners(for: call, now: now)
            case .counts where !role.isClient && call.forgetRefusalByOwnLoan(): count(call, store: store, now: now)
            case _ where call.isOver, .counts where !call.isPostponed: return finish(call, store: store, now: now)
            case .reads, .rates, .counts: count(call, store: store, now: now)
            }
        }
    }

    private mutating func read(for call: OpenCall, replica: Replica, now: ClockTime) {
        call.stage = .reads
        for i in call.permits.indices where call.permits[i].needsRead {
            if call.id == nil, let view = read(call.permits[i].request, from: replica, now: now) {
                take(read: AccountResult(view: view, spent: 0), for: i, of: call)
            } else {
                submitToAccount(step(.read, i, of: call), now: now)
            }
        }
    }

    /// Asks the owners for the permits' tokens. A call that is refused already only reads its rates, to get their
    /// waits.
    private mutating func askOwners(for call: OpenCall, now: ClockTime) {
        call.stage = .rates
        let isRefused: Bool = !call.refusing.isEmpty
        for i in call.permits.indices {
            guard let bucket = call.permits[i].ownersBucket else { continue }
            // A plan's burst may be smaller than the largest cost of its rule.
            if call.permits[i].takes, bucket.time(of: call.permits[i].request.cost) == nil {
                call.permits[i].rate = Decision(outcome: .limited, limit: bucket.burst)
            }
            let onlyLooks: Bool = isRefused || call.permits[i].outcome != .allowed
            let onward: Waiting = step(onlyLooks ? .look : .take, i, of: call)
            // A part that is closed to a client was measured in the rate that the client knows.
            (onward.request.bucket, onward.request.closed) = (bucket, 0)
            if onlyLooks {
                (onward.request.cost, onward.request.purpose) = (0, .take)
            } else if onward.request.purpose == .charge {
                onward.request.maximumWait = bucket.terms.maximumDebt
            }
            if accept(onward.request, { _ in onward }, now: now) != nil { route(onward, now: now) }
        }
    }

    private mutating func count(_ call: OpenCall, store: some AllowanceStore, now: ClockTime) {
        (call.stage, call.isPostponed) = (.counts, false)
        let due: [Int] = call.permits.indices.filter {
            call.permits[$0].needsCount || call.id != nil && !call.permits[$0].isCounted
        }
        let steps: [Waiting] = due.map { step(call.permits[$0].needsCount ? .count : .remember, $0, of: call) }
        let reserves: Bool = call.reservation != nil && !role.isClient && !call.onlyRecalls
        guard now < call.waiting.deadline || steps.isEmpty else {
            for late in steps { decideAlone(late, cause: .timeout, now: now) }
            return
        }
        guard steps.count > 1 || reserves else {
            for only in steps { submitToAccount(only, now: now) }
            return
        }
        let number: UInt32 = nextCallNumber()
        ask(together: steps, as: number, store: store, now: now)
        if reserves { send(.reserve(reserved(by: call, first: due), call: number), for: call, now: now) }
    }

    /// A permit's request as a step of its call.
    private mutating func step(_ kind: OpenCall.Step.Kind, _ i: Int, of call: OpenCall) -> Waiting {
        waiting(call.permits[i].request, as: OpenCall.Step(kind, of: call, permit: i), of: call.waiting)
    }

    /// A new ``AccountOperation/call``.
    package mutating func nextCallNumber() -> UInt32 {
        calls.lastNumber = max(1, calls.lastNumber &+ 1)
        return calls.lastNumber
    }

    // MARK: Answers

    /// Takes what an account has said about a request.
    mutating func take(_ result: AccountResult, for waiting: Waiting, now: ClockTime) {
        guard let step = waiting.step else { return finish(waiting, by: result, now: now) }
        guard let call = step.call else { return }
        switch step.kind {
        case _ where result.view.answer.isRepeat:
            if call.earlier?.refusal != .conflict { call.earlier = result.view.answer }
            call.permits[step.permit].account = AccountResult(view: result.view, spent: 0)
        case .read: take(read: result, for: step.permit, of: call)
        case .count: (call.permits[step.permit].account, call.permits[step.permit].isCounted) = (result, true)
        case .remember: call.permits[step.permit].isCounted = true
        case .take, .look:
            // Its rule has moved to the log while it waited for its owner.
            return take(result.decision(about: waiting.request, now: now), for: step, of: waiting.request.bucket)
        case .reservation, .refund: break
        }
        calls.answered(step)
    }

    private func take(read result: AccountResult, for i: Int, of call: OpenCall) {
        call.permits[i].account = result
        if call.permits[i].takes, result.view.answer.blockedUntil > 0 { call.permits[i].account!.isRefused = true }
    }

    /// Takes an owner's decision about a step, or one that was made without the cluster.
    mutating func take(_ decision: Decision, for step: OpenCall.Step, of bucket: RequestedBucket) {
        guard let call = step.call else { return }
        let i: Int = step.permit
        switch step.kind {
        case .read, .count, .remember: (call.permits[i].alone, call.permits[i].isCounted) = (decision, true)
        case .take where decision.outcome == .unavailable || decision.isIsolated: call.permits[i].alone = decision
        case .take:
            (call.permits[i].rate, call.permits[i].admission) = (decision, step.admission.map { ($0, bucket.id) })
        case .look: call.permits[i].take(look: decision, at: call.permits[i].ownersBucket ?? bucket)
        case .reservation: call.verdict = decision
        case .refund: break
        }
        calls.answered(step)
    }
}
