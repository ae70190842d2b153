package import MillraceAccounts
import MillraceBasics
package import MillraceLimiterCore

// A reservation is in the log, so any node can end it. The log returns its rest to its quotas and its rates.

extension Holder {
    /// A call's reservation. `first` lists the permits that go to the log with it, and their parts come first.
    func reserved(by call: OpenCall, first: [Int]) -> Reserved {
        let (id, life, caller) = call.reservation!
        let parts: [Reserved.Part] = (first + call.permits.indices.filter { !first.contains($0) }).map {
            part(for: call.permits[$0])
        }
        return Reserved(
            id: id, life: life, caller: caller, cost: call.permits.map(\.request.cost).max() ?? 0, parts: parts)
    }

    private func part(for permit: PermitProgress) -> Reserved.Part {
        let (bucket, key) = (permit.request.bucket, permit.request.key)
        let account: BucketID = directory?.account(of: bucket, key: key).id ?? bucket.id
        // A permit that a shadow rule has refused holds nothing.
        var part = Reserved.Part(
            account: account, rule: bucket.ruleHash, cost: permit.outcome == .allowed ? permit.request.cost : 0)
        if permit.needsCount { part.limits = limits(of: bucket, key: KeyBytes(key)) }
        if bucket.isWatched, key.count <= Reserved.Part.maximumKeyBytes { part.watchedKey = key }
        return part
    }

    /// Sends an operation on a reservation to the log.
    mutating func send(_ operation: AccountOperation, for call: OpenCall, now: ClockTime) {
        let waiting: Waiting = waiting(
            call.waiting.request, as: OpenCall.Step(.reservation, of: call), of: call.waiting)
        // Without the log, only this node can end the reservation. That is acceptable if no rule says `deny`.
        let isStrict: Bool =
            call.reservation == nil || call.permits.contains { $0.request.bucket.onIsolation == .deny }
        waiting.request.bucket.onIsolation = isStrict ? .deny : .allow
        send(operation, as: waiting, now: now)
    }

    /// Ends a reservation that the log has kept after its caller was told that nobody could decide. With an
    /// idempotency key, it stays for the repeat.
    mutating func cancelReservation(of late: Waiting, now: ClockTime) {
        guard late.request.bucket.onIsolation == .deny, !late.hasID, let id = late.step?.call?.reservation?.id else {
            return
        }
        accounts.send(.end(reservation: id, actual: 0), OpenAccounts.Asked(since: now))
    }

    /// Carries out the next step of a call that ends a reservation.
    mutating func end(reservation id: UInt64, actual: Int64, for call: OpenCall, now: ClockTime) {
        if let failure = call.verdict { return answer(call, failure, JointAnswer()) }
        expireReservations(now: now)
        if call.end == nil, let local = calls.reservations.take(id)?.value {
            call.end = JointAnswer(actual, of: .init(tokens: local.map(\.request.cost).max() ?? 0))
            settle(local, actual: actual, now: now)
        }
        guard call.end != nil || !knowsCalls else {
            return send(.end(reservation: id, actual: actual, id: call.id), for: call, now: now)
        }
        answer(call, Decision(outcome: .allowed, limit: 0), call.end ?? JointAnswer(end: .notOpen))
    }

    /// Takes the log's answer that a reservation or a turn has ended.
    package mutating func receive(
        _ ended: EndedReservation?, to number: UInt64, store: some AllowanceStore, now: ClockTime
    ) {
        guard let asked = accounts.takeAsked(number) else { return }
        accounts.heardAt = now
        let step: OpenCall.Step? = asked.requests.dropFirst(asked.timedOut).first?.step
        step?.call?.end = ended.map { JointAnswer($0.actual, of: $0.result) } ?? JointAnswer(end: .notOpen)
        if let ended {
            for part in ended.reserved.parts { tell(min(ended.actual, part.cost), of: part, now: now) }
            refundTurn(ended, store: store, now: now)
        }
        guard let step else { return }
        accounts.waitingCount -= 1
        calls.answered(step)
    }

    /// Drops the cached refusals of a reservation's keys, since its rest has come back.
    package mutating func expectRest(of ended: EndedReservation, store: some AllowanceStore, now: ClockTime) {
        for part in ended.reserved.parts where ended.actual < part.cost {
            if accounts.open[part.account]?.loan?.view.answer.lent == 0 {
                forgetLoan(of: part.account, store: store, now: now)
            }
            guard let id = part.rate?.bucket else { continue }
            store.withTable(for: id) { $0.doubtRefusals(of: id, scaled: drift.longest(now.ns)) }
        }
    }

    private mutating func tell(_ used: Int64, of part: Reserved.Part, now: ClockTime) {
        guard used > 0, !part.watchedKey.isEmpty, let directory,
            let place = directory.ruleHashes.firstIndex(of: part.rule)
        else { return }
        let (name, key) = (Array(directory.rules[place].rule.name.utf8), part.watchedKey)
        guard var bucket = directory.bucket(rule: name.span.bytes, key: key.span.bytes) else { return }
        if bucket.isAccount, case .rule(_, let plan)? = part.limits { bucket.plan = plan }
        let decision = Decision(outcome: .allowed, limit: bucket.burst)
        watched.append(WatchedRequest(bucket, key: key, cost: used, decision: decision, arrived: now))
    }

    // MARK: Without the log

    /// Keeps a call's reservation here. Returns false if too many are open.
    mutating func keepReservation(of call: OpenCall, now: ClockTime) -> Bool {
        let (id, life, caller) = call.reservation!
        let entry = ReservationTable.Entry(
            call.permits, keys: call.permits.map(\.request.bucket.id), rule: call.permits[0].request.bucket.ruleHash,
            address: caller, deadline: (Amount(now.ns) + life).value)
        return calls.reservations.add(entry, as: id)
    }

    mutating func expireReservations(now: ClockTime) {
        for local in calls.reservations.takeExpired(at: now.ns) { settle(local, actual: .max, now: now) }
    }

    /// Ends a reservation that was kept here. Only its quotas get the rest back, and not its rates.
    private mutating func settle(_ permits: [PermitProgress], actual: Int64, now: ClockTime) {
        for permit in permits {
            var request: PendingRequest = permit.request
            request.cost = min(actual, request.cost)
            putBack(permit, used: request.cost)
            guard request.bucket.isWatched, request.cost > 0 else { continue }
            watched.append(WatchedRequest(request, permit.decision(now: now), arrived: now))
        }
    }
}

extension JointAnswer {
    /// The answer to the end of a reservation.
    init(_ actual: Int64, of result: EndedReservation.Result) {
        self.init(end: actual > result.tokens ? .exceeded(reserved: result.tokens) : .returned(result.tokens - actual))
        isAfterFinalBill = result.isAfterFinalBill
    }
}
