package import MillraceLimiterCore

// A call with an idempotency key counts once: the operation that counts it also remembers its key.

extension AccountTable {
    package func identity(of key: IdempotencyKey, in scope: BucketID) -> BucketID {
        var state = SipState(hash.secret)
        state.absorb(scope.high)
        state.absorb(scope.low)
        state.absorb(key.high)
        state.absorb(key.low)
        let (high, low) = state.finish128()
        return BucketID(high: high, low: low)
    }

    /// Whether a call with this identity has passed, and was not given up.
    package func remembers(_ call: BucketID) -> Bool {
        ids.entry(call, at: clock).map { $0.result != RememberedCalls.Entry.givenUp } ?? false
    }

    /// The answer to a call that must not be decided, because of its key; nil if it is new. `scope` is its account.
    func recall(_ call: CallID, in scope: BucketID, at clock: ClusterClock) -> AccountAnswer? {
        recall(call, after: ids.entry(identity(of: call.key, in: scope), at: clock))
    }

    /// The same, if `first` is what is remembered under its key.
    func recall(_ call: CallID, after first: RememberedCalls.Entry?) -> AccountAnswer? {
        guard let first, first.result != RememberedCalls.Entry.givenUp else {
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
    mutating func remember(_ request: AccountRequest, dueIn: Int64 = 0) -> UInt64 {
        guard let call = request.id, call.use == .record else { return 0 }
        let wait: Int64 = max(request.wait, dueIn)
        let result: UInt64 = wait > 0 ? UInt64(clamping: clock.time + wait) : call.reservation
        remember(call, in: request.account, rule: request.limits.rule, result: result)
        return result
    }

    /// Ends a reservation once. Its accounts are not known afterwards, so the key is also remembered under its id: once
    /// for each actual cost, since an entry has room for one result.
    mutating func end(reservation id: UInt64, actual: ActualCosts, as call: CallID) -> AccountOutcome {
        let own: [BucketID] = (0..<max(1, actual.list?.count ?? 1)).map { BucketID(high: id, low: UInt64($0)) }
        let all: [Reserved.Part] = holds[id]?.parts ?? []
        let parts: [Reserved.Part] = knowsRates ? all : Array(all.prefix(1))
        for scope in [own[0]] + parts.map(\.account) {
            guard let known = recall(call, in: scope, at: clock) else { continue }
            guard known.refusal == .replayed else { return .answer(known) }
            let others: [UInt64] = own.dropFirst().map { recall(call, in: $0, at: clock)?.firstResult ?? 0 }
            return .notEnded(.replayed(([known.firstResult] + others).map { .init(firstResult: $0) }))
        }
        let outcome: AccountOutcome = end(reservation: id, actual: actual)
        guard case .ended(let ended?) = outcome else { return outcome }
        for (scope, result) in zip(own, ended.results) {
            remember(call, in: scope, rule: parts.first?.rule, result: result.firstResult)
        }
        for part in parts { remember(call, in: part.account, rule: part.rule, result: ended.results[0].firstResult) }
        return outcome
    }

    /// See ``RememberedCalls/shortenedLife(at:)``.
    package var shortenedLifeOfIDs: Int64? { ids.shortenedLife(at: clock) }
}
