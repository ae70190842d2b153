import LimiterCore

// A call with an idempotency key counts once: the operation that counts it also remembers its key.

extension AccountTable {
    private func identity(of key: IdempotencyKey, in scope: BucketID) -> BucketID {
        var state = SipState(hash.secret)
        state.absorb(scope.high)
        state.absorb(scope.low)
        state.absorb(key.high)
        state.absorb(key.low)
        let (high, low) = state.finish128()
        return BucketID(high: high, low: low)
    }

    /// The answer to a call that must not be decided, because of its key; nil if it is new. `scope` is its account.
    func recall(_ call: CallID, in scope: BucketID, at clock: ClusterClock) -> AccountAnswer? {
        guard let first = ids.entry(identity(of: call.key, in: scope), at: clock) else {
            return call.use == .refuse ? AccountAnswer(.overloaded) : nil
        }
        var answer = AccountAnswer(first.fingerprint == call.fingerprint ? .replayed : .conflict)
        answer.firstResult = first.result
        return answer
    }

    mutating func remember(_ call: CallID, in scope: BucketID, rule: UInt64?, result: UInt64, isGrant: Bool = false) {
        let life: Int64 = rule.flatMap { policies[$0]?.rememberIdsFor } ?? IdempotencyKey.defaultLife
        ids.add(
            identity(of: call.key, in: scope), call, result: result,
            life: max(life, isGrant ? IdempotencyKey.lifeOfGrants : 0),
            isGrant: isGrant, at: clock)
    }

    /// Remembers the key of a request that has passed. Returns its ``AccountAnswer/firstResult``.
    @discardableResult
    mutating func remember(_ request: AccountRequest) -> UInt64 {
        guard let call = request.id, call.use == .record else { return 0 }
        let result: UInt64 = call.wait > 0 ? UInt64(clamping: (Amount(clock.time) + call.wait).value) : call.reservation
        remember(call, in: request.account, rule: request.limits.rule, result: result)
        return result
    }

    /// Ends a reservation once. Its accounts are not known afterwards, so the key is also remembered under its id.
    mutating func end(reservation id: UInt64, actual: Int64, as call: CallID) -> AccountOutcome {
        let (own, part) = (BucketID(high: id, low: 0), reservations[id]?.parts.first)
        let scopes: [BucketID] = part.map { [own, $0.account] } ?? [own]
        for scope in scopes { if let known = recall(call, in: scope, at: clock) { return .answer(known) } }
        guard let ended = end(reservation: id, actual: actual) else { return .ended(nil) }
        for scope in scopes { remember(call, in: scope, rule: part?.rule, result: UInt64(ended.reserved.cost)) }
        return .ended(ended)
    }

    // MARK: Turns

    /// Whether a turn has yet to come by the last batch. A replica's estimate of the time must not decide that: the
    /// log may have given the turn up meanwhile.
    func isAhead(_ due: UInt64) -> Bool { Int64(clamping: due) > clock.time }

    /// A key that has expired may serve a second call while the first one waits.
    private func identity(ofTurn due: UInt64, of call: BucketID) -> BucketID {
        BucketID(high: call.high, low: call.low ^ due)
    }

    /// Notes that a repeat waits for its first call's turn.
    mutating func joinTurn(of request: AccountRequest, due: UInt64) {
        let id: BucketID = identity(ofTurn: due, of: identity(of: request.id!.key, in: request.account))
        turns.join(id, wait: min(Int64(clamping: due) - clock.time, Rule.maximumDelay), at: clock)
    }

    /// Undoes a call if its last caller has left before its turn. Returns what its rate must get back.
    mutating func giveUp(_ turn: GivenUpTurn) -> EndedReservation? {
        let call: BucketID = identity(of: turn.key, in: turn.account)
        guard isAhead(turn.due),
            let tokens = turns.leave(identity(ofTurn: turn.due, of: call), with: turn.tokens, at: clock),
            // Its repeat would be on a second bill.
            tokens.quotas.map({ takesBack($0) }) != false
        else { return nil }
        if ids.entry(call, at: clock)?.result == turn.due { ids.set(call, to: nil) }
        if let counted = tokens.quotas { putBack(counted) }
        return EndedReservation(reserved: tokens.rate, actual: 0)
    }

    // MARK: The budget

    /// So many ids take one place.
    static let idsPerPlace: Int = 2

    package var idCount: Int { ids.count }
    /// See ``RememberedCalls/shortenedLife(at:)``.
    package var shortenedLifeOfIDs: Int64? { ids.shortenedLife(at: clock) }

    /// Ids may have half of the budget, so that they do not keep new keys out.
    package func hasRoomForID(budget: Int) -> Bool {
        ids.count / AccountTable.idsPerPlace < budget / 2 && free(of: budget) > 0
    }

    /// The operation that lets the oldest ids go, if new ones would soon find no room.
    package func makingRoomForIDs(budget: Int) -> AccountOperation? {
        guard ids.count / AccountTable.idsPerPlace >= budget / 16 * 7 || free(of: budget) <= budget / 64 else {
            return nil
        }
        return ids.higherFloor(at: clock).map { .forgetIDs(before: $0) }
    }
}
