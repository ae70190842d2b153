package import MillraceAccounts
import MillraceBasics
package import MillraceLimiterCore

// A reservation is in the log, so any node can end it. The log returns its rest to the quotas, and the node that has
// ended it tells the owners of its rates.

extension Holder {
    func reserved(by call: OpenCalls.Call) -> Reserved {
        let (id, life, caller) = call.reservation!
        let parts: [Reserved.Part] = call.steps.permits.filter { $0.takes && $0.outcome == .allowed }.map {
            part(for: $0)
        }
        // Under a shadow rule it may hold nothing. The idempotency key of its end still belongs to its key.
        return Reserved(
            id: id, life: life, caller: caller, cost: call.steps.permits.map(\.request.cost).max() ?? 0,
            parts: parts.isEmpty ? call.steps.permits.prefix(1).map { part(for: $0.request, cost: 0) } : parts)
    }

    private func part(for request: PendingRequest, cost: Int64) -> Reserved.Part {
        let account: BucketID = directory?.account(of: request.bucket, key: request.key).id ?? request.bucket.id
        return Reserved.Part(account: account, rule: request.bucket.ruleHash, cost: cost)
    }

    func part(for permit: PermitProgress) -> Reserved.Part {
        let (bucket, key, cost) = (permit.request.bucket, permit.request.key, permit.request.cost)
        var part: Reserved.Part = part(for: permit.request, cost: cost)
        if let view = permit.account?.view, view.hasQuotas {
            (part.limits, part.time) = (limits(of: bucket, key: KeyBytes(key)), permit.isCounted ? view.answer.time : 0)
            if permit.isCounted, let spent = permit.account?.spent {
                part.credits = view.credits(after: spent) - view.credits(after: spent + cost)
            }
        }
        if let taken = permit.taken, let rate = permit.bucket {
            part.rate = Reserved.Rate(
                bucket: taken.bucket, range: rate.range, takenAt: taken.at,
                drainTime: taken.terms.time(ofCharge: cost) ?? 0)
        }
        if bucket.isWatched, key.count <= Reserved.Part.maximumKeyBytes { part.watchedKey = key }
        return part
    }

    /// Sends an operation on a reservation to the log.
    mutating func send(_ operation: AccountOperation, for call: OpenCalls.Call, now: ClockTime) {
        let waiting: Waiting = waiting(
            call.waiting.request, as: OpenCalls.Step(.reservation, of: call, now: now), of: call.waiting)
        // The rates have admitted it. Only this node could end it, which is enough if no rule says `deny`.
        let isStrict: Bool =
            call.reservation == nil || call.steps.permits.contains { $0.request.bucket.onIsolation == .deny }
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
    mutating func end(
        reservation id: UInt64, actual: Int64, for call: OpenCalls.Call, store: some AllowanceStore, now: ClockTime
    ) {
        if let failure = call.steps.verdict { return answer(call, failure, JointAnswer()) }
        expireReservations(store: store, now: now)
        if call.end == nil, let local = calls.reservations.take(id)?.value {
            call.end = JointAnswer(actual, of: .init(tokens: local.permits.map(\.request.cost).max() ?? 0))
            settle(local, actual: actual, store: store, now: now)
        }
        guard call.end != nil || !knowsCalls else {
            return send(.end(reservation: id, actual: actual, id: call.id), for: call, now: now)
        }
        answer(call, Decision(outcome: .allowed, limit: 0), call.end ?? JointAnswer(end: .notOpen))
    }

    /// Takes the log's word that a reservation has ended. Its rates get their rest even if its caller no longer waits.
    package mutating func receive(
        _ ended: EndedReservation?, to number: UInt64, store: some AllowanceStore, now: ClockTime
    ) {
        guard let asked = accounts.takeAsked(number) else { return }
        accounts.heardAt = now
        let step: OpenCalls.Step? = asked.requests.dropFirst(asked.timedOut).first?.step
        step?.call?.end = ended.map { JointAnswer($0.actual, of: $0.result) } ?? JointAnswer(end: .notOpen)
        if let ended {
            for part in ended.reserved.parts {
                let used: Int64 = min(ended.actual, part.cost)
                refund(part, used: used, as: ended.reserved.id, for: step?.call, store: store, now: now)
                tell(used, of: part, now: now)
            }
        }
        guard let step else { return }
        accounts.waitingCount -= 1
        calls.answered(step)
    }

    /// Stops refusing by what this holder has heard before a reservation's rest came back.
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

    /// Keeps a call's tokens here. If too many reservations are open, it returns them, and false.
    mutating func keepReservation(of call: OpenCalls.Call, store: some AllowanceStore, now: ClockTime) -> Bool {
        let (id, life, caller) = call.reservation!
        let local = LocalReservation(id: id, permits: call.steps.permits, since: call.steps.askedAt)
        let entry = ReservationTable.Entry(
            local, keys: local.permits.map(\.request.bucket.id), rule: local.permits[0].request.bucket.ruleHash,
            address: caller, deadline: (Amount(now.ns) + life).value)
        if calls.reservations.add(entry, as: id) { return true }
        settle(local, actual: 0, store: store, now: now)
        return false
    }

    mutating func expireReservations(store: some AllowanceStore, now: ClockTime) {
        for local in calls.reservations.takeExpired(at: now.ns) { settle(local, actual: .max, store: store, now: now) }
    }

    private mutating func settle(_ local: LocalReservation, actual: Int64, store: some AllowanceStore, now: ClockTime) {
        for permit in local.permits {
            var request: PendingRequest = permit.request
            request.cost = min(actual, request.cost)
            settle(permit, used: request.cost, as: local.id, since: local.since, store: store, now: now)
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
