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
        var reserved = Reserved(
            id: id, life: life, caller: caller, cost: call.permits.map(\.request.cost).max() ?? 0, parts: parts)
        reserved.billsProgress = call.waiting.request.billsProgress
        return reserved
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
        accounts.send(.end(reservation: id, actual: .all(0)), OpenAccounts.Asked(since: now))
    }

    /// Carries out the next step of a call that ends a reservation.
    mutating func end(reservation id: UInt64, actual: ActualCosts, for call: OpenCall, now: ClockTime) {
        if let failure = call.verdict { return answer(call, failure, JointAnswer()) }
        expireReservations(now: now)
        if call.end == nil { call.end = endHere(id, actual: actual, now: now) }
        guard call.end != nil || role.isClient else {
            return send(.end(reservation: id, actual: actual, id: call.id), for: call, now: now)
        }
        var decision = Decision(outcome: .allowed, limit: 0)
        decision.isReplayed = call.isEndReplayed
        answer(call, decision, call.end ?? JointAnswer(end: .notOpen))
    }

    /// Takes the log's answer that a reservation or a turn has ended.
    package mutating func receive(
        _ ended: EndedReservation?, to number: UInt64, store: some AllowanceStore, now: ClockTime
    ) {
        takeEnd(number, now: now) { holder, call in
            guard let ended else { return }
            call?.end = JointAnswer(ended.actual, results: ended.results)
            for (i, part) in ended.reserved.parts.enumerated() {
                holder.tell(min(ended.actual[i], part.cost), of: part, now: now)
            }
            holder.refundTurn(ended, store: store, now: now)
        }
    }

    /// Takes the log's answer that the end of a reservation has changed nothing.
    package mutating func receive(_ ineffective: IneffectiveEnd, to number: UInt64, now: ClockTime) {
        takeEnd(number, now: now) { _, call in
            guard let call else { return }
            switch ineffective {
            case .notOpen(let earlier):
                call.end = JointAnswer(end: .notOpen)
                call.end?.earlierEnd = earlier
            case .expired(let billed):
                call.end = JointAnswer(end: .notOpen)
                (call.end!.earlierEnd, call.end!.billed) = (.expired, billed)
            case .wrongLength(let permits): call.end = JointAnswer(end: .wrongLength(permits: permits))
            case .replayed(let results):
                guard case .end(_, let actual)? = call.waiting.request.joint?.kind else { return }
                (call.end, call.isEndReplayed) = (JointAnswer(actual, results: results), true)
            }
        }
    }

    /// Closes the operation with this number. `body` gets the call that waits for it, if one still does.
    mutating func takeEnd(_ number: UInt64, now: ClockTime, _ body: (inout Holder, OpenCall?) -> Void) {
        guard let asked = accounts.takeAsked(number) else { return }
        accounts.heardAt = now
        let step: OpenCall.Step? = asked.requests.dropFirst(asked.timedOut).first?.step
        body(&self, step?.call)
        guard let step else { return }
        accounts.waitingCount -= 1
        calls.answered(step)
    }

    /// Drops the cached refusals of a reservation's keys, since its rest has come back.
    package mutating func expectRest(of ended: EndedReservation, store: some AllowanceStore, now: ClockTime) {
        for (i, part) in ended.reserved.parts.enumerated() where ended.actual[i] < part.cost {
            forgetRefusals(of: part.account, store: store, now: now)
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
            (permits: call.permits, billsProgress: call.waiting.request.billsProgress),
            keys: call.permits.map(\.request.bucket.id), rule: call.permits[0].request.bucket.ruleHash,
            address: caller, deadline: (Amount(now.ns) + life).value)
        return calls.reservations.add(entry, as: id)
    }

    mutating func expireReservations(now: ClockTime) {
        for local in calls.reservations.takeExpired(at: now.ns) {
            // Only the log takes reports of progress.
            settle(local.value.permits, actual: .all(local.value.billsProgress ? 0 : .max), now: now)
        }
    }

    /// Ends a reservation if it was kept here. Returns nil if it was not.
    private mutating func endHere(_ id: UInt64, actual: ActualCosts, now: ClockTime) -> JointAnswer? {
        guard let permits = calls.reservations[id]?.permits else { return nil }
        guard actual.fits(permits: permits.count) else { return JointAnswer(end: .wrongLength(permits: permits.count)) }
        _ = calls.reservations.take(id)
        settle(permits, actual: actual, now: now)
        let costs: [Int64] = permits.map(\.request.cost)
        return JointAnswer(
            actual, results: EndedReservation.Result.all(holding: costs, largest: costs.max() ?? 0, actual: actual))
    }

    /// Returns the rest of a reservation that was kept here. Only its quotas get that back, and not its rates.
    private mutating func settle(_ permits: [PermitProgress], actual: ActualCosts, now: ClockTime) {
        for (i, permit) in permits.enumerated() {
            var request: PendingRequest = permit.request
            request.cost = min(actual[i], request.cost)
            putBack(permit, used: request.cost)
            guard request.bucket.isWatched, request.cost > 0 else { continue }
            watched.append(WatchedRequest(request, permit.decision(now: now), arrived: now))
        }
    }
}

extension JointAnswer {
    /// The answer to the end of a reservation. It has one result for each number in `actual`.
    fileprivate init(_ actual: ActualCosts, results: [EndedReservation.Result]) {
        let rests: [Int64] = results.indices.map { results[$0].tokens - actual[$0] }
        let above: Int? = rests.firstIndex { $0 < 0 }
        self.init(end: above.map { .exceeded(reserved: results[$0].tokens) } ?? .returned(rests.max() ?? 0))
        isAfterFinalBill = results.contains(where: \.isAfterFinalBill)
        if actual.list != nil { returned = rests }
    }
}
