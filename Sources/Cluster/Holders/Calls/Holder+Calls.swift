import MillraceAccounts
import MillraceBasics
import MillraceLimiterCore

// Carries out the steps of calls, and tells their callers. ``CallSteps`` has the order.

extension Holder {
    /// Takes a call that more than one token bucket decides. See ``CallSteps/mayPass``.
    mutating func begin(_ request: PendingRequest, sink: Int, mayPass: Bool = false, now: ClockTime) {
        counters.requests += UInt64(request.joint?.permits.count ?? 1)
        let waiting: Waiting = waiting(request, sink: sink, now: now)
        let hasID: Bool = request.idempotencyKey != nil && request.joint?.permits.isEmpty != true
        let obstacle: Decision.Cause? =
            waitingCount >= Holder.maximumWaiting ? .overloaded : hasID && !knowsCalls ? .notUpgraded : nil
        if request.joint == nil {
            if let obstacle { return decide(waiting, .unavailable(obstacle, limit: request.bucket.burst)) }
            guard request.cost <= Quota.maximumTokens else {
                return decide(waiting, Decision(outcome: .limited, limit: request.bucket.burst))
            }
            // Without a rate, the count is the only step.
            guard
                !request.bucket.isAccount || directory?.policy(of: request.bucket)?.hasRates == true
                    || hasID && (request.bucket.isShadow || request.bucket.isForRepeats)
            else {
                return submitToAccount(waiting, now: now)
            }
            let permit: PermitProgress = progress(request, .required, hasID: hasID)
            let call: OpenCalls.Call = newCall(waiting, for: permit)
            call.steps.mayPass = mayPass
            return calls.begin(call)
        }
        let reserves: Bool = if case .reserve? = request.joint?.kind { true } else { false }
        let call = OpenCalls.Call(
            waiting, CallSteps(permits(of: request), reserves: reserves && knowsCalls, hasID: hasID))
        call.steps.mayPass = mayPass
        guard let obstacle else { return calls.begin(call) }
        let failure: Decision = .unavailable(obstacle, limit: request.bucket.burst)
        let decisions: [Decision] = call.steps.permits.map {
            var decision: Decision = failure
            note(&decision, about: $0.request, tells: false, arrived: now)
            return decision
        }
        answer(call, failure, JointAnswer(decisions: decisions))
    }

    /// A new call with one permit, in the memory of an earlier one.
    private mutating func newCall(_ waiting: Waiting, for permit: consuming PermitProgress) -> OpenCalls.Call {
        guard let call = calls.spares.take() else {
            return OpenCalls.Call(waiting, CallSteps([permit], reserves: false, hasID: waiting.hasID))
        }
        if let view = call.steps.permit(0, { $0.account?.view }) { accounts.spareViews.add(view) }
        retire(call.waiting)
        call.begin(waiting, for: permit)
        return call
    }

    private func progress(_ request: PendingRequest, _ need: JointCall.Need, hasID: Bool) -> PermitProgress {
        var permit = PermitProgress(
            request: request, need: need, blockFor: directory?.policy(of: request.bucket)?.blockFor,
            totalCost: request.cost)
        // Its account has its ids, under any rule.
        if hasID { permit.request.mayBeBlocked = true }
        return permit
    }

    private func permits(of request: PendingRequest) -> [PermitProgress] {
        let hasID: Bool = request.idempotencyKey != nil
        guard let joint = request.joint else { return [progress(request, .required, hasID: hasID)] }
        var permits: [PermitProgress] = joint.permits.map { permit in
            let cost: Int64 = min(max(0, permit.cost), Quota.maximumTokens)
            var own = PendingRequest(bucket: permit.bucket, key: permit.key, cost: cost, number: 0)
            // Most of a reservation usually comes back, so it earns its holder no allowance.
            (own.isDemand, own.mayBeBlocked) = (
                joint.kind == .acquire, request.mayBeBlocked && permit.bucket.ruleHash != 0
            )
            return progress(own, permit.bucket.isShadow ? .optional : permit.need, hasID: hasID)
        }
        for i in permits.indices where permits[i].need == .required {
            let earlier: PermitProgress? = permits[..<i].last {
                $0.need == .required && $0.request.bucket.id == permits[i].request.bucket.id
            }
            permits[i].totalCost = min(Quota.maximumTokens, permits[i].totalCost + (earlier?.totalCost ?? 0))
        }
        return permits
    }

    /// Lets paused calls go on, and ends the reservations that have expired here.
    mutating func reviewCalls(store: some AllowanceStore, now: ClockTime) {
        calls.resume(now: now)
        expireReservations(store: store, now: now)
    }

    // MARK: Actions

    /// Carries out a call's next steps, until it must wait for an answer.
    mutating func advance(_ call: OpenCalls.Call, store: some AllowanceStore, replica: Replica, now: ClockTime) {
        if case .end(let id, let actual)? = call.waiting.request.joint?.kind {
            return end(reservation: id, actual: max(0, actual), for: call, store: store, now: now)
        }
        // An answer that comes at once must not make the call ready.
        call.awaited += 1
        var goesOn: Bool = true
        while goesOn, call.awaited == 1 {
            let actions: ShortList<CallSteps.Action> = call.steps.next(
                isKnownShort: { [drift] in store.knownRefusal(of: $1, by: $0, drift: drift, now: now) != nil }, now: now
            )
            for i in 0..<actions.count {
                carryOut(actions[i], for: call, store: store, replica: replica, now: now)
                switch actions[i] {
                case .finish, .pause, .pass: goesOn = false
                default: break
                }
            }
        }
        call.awaited -= 1
    }

    private mutating func carryOut(
        _ action: CallSteps.Action, for call: OpenCalls.Call, store: some AllowanceStore, replica: Replica,
        now: ClockTime
    ) {
        switch action {
        case .read(let i):
            // The replica would answer before the recall that it follows.
            if call.id == nil, !call.steps.readsAfterRecall,
                let view = call.steps.permit(i, { read($0.request, from: replica, now: now) })
            {
                return call.steps.read(i, AccountResult(view: view, spent: 0))
            }
            submitToAccount(step(.read, i, of: call, now: now), now: now)
        case .take(let i): askRate(.take, i, of: call, now: now)
        case .look(let i): askRate(.look, i, of: call, now: now)
        case .recall(let i): submitToAccount(step(.recall, i, of: call, now: now), now: now)
        case .count(let i):
            let steps = ShortList(one: step(.count, i, of: call, now: now))
            count(steps, reserves: false, of: call, store: store, now: now)
        case .countTogether(let permits, let others, let reserves):
            let steps: ShortList<Waiting> =
                permits.mapped { step(.count, $0, of: call, now: now) }
                + others.mapped { step(.remember, $0, of: call, now: now) }
            count(steps, reserves: reserves, of: call, store: store, now: now)
        case .giveBack(let i):
            settle(
                call.steps.permits[i], used: 0, as: call.reservation?.id ?? 0, since: call.steps.askedAt, store: store,
                now: now)
            call.steps.gaveBack(i)
        case .drain(let i):
            let drain: Waiting = step(.refusal, i, of: call, now: now)
            drain.request.cost = call.steps.permits[i].quotaCost
            submitToAccount(drain, now: now)
        case .block(let i):
            let account: RequestedBucket = call.steps.permits[i].account!.view.account
            forgetLoan(of: account.id, store: store, now: now)
            let block: Waiting = step(.refusal, i, of: call, now: now)
            // Without an answer, it must take nothing from the node's share.
            block.request.bucket.onIsolation = .deny
            send(.lockOut(account.id, rule: account.ruleHash, key: block.request.key), as: block, now: now)
        case .pass:
            calls.toPass.append((call.waiting.request, call.waiting.sink))
            calls.finished(call)
        case .pause: calls.paused.append((call, now + OpenCalls.pause))
        case .finish: finish(call, store: store, now: now)
        }
    }

    /// A permit's request as a step of its call.
    private mutating func step(_ kind: OpenCalls.Step.Kind, _ i: Int, of call: OpenCalls.Call, now: ClockTime)
        -> Waiting
    {
        let step = OpenCalls.Step(kind, of: call, permit: i, now: now)
        return call.steps.permit(i) { waiting($0.request, as: step, of: call.waiting) }
    }

    private mutating func askRate(_ kind: OpenCalls.Step.Kind, _ i: Int, of call: OpenCalls.Call, now: ClockTime) {
        let (bucket, takes): (RequestedBucket, Bool) = call.steps.permit(i) { ($0.bucket!, $0.takes) }
        let onward: Waiting = step(kind, i, of: call, now: now)
        // A part that is closed to a client was measured in the rate that the client knows.
        (onward.request.bucket, onward.request.closed) = (bucket, 0)
        if kind == .look {
            (onward.request.cost, onward.request.purpose, onward.request.gathers) = (0, .take, false)
            onward.request.refusedTime = call.steps.refusedTime(of: i)
        } else if onward.request.purpose == .charge {
            onward.request.maximumWait = onward.request.bucket.terms.maximumDebt
        } else if takes, knowsCalls, let id = call.reservation?.id {
            onward.step!.reservation = id
        } else if takes, onward.request.maximumWait == 0 {
            // A span comes back whole. A refund loses what has drained, but needs no settlement if the call passes.
            if call.waiting.request.joint != nil || !knowsCalls && call.steps.permits[i].needsCount {
                onward.request.gathers = true
            }
        }
        if accept(onward.request, { _ in onward }, now: now) != nil { route(onward, now: now) }
    }

    private mutating func count(
        _ steps: ShortList<Waiting>, reserves: Bool, of call: OpenCalls.Call, store: some AllowanceStore, now: ClockTime
    ) {
        if now >= call.waiting.deadline, !steps.isEmpty {
            for waiting in steps { decideAlone(waiting, cause: .timeout, now: now) }
        } else if !reserves,
            !knowsCalls && !role.isClient || steps.count == 1
                || steps.allSatisfy({ !$0.hasID && isLent($0.request, store, now: now) })
        {
            for waiting in steps { submitToAccount(waiting, now: now) }
        } else {
            let ids: [BucketID?] = steps.map { openAccount(for: $0, now: now) }
            for case let id? in ids {
                if accounts.open[known: id].operations > 0 { call.steps.mayFollowOwnLoan = true }
                returnAll(of: id, store: store, now: now)
            }
            let number: UInt32 = nextCallNumber()
            for case (let id?, let waiting) in zip(ids, steps) {
                ask(id, about: waiting.request.bucket, [waiting], borrows: false, call: number, now: now)
            }
            if reserves { send(.reserve(reserved(by: call), call: number), for: call, now: now) }
        }
    }

    /// A new ``AccountOperation/call``.
    package mutating func nextCallNumber() -> UInt32 {
        calls.lastNumber = max(1, calls.lastNumber &+ 1)
        return calls.lastNumber
    }

    /// Whether an allowance has the tokens of a request to an account.
    private func isLent(_ request: PendingRequest, _ store: some AllowanceStore, now: ClockTime) -> Bool {
        store.withTable(for: request.bucket.id) { table in
            table.accounts.byAccount[request.bucket.id].map { now < $0.until && $0.tokens >= request.cost } ?? false
        }
    }

    // MARK: Answers

    /// Takes what an account has said about a request.
    mutating func take(_ result: AccountResult, for waiting: Waiting, now: ClockTime) {
        guard let step = waiting.step else {
            guard !result.view.answer.isRepeat else {
                var steps = CallSteps(permits(of: waiting.request), reserves: false, hasID: true)
                steps.found(0, result.view)
                return calls.ready.append(OpenCalls.Call(waiting, steps))
            }
            guard result.view.rate == nil || waiting.hasID else {
                // The rule has got a rate since the request came.
                let call = OpenCalls.Call(waiting, CallSteps(permits(of: waiting.request), counted: result))
                return calls.ready.append(call)
            }
            noteTraffic(of: result, waiting.request, now: now)
            return decide(
                waiting,
                result.decision(about: waiting.request.cost, rate: nil, isBrief: waiting.request.isBrief, now: now))
        }
        guard let call = step.call else { return }
        switch step.kind {
        case _ where result.view.answer.isRepeat: call.steps.found(step.permit, result.view)
        case .read: call.steps.read(step.permit, result)
        case .remember: call.steps.remembered()
        case .count:
            if let read = call.steps.permit(step.permit, { $0.account?.view }) { accounts.spareViews.add(read) }
            call.steps.counted(step.permit, result)
        case .recall, .take, .look, .reservation, .refund, .refusal: break
        }
        calls.answered(step)
    }

    /// Takes the decision about any other step.
    mutating func take(_ decision: Decision, span: HeldSpan?, of bucket: RequestedBucket, for step: OpenCalls.Step) {
        guard let call = step.call else { return }
        let i: Int = step.permit
        switch step.kind {
        case .read, .count, .remember: call.steps.decidedAlone(i, decision)
        case .recall: call.steps.failedToRecall()
        case .take:
            let isDoubtful: Bool = doubts(decision, by: bucket, of: step)
            let tokens = PermitProgress.Taken(
                span: span, at: step.axis, heard: step.heard, bucket: bucket.id, terms: bucket.terms)
            call.steps.took(i, decision, tokens, isDoubtful: isDoubtful)
            call.steps.note(step.admission, of: i)
        case .look:
            let permit: PermitProgress = call.steps.permits[i]
            let isDoubtful: Bool = doubts(permit.judged(by: decision), by: bucket, of: step)
            call.steps.looked(i, decision, isDoubtful: isDoubtful, at: max(step.since, step.heard))
        case .reservation: call.steps.reserved(decision)
        case .refund, .refusal: break
        }
        calls.answered(step)
    }
}
