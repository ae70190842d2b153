import MillraceBasics
import MillraceJudge
import MillraceLimiterCore

/// Makes a call with an idempotency key count once: the operation that counts it also remembers its key.
///
/// A key is remembered within a *scope*, which is usually the account of its call. An automatic id has the same high
/// word in all scopes, so its release finds them without knowing the call.
struct CallMemory: Sendable {
    var ids = RememberedCalls()
    private(set) var turns = SharedTurns()

    static func identity(of key: IdempotencyKey, in scope: BucketID, at now: Moment) -> BucketID {
        guard !now.isAutomatic(key) else { return BucketID(high: high(of: key, at: now), low: scope.high ^ scope.low) }
        var state = SipState(now.hash.secret)
        state.absorb(scope.high)
        state.absorb(scope.low)
        state.absorb(key.high)
        state.absorb(key.low)
        let (high, low) = state.finish128()
        return BucketID(high: high, low: low)
    }

    private static func high(of automatic: IdempotencyKey, at now: Moment) -> UInt64 {
        var state = SipState(now.hash.secret)
        state.absorb(automatic.high)
        return state.finish64()
    }

    /// Whether a call and its invocation have left no trace. `id` is its identity.
    func isNew(_ call: CallID, as id: BucketID, at now: Moment, clock: ClusterClock) -> Bool {
        guard !now.isAutomatic(call.key) else { return !ids.hasAny(withHigh: id.high, at: clock) }
        return ids.entry(id, at: clock) == nil
            && !Invocation(call: id, attempt: call.attempt).isMarked(in: ids, at: clock)
    }

    /// Nil for a request without an idempotency key.
    static func identity(of request: borrowing AccountRequest, at now: Moment) -> BucketID? {
        guard let call = request.id else { return nil }
        return identity(of: call.key, in: request.account, at: now)
    }

    static func invocation(of call: CallID, in scope: BucketID, at now: Moment) -> Invocation {
        Invocation(call: identity(of: call.key, in: scope, at: now), attempt: call.attempt)
    }

    func entry(of key: IdempotencyKey, in scope: BucketID, at now: Moment) -> RememberedCalls.Entry? {
        ids.entry(CallMemory.identity(of: key, in: scope, at: now), at: now.clock)
    }

    /// What is remembered of a call. The windows of `counters` may have kept one that was given up.
    func recall(_ call: CallID?, in scope: BucketID, counters: @autoclosure () -> [BucketID] = [], at now: Moment)
        -> Permit.Recall
    {
        guard let call else { return .new }
        let invocation: Invocation = CallMemory.invocation(of: call, in: scope, at: now)
        let standing: Invocation.Standing = invocation.standing(in: ids, at: now.clock)
        if case .undone = standing { return .known(.conflict, firstResult: 0) }
        var first: RememberedCalls.Entry? = ids.entry(invocation.call, at: now.clock)
        // An automatic id names one call. A caller that sent one for all its keys would fill one page of the table.
        if first == nil, now.isAutomatic(call.key), ids.hasAny(withHigh: invocation.call.high, at: now.clock) {
            return .known(.conflict, firstResult: 0)
        }
        // A job that is tried again after a cancel reserves anew. A late copy of an earlier attempt must not.
        if first != nil, standing == .formerCaller { return .known(.conflict, firstResult: 0) }
        if first?.ending(of: call) == .cancelled, call.attempt != 0, standing == .stranger { first = nil }
        if let first, first.result != RememberedCalls.Entry.givenUp {
            return .known(first.ending(of: call) != nil ? .replayed : .conflict, firstResult: first.result)
        }
        guard call.use != .refuse else { return .known(now.semantics.lackOfIDs, firstResult: 0) }
        guard first != nil else { return .new }
        return .givenUp(
            keptIn: counters().filter { entry(of: call.key, in: $0, at: now)?.fingerprint == call.fingerprint })
    }

    /// A request as the judge takes it.
    func permit(for request: AccountRequest, of account: borrowing Account, at now: Moment) -> Permit {
        guard request.id != nil else { return Permit(request) }
        let counters: [Tally] = account.tallies
        return Permit(request, recall: recall(request.id, in: request.account, counters: counters.map(\.id), at: now))
    }

    mutating func remember(
        _ call: CallID, in scope: BucketID, under policy: AccountPolicy?, result: UInt64, receipt: Receipt? = nil,
        isGrant: Bool = false, at now: Moment
    ) {
        remember(
            call, as: CallMemory.identity(of: call.key, in: scope, at: now), under: policy, result: result,
            receipt: receipt, isGrant: isGrant, at: now)
    }

    /// `id` is its identity. With a `receipt`, a call that names its invocation or its attempt can be taken back.
    mutating func remember(
        _ call: CallID, as id: BucketID, under policy: AccountPolicy?, result: UInt64, receipt: Receipt?,
        isGrant: Bool = false, at now: Moment
    ) {
        let life: Int64 = max(
            CallMemory.life(of: call, isCounted: receipt != nil, under: policy, at: now),
            isGrant ? IdempotencyKey.lifeOfGrants : 0)
        if call.reservation != 0, let earlier = ids.claim(id, at: now.clock)?.claim.attempt, earlier != 0,
            earlier != call.attempt, case let former = Invocation(call: id, attempt: earlier),
            !former.isMarked(in: ids, at: now.clock)
        {
            former.end(as: .undone, fingerprint: call.fingerprint, in: &ids, at: now.clock)
        }
        let claim: RememberedCalls.Claim? = receipt.flatMap { RememberedCalls.Claim($0, of: call, at: now) }
        ids.add(
            id, fingerprint: call.fingerprint, result: result, claim: claim, life: life, isGrant: isGrant, at: now.clock
        )
    }

    /// An automatic id that has counted tokens and cannot be undone, such as a proxy's, only meets quick repeats.
    private static func life(of call: CallID, isCounted: Bool, under policy: AccountPolicy?, at now: Moment) -> Int64 {
        let hour: Int64 = IdempotencyKey.lifeOfAutomatic
        let usual: Int64 = policy?.rememberIdsFor ?? (now.semantics.keepsIDsAlike ? hour : IdempotencyKey.defaultLife)
        guard now.isAutomatic(call.key) else { return usual }
        guard isCounted else { return min(usual, hour) }
        guard call.attempt != 0 else { return IdempotencyKey.lives.lowerBound }
        // In the second hour, an undo learns that it is too late.
        return min(usual, now.semantics.forgetsLateUndos ? hour : hour + Invocation.life)
    }

    /// Forgets the calls with these automatic ids. What they have counted stays.
    mutating func release(_ keys: [IdempotencyKey], at now: Moment) {
        let highs: [UInt64] = keys.map { CallMemory.high(of: $0, at: now) }
        for i in highs.indices {
            if i + 8 < highs.count { ids.prefetch(BucketID(high: highs[i + 8], low: 0), .page) }
            ids.removeAll(withHigh: highs[i])
        }
    }

    /// Remembers the key of a request that has passed. Returns its ``AccountAnswer/firstResult``.
    @discardableResult
    mutating func remember(
        _ request: borrowing AccountRequest, under policy: AccountPolicy?, receipt: Receipt? = nil, dueIn: Int64 = 0,
        at now: Moment
    )
        -> UInt64
    {
        guard let call = request.id, call.use == .record else { return 0 }
        let wait: Int64 = max(request.wait, dueIn)
        let result: UInt64 = wait > 0 ? UInt64(clamping: now.time + wait) : call.reservation
        remember(call, in: request.account, under: policy, result: result, receipt: receipt, at: now)
        return result
    }

    /// Keeps a receipt for each permit of a call that has named one key under several plans, so that an undo finds
    /// each plan's row. They follow the call's own identity.
    mutating func remember(partsOf request: borrowing AccountRequest, countedBy rulings: [Ruling], at now: Moment) {
        guard let call = request.id, call.use == .record else { return }
        let id: BucketID = CallMemory.identity(of: call.key, in: request.account, at: now)
        for (i, ruling) in rulings.enumerated() {
            var receipt = Receipt(time: now.time)
            receipt.add(ruling, at: now)
            guard let claim = RememberedCalls.Claim(receipt, of: call, at: now) else { return }
            ids.add(
                CallMemory.identity(ofPart: i, of: id), fingerprint: call.fingerprint, result: 0, claim: claim,
                life: 2 * Invocation.life, at: now.clock)
        }
    }

    /// The receipts of a call's permits, or else its own.
    func parts(of receipt: Receipt, ofCall id: BucketID, at clock: ClusterClock) -> [Receipt] {
        var parts: [Receipt] = []
        while receipt.plan == 0,
            let part = ids.claim(CallMemory.identity(ofPart: parts.count, of: id), at: clock)?.claim.receipt,
            part.time == receipt.time
        {
            parts.append(part)
        }
        return parts.isEmpty ? [receipt] : parts.filter { $0.tokens > 0 }
    }

    /// Forgets a call and the receipts of its permits. An automatic id is free only once nothing of it is left.
    mutating func forget(_ id: BucketID, at clock: ClusterClock) {
        ids.set(id, to: nil)
        for part in (0...).lazy.map({ CallMemory.identity(ofPart: $0, of: id) }) {
            guard ids.entry(part, at: clock) != nil else { return }
            ids.set(part, to: nil)
        }
    }

    private static func identity(ofPart index: Int, of call: BucketID) -> BucketID {
        BucketID(high: call.high, low: call.low ^ UInt64(index + 1) << 48)
    }

    /// Notes that a request was told of its earlier call. Returns how that call's reservation has ended.
    mutating func noteReplay(of request: borrowing AccountRequest, at now: Moment) -> ReservationFate? {
        guard let call = request.id, !now.semantics.lacksUndo else { return nil }
        let invocation: Invocation = CallMemory.invocation(of: call, in: request.account, at: now)
        invocation.noteReplay(of: call, in: &ids, at: now.clock)
        var attempts = Attempts(of: invocation.call, in: ids, at: now.clock)
        attempts?.add(call, in: &ids, at: now.clock)
        return ids.entry(invocation.call, at: now.clock)?.ending(of: call)?.fate
    }

    /// Tells the id of a reservation's call how that has ended. A late commit comes `after` another ending.
    mutating func noteEnd(
        of reserved: Reserved, _ ending: RememberedCalls.Ending, after: RememberedCalls.Ending = .none, at now: Moment
    ) {
        guard let key = reserved.key else { return }
        for (i, part) in reserved.parts.enumerated()
        where !reserved.parts[..<i].contains(where: { $0.account == part.account }) {
            ids.update(CallMemory.identity(of: key, in: part.account, at: now), at: now.clock) { entry, _ in
                if entry.result == reserved.id { entry.fingerprint &+= ending.rawValue &- after.rawValue }
            }
        }
    }

    // MARK: Turns that repeats share

    /// Notes that a repeat gets its first call's turn at an owner.
    mutating func joinTurn(of request: AccountRequest, due: UInt64, at now: Moment) {
        let call: BucketID = CallMemory.identity(of: request.id!.key, in: request.account, at: now)
        turns.join(SharedTurns.Name(call: call, due: due), at: now.clock, ids: ids)
    }

    /// Notes that a caller has left such a turn. Returns the turn's tokens if that was the last one.
    mutating func leave(_ turn: GivenUpTurn, key: IdempotencyKey, at now: Moment) -> GivenUpTurn.Tokens? {
        // Otherwise nobody knows whether a repeat was served.
        guard entry(of: key, in: turn.account, at: now)?.result == turn.due || Int64(clamping: turn.due) > now.time
        else {
            return nil
        }
        let name = SharedTurns.Name(call: CallMemory.identity(of: key, in: turn.account, at: now), due: turn.due)
        return turns.leave(name, with: turn.tokens, at: now.clock, ids: ids)
    }

    /// Lets a repeat of a call that was given up be decided anew. The windows of `keeping` had to keep the call.
    mutating func markGivenUp(_ turn: GivenUpTurn, key: IdempotencyKey, keptIn keeping: [BucketID], at now: Moment) {
        guard var entry = entry(of: key, in: turn.account, at: now), entry.result == turn.due else { return }
        entry.result = RememberedCalls.Entry.givenUp
        for scope in [turn.account] + keeping { ids.set(CallMemory.identity(of: key, in: scope, at: now), to: entry) }
    }

    // MARK: Upkeep

    mutating func sweep(_ steps: Int, at clock: ClusterClock) {
        ids.sweep(steps, at: clock)
        turns.sweep(steps, at: clock, ids: ids)
    }

    func encode(into writer: inout ByteWriter, at clock: ClusterClock) {
        ids.encode(into: &writer, at: clock)
        turns.encode(into: &writer, at: clock, ids: ids)
    }

    mutating func read(from reader: inout ByteReader) throws(DecodingFailure) {
        try ids.read(from: &reader)
        try turns.read(from: &reader)
    }
}

extension RememberedCalls.Claim {
    /// Nil if the call can be neither undone nor withdrawn.
    fileprivate init?(_ receipt: Receipt, of call: CallID, at now: borrowing Moment) {
        let serial: UInt32 = now.semantics.lacksAudit ? 0 : call.serial
        guard call.attempt != 0 || serial != 0 else { return nil }
        self.init(receipt: receipt, attempt: call.attempt, serial: serial)
    }
}

extension Moment {
    fileprivate func isAutomatic(_ key: IdempotencyKey) -> Bool { key.isAutomatic && !semantics.keepsIDsAlike }
}

extension Semantics {
    /// The answer to a call whose idempotency key finds no memory.
    var lackOfIDs: CallResult { .undecided(callsFullIDsOverload ? .overloaded : .idsFull) }
}
