import MillraceAccounts
import MillraceLimiterCore

// Makes the caller's answer once all steps of a call are answered.

extension Holder {
    /// Answers a call that the log has decided in one operation.
    mutating func finish(_ waiting: Waiting, by result: AccountResult, now: ClockTime) {
        guard !result.view.answer.isRepeat else {
            let call = OpenCall(waiting, permits: permits(of: waiting.request))
            call.permits[0].account = AccountResult(view: result.view, spent: 0)
            return replay(call, result.view.answer, now: now)
        }
        noteTraffic(of: result, waiting.request, now: now)
        decide(waiting, result.decision(about: waiting.request, now: now))
        if !waiting.hasID { noteTurn(inLog: result, of: waiting, now: now) }
    }

    mutating func finish(_ call: OpenCall, store: some AllowanceStore, now: ClockTime) {
        if let earlier = call.earlier, !call.onlyRecalls || earlier.refusal != .conflict {
            return replay(call, earlier, now: now)
        }
        let refusing: [Int] = call.refusing
        if call.onlyRecalls {
            let isKnown: Bool = call.permits.allSatisfy { $0.alone == nil }
            return answer(call, isKnown ? Decision(outcome: .limited, limit: 0) : .unavailable(.timeout, limit: 0), nil)
        }
        var failure: Decision? = call.verdict.flatMap { $0.isAllowed || !refusing.isEmpty ? nil : $0 }
        if refusing.isEmpty, failure == nil, call.reservation != nil, call.verdict?.isIsolated != false,
            !keepReservation(of: call, now: now)
        {
            failure = .unavailable(.overloaded, limit: call.waiting.request.bucket.burst)
        }
        let isAdmitted: Bool = refusing.isEmpty && failure == nil
        for permit in call.permits {
            noteAccount(of: permit, store: store, now: now)
            // An embedded client that decides a call itself returns what its quotas have counted.
            if !isAdmitted, call.id == nil, role.isClient { putBack(permit, used: 0) }
        }
        guard call.waiting.request.joint != nil else {
            decide(call.waiting, failure ?? call.permits[0].decision(now: now))
            guard isAdmitted, let (admission, bucket) = call.permits[0].admission else { return }
            return noteAdmission(admission, of: call.waiting, from: bucket, in: call, now: now)
        }
        let isOver: Bool = refusing.contains { call.permits[$0].outcome == .limited }
        let outcome: Decision.Outcome = isAdmitted ? .allowed : isOver ? .limited : .unavailable
        let decisions: [Decision] = call.permits.enumerated().map { i, permit in
            // Watchers hear of reserved tokens when those are used, and of a refusal only if this permit alone caused
            // it.
            let tells: Bool = isAdmitted ? call.reservation == nil : refusing == [i]
            var decision: Decision = failure ?? permit.decision(now: now)
            note(&decision, about: permit.request, ofCall: outcome, tells: tells, arrived: now)
            return decision
        }
        let joint = JointAnswer(decisions, refusing: refusing)
        var decision: Decision = decisions[joint.deciding]
        if isAdmitted { decision.outcome = .allowed }
        // Only this node may know the reservation, and its caller must end it here.
        if call.verdict?.isIsolated == true { decision.isIsolated = true }
        answer(call, decision, joint)
    }

    /// Answers a call for several permits that cannot be taken.
    mutating func turnAway(_ call: OpenCall, _ cause: Decision.Cause, now: ClockTime) {
        let failure: Decision = .unavailable(cause, limit: call.waiting.request.bucket.burst)
        let decisions: [Decision] = call.permits.map { permit in
            var decision: Decision = failure
            note(&decision, about: permit.request, tells: false, arrived: now)
            return decision
        }
        answer(call, failure, JointAnswer(decisions: decisions))
    }

    /// Answers a call whose idempotency key the log knew. That is no decision for the metrics, trials or recordings.
    mutating func replay(_ call: OpenCall, _ earlier: AccountAnswer, now: ClockTime) {
        let isConflict: Bool = earlier.refusal == .conflict
        let decisions: [Decision] = call.permits.map { permit in
            let burst: Int64 = permit.request.bucket.burst
            guard !isConflict else { return .conflict(limit: burst) }
            return permit.account?.replay(of: permit.request, now: now) ?? Decision(outcome: .allowed, limit: burst)
        }
        var joint = JointAnswer(decisions, refusing: [])
        var decision: Decision =
            !decisions.isEmpty
            ? decisions[joint.deciding] : isConflict ? .conflict(limit: 0) : Decision(outcome: .allowed, limit: 0)
        decision.isReplayed = !isConflict
        switch isConflict ? nil : call.waiting.request.joint?.kind {
        case .reserve?: (joint.reservation, joint.fate) = (earlier.firstResult, earlier.fate)
        case .charge?, .end?, .progress?, .undo?: break
        case .acquire?, nil:
            guard !isConflict, call.waiting.request.purpose != .charge, let view = call.permits[0].account?.view
            else { break }
            decision.dueIn = min(view.time(until: Int64(clamping: earlier.firstResult), now: now), Rule.maximumDelay)
            decision.noteTurn(now: now)
        }
        answer(call, decision, call.waiting.request.joint == nil ? nil : joint)
    }

    mutating func answer(_ call: OpenCall, _ decision: Decision, _ joint: JointAnswer?) {
        decided.append(
            Decided(
                sink: call.waiting.sink, number: call.waiting.request.number, decision: decision, joint: joint,
                arrived: call.waiting.deadline + -requestTimeout))
    }

    /// Returns what a permit's quotas have counted beyond `used`.
    mutating func putBack(_ permit: PermitProgress, used: Int64) {
        guard let account = permit.account, !account.isRefused, account.view.answer.rate == nil, used < account.tokens
        else { return }
        accounts.unused.append(
            AccountResult(view: account.view, spent: account.spent + used, tokens: account.tokens - used))
    }

    private mutating func noteAccount(of permit: PermitProgress, store: some AllowanceStore, now: ClockTime) {
        guard let account = permit.account else { return }
        noteTraffic(of: account, permit.request, now: now)
        // The table knows no block of a rule without accounts, so it must not answer by the rate alone.
        if case let bucket = permit.request.bucket, !bucket.asksAccount, account.view.answer.blockedUntil > 0 {
            store.withTable(for: bucket.id) { [drift] in $0.doubtRefusals(of: bucket.id, scaled: drift.longest(now.ns))
            }
        }
    }

    /// Counts a decision of the log, for the size of allowances and for the list of busy keys.
    private mutating func noteTraffic(of result: AccountResult, _ request: PendingRequest, now: ClockTime) {
        guard !result.isLent else { return }
        if result.isRefused {
            return noteTraffic(of: result.view, key: request.keyBytes, admitted: 0, refused: 1, now: now)
        }
        guard request.purpose != .giveBack, result.tokens > 0 else { return }
        if request.isDemand { accounts.noteAdmitted(result.tokens, of: result.view.account.id, now: now) }
        noteTraffic(of: result.view, key: request.keyBytes, admitted: result.tokens, refused: 0, now: now)
    }

    /// Counts an account's traffic for the list of busy keys. If the rate is at an owner, its verdicts count the
    /// admissions.
    mutating func noteTraffic(of view: AccountView, key: KeyBytes, admitted: Int64, refused: Int64, now: ClockTime) {
        let admitted: Int64 = view.rate == nil ? admitted : 0
        guard admitted > 0 || refused > 0 else { return }
        let bucket: RequestedBucket = view.rate ?? view.account
        keys.ask(bucket, key: key, asked: 0, now: now)
        keys.update(bucket.id) { $0.traffic.count(admitted: admitted, refused: refused) }
    }
}
