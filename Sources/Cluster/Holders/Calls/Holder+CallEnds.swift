import MillraceAccounts
import MillraceBasics
import MillraceLimiterCore

// The end of a call: what it has taken is spent or goes back, and its caller is told.

extension Holder {
    mutating func finish(_ call: OpenCalls.Call, store: some AllowanceStore, now: ClockTime) {
        calls.finished(call)
        if let earlier = call.steps.earlier { return replay(call, earlier, now: now) }
        if call.steps.onlyRecalls { return answer(call, call.steps.verdict!, nil) }
        let (permits, refusing) = (call.steps.permits, call.steps.refusing)
        var request: PendingRequest { call.waiting.request }
        var failure: Decision? = call.steps.verdict.flatMap { $0.isAllowed || !refusing.isEmpty ? nil : $0 }
        if call.steps.isInDoubt { failure = .unavailable(.timeout, limit: request.bucket.burst) }
        let isAdmitted: Bool = refusing.isEmpty && failure == nil
        if isAdmitted, call.reservation != nil {
            let isInLog: Bool = call.steps.verdict?.isIsolated == false
            if !isInLog, !keepReservation(of: call, store: store, now: now) {
                failure = .unavailable(.overloaded, limit: request.bucket.burst)
            }
        } else if isAdmitted, !request.gathers {
            for i in permits.indices where call.steps.permit(i, { $0.taken?.span != nil }) {
                settle(
                    permits[i], used: permits[i].request.cost, as: 0, since: call.steps.askedAt, store: store, now: now)
            }
        }
        permits.span.forEachInPlace { noteAccount(of: $1, store: store, now: now) }
        guard request.joint != nil else {
            let span: HeldSpan? = request.gathers ? permits[0].taken?.span : nil
            decide(call.waiting, failure ?? call.steps.permit(0) { $0.decision(now: now) }, span: span)
            if call.steps.permit(0, { $0.isDoubtful }) { decided[decided.count - 1].doubt = .all }
            guard isAdmitted, let (admission, bucket) = call.steps.permit(0, { $0.admitted }) else { return }
            return noteAdmission(admission, of: call.waiting, from: bucket, in: call, now: now)
        }
        let shown: [PermitProgress] = isAdmitted ? call.steps.afterAll : permits
        let decisions: [Decision] = permits.indices.map { i in
            // Reserved tokens are reported when they are used, and a refusal if it has made the difference.
            let tells: Bool = isAdmitted ? call.reservation == nil : refusing == [i]
            var decision: Decision = failure ?? shown[i].decision(now: now)
            note(&decision, about: permits[i].request, tells: tells, arrived: now)
            return decision
        }
        let joint = JointAnswer(decisions, refusing: Array(refusing))
        var decision: Decision = decisions[joint.deciding]
        if isAdmitted, failure == nil { decision.outcome = .allowed }
        // Only this node may know the reservation, and its caller must end it here.
        if call.steps.verdict?.isIsolated == true { decision.isIsolated = true }
        answer(call, decision, joint)
        decided[decided.count - 1].admissions = permits.map(\.admission)
    }

    /// Answers a call whose idempotency key the log knew. That is no decision for the metrics, trials or recordings.
    mutating func replay(_ call: OpenCalls.Call, _ earlier: AccountAnswer, now: ClockTime) {
        let isConflict: Bool = earlier.refusal == .conflict
        let decisions: [Decision] = call.steps.permits.map {
            isConflict ? .conflict(limit: $0.request.bucket.burst) : $0.replay(now: now)
        }
        var joint = JointAnswer(decisions, refusing: [])
        var decision: Decision =
            !decisions.isEmpty
            ? decisions[joint.deciding] : isConflict ? .conflict(limit: 0) : Decision(outcome: .allowed, limit: 0)
        decision.isReplayed = !isConflict
        switch isConflict ? nil : call.waiting.request.joint?.kind {
        case .reserve?: joint.reservation = earlier.firstResult
        case .end(_, let actual)?: joint = JointAnswer(max(0, actual), of: .init(firstResult: earlier.firstResult))
        case .acquire?, nil:
            guard !isConflict, call.waiting.request.purpose != .charge, let view = call.steps.permits[0].account?.view
            else { break }
            decision.dueIn = min(view.time(until: Int64(clamping: earlier.firstResult), now: now), Rule.maximumDelay)
            decision.noteTurn(now: now)
        }
        answer(call, decision, call.waiting.request.joint == nil ? nil : joint)
    }

    mutating func answer(_ call: OpenCalls.Call, _ decision: Decision, _ joint: JointAnswer?) {
        decided.append(
            Decided(
                sink: call.waiting.sink, number: call.waiting.request.number, decision: decision, joint: joint,
                arrived: call.waiting.deadline + -requestTimeout))
    }

    /// Spends `used` of the tokens that a permit has got, and returns the rest.
    mutating func settle(
        _ permit: PermitProgress, used: Int64, as reservation: UInt64, since: ClockTime, store: some AllowanceStore,
        now: ClockTime
    ) {
        let request: PendingRequest = permit.request
        guard request.purpose == .take || request.purpose == .charge else { return }
        if let account = permit.account, !account.isRefused, used < account.tokens {
            accounts.unused.append(
                AccountResult(view: account.view, spent: account.spent + used, tokens: account.tokens - used))
        }
        if let span = permit.taken?.span, let bucket = permit.bucket {
            HeldTokens(span, of: bucket, for: request, since: since)
                .settle(used: used, returns: true, on: store, drift: drift, now: now)
            callEvents?.append(
                .settled(
                    span, used: used, bucket: bucket, reservation: reservation,
                    isReported: store.withTable(for: bucket.id) { $0.isSettled(span, of: bucket.id) }))
        } else if knowsCalls, permit.taken != nil {
            let hasTurn: Bool = permit.takes && reservation == 0 && permit.rate?.dueIn ?? 0 > 0
            let id: UInt64 = hasTurn ? permit.admission?.value ?? 0 : reservation
            refund(part(for: permit), used: used, as: id, for: nil, store: store, now: now)
        } else if role.isClient, used == 0, let turn = takeTurn(named: permit.admission?.value ?? 0) {
            giveUp(turn, store: store, now: now)
        }
    }

    private mutating func noteAccount(of permit: PermitProgress, store: some AllowanceStore, now: ClockTime) {
        guard let account = permit.account else { return }
        noteTraffic(of: account, permit.request, now: now)
        // The table knows no block of a rule without accounts, so it must not answer by the rate alone.
        if case let bucket = permit.request.bucket, !bucket.isAccount, account.view.answer.blockedUntil > 0 {
            store.withTable(for: bucket.id) { [drift] in $0.doubtRefusals(of: bucket.id, scaled: drift.longest(now.ns))
            }
        }
        guard account.isRefused, let rate = permit.rate else { return }
        let id: BucketID = account.view.account.id
        // Only the owner knows how much idle time each cost must wait for.
        let full: ClockTime? = rate.idle != .none ? nil : now + min(rate.usage - rate.borrowed, Limit.maximumTolerance)
        store.withTable(for: id) { $0.accounts.byAccount[id]?.rateFullAt = full }
    }

    /// Counts a decision of the log, for the size of allowances and for the list of busy keys.
    mutating func noteTraffic(of result: AccountResult, _ request: PendingRequest, now: ClockTime) {
        guard !result.isLent else { return }
        if result.isRefused {
            return noteTraffic(of: result.view, key: request.keyBytes, admitted: 0, refused: 1, now: now)
        }
        guard request.purpose != .giveBack, result.tokens > 0 else { return }
        if request.isDemand { accounts.noteAdmitted(result.tokens, of: result.view.account.id, now: now) }
        noteTraffic(of: result.view, key: request.keyBytes, admitted: result.tokens, refused: 0, now: now)
    }

    /// A rate's bucket counts its own admissions.
    mutating func noteTraffic(of view: AccountView, key: KeyBytes, admitted: Int64, refused: Int64, now: ClockTime) {
        let admitted: Int64 = view.rate == nil ? admitted : 0
        guard admitted > 0 || refused > 0 else { return }
        let bucket: RequestedBucket = view.rate ?? view.account
        keys.ask(bucket, key: key, asked: 0, now: now)
        keys.update(bucket.id) { $0.traffic.count(admitted: admitted, refused: refused) }
    }
}
