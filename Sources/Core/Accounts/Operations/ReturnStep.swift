import MillraceJudge
import MillraceLimiterCore

/// Applies the operations that bring tokens back: it loads the keys, asks ``Returns``, and saves them.
enum ReturnStep {
    static func endLoan(_ returned: AccountReturn, _ books: inout Books) {
        var account: Account = load(for: returned, books)
        Returns(at: books.now).endLoan(returned, of: &account)
        books.save(account, as: Journal.Cause(.return))
    }

    private static func load(for returned: AccountReturn, _ books: Books) -> Account {
        let counters: [BucketID] = returned.counterIDs + returned.limits.counters(of: returned.account)
        var account: Account = books.load(returned.account, rule: returned.limits.rule, counters: counters)
        books.protectHolds(of: &account)
        return account
    }

    // MARK: Turns

    /// Undoes a call whose last caller has left (docs/internals/proof.md, "Waiting"). Returns what an owner's rate must
    /// get back.
    static func giveUp(_ turn: GivenUpTurn, _ books: inout Books, _ calls: inout CallMemory) -> EndedReservation? {
        guard let tokens = turn.key == nil ? turn.tokens : calls.leave(turn, key: turn.key!, at: books.now) else {
            return nil
        }
        let isInLog: Bool = turn.key == nil && turn.isInLog
        var keeping: [BucketID] = []
        if let quotas = tokens.quotas, case var account = load(for: quotas, books) {
            keeping = Returns(at: books.now).putBack(quotas, to: &account, returnsWhatItPaid: isInLog)
            books.save(account, as: Journal.Cause(.return))
        }
        if let key = turn.key { calls.markGivenUp(turn, key: key, keptIn: keeping, at: books.now) }
        books.update(turn.account, rule: tokens.rate.parts.first?.rule) { account, now in
            if isInLog { account.updateBucket { $0.takeBack(tokens.rate.cost, of: tokens.rate.id) } }
            if turn.stoppedAt > 0 { Returns(at: now).endLockOut(of: &account, since: turn.stoppedAt) }
        }
        return EndedReservation(turn: tokens.rate)
    }

    // MARK: Reservations

    /// Ends a reservation. With an idempotency key, it does so once.
    ///
    /// The reservation's accounts are not known afterwards, so the key is also remembered under its id: once for each
    /// actual cost, since an entry has room for one result.
    static func end(
        reservation id: UInt64, actual: ActualCosts, labels: CallNote?, once call: CallID?, drift: DriftBound,
        _ books: inout Books, _ calls: inout CallMemory
    ) -> AccountOutcome {
        guard let call else {
            return end(reservation: id, actual: actual, labels: labels, drift: drift, &books, &calls)
        }
        let now: Moment = books.now
        let own: [BucketID] = (0..<max(1, actual.list?.count ?? 1)).map { BucketID(high: id, low: UInt64($0)) }
        let all: [Reserved.Part] = books.reservation(id)?.parts ?? []
        let parts: ArraySlice<Reserved.Part> = all.prefix(now.semantics.forgetsEndedReservations ? 1 : .max)
        for scope in [own[0]] + parts.map(\.account) {
            guard case .known(let result, let first) = calls.recall(call, in: scope, at: now) else { continue }
            guard result == .replayed else {
                var answer = AccountAnswer(result)
                answer.firstResult = first
                return .answer(answer)
            }
            let others: [UInt64] = own.dropFirst().map {
                if case .known(_, let result) = calls.recall(call, in: $0, at: now) { result } else { 0 }
            }
            return .notEnded(.replayed(([first] + others).map { .init(firstResult: $0) }))
        }
        let outcome: AccountOutcome = end(reservation: id, actual: actual, labels: labels, drift: drift, &books, &calls)
        guard case .ended(let ended?) = outcome, call.use != .check || now.semantics.lacksRows else { return outcome }
        let policy: AccountPolicy? = parts.first.flatMap { books.rules.policies[$0.rule] }
        for (scope, result) in zip(own, ended.results) {
            calls.remember(call, in: scope, under: policy, result: result.firstResult, at: now)
        }
        for part in parts {
            let result: UInt64 = ended.results[0].firstResult
            calls.remember(call, in: part.account, under: books.rules.policies[part.rule], result: result, at: now)
        }
        return outcome
    }

    /// The same without an idempotency key, also after the expiry. Labels count only if the reservation has a note.
    private static func end(
        reservation id: UInt64, actual: ActualCosts, labels: CallNote?, drift: DriftBound, _ books: inout Books,
        _ calls: inout CallMemory
    ) -> AccountOutcome {
        var note: CallNote?
        if let labels, let own = books.reservation(id)?.note {
            note = own.relabelled(by: labels)
            guard note != nil else { return .notEnded(.tooManyLabels) }
        }
        guard let expired = books.expired[id] else {
            return end(reservation: id, actual: actual, note: note, &books, &calls)
        }
        return LateCommitStep(expired: expired, actual: actual, note: note, drift: drift).apply(&books, &calls)
    }

    /// Ends an open reservation. `kind` and `note` replace those of its lines.
    static func end(
        reservation id: UInt64, actual: ActualCosts, as kind: JournalLine.Kind? = nil, note: CallNote? = nil,
        _ books: inout Books, _ calls: inout CallMemory
    ) -> AccountOutcome {
        if let obstacle = books.holds.obstacle(to: actual, of: id) { return .notEnded(obstacle) }
        var reserved: Reserved = books.holds.settle(id, remembers: !books.now.semantics.forgetsEndedReservations)
        if let note { reserved.note = note }
        let isCancelled: Bool = reserved.parts.indices.allSatisfy { actual[$0] == 0 }
        calls.noteEnd(of: reserved, isCancelled ? .cancelled : .committed, at: books.now)
        let results = putBack(reserved, actual: actual, as: kind ?? (isCancelled ? .cancel : .commit), &books)
        return .ended(EndedReservation(reserved, actual: actual, results: results))
    }

    /// Bills a reservation whose time has run out: its progress, or else all its tokens.
    static func expire(_ reserved: Reserved, at steady: Int64, _ books: inout Books, _ calls: inout CallMemory) {
        calls.noteEnd(of: reserved, reserved.ending(expiringAt: books.now), at: books.now)
        if !books.now.semantics.refusesLateCommits {
            let names: [KeyBytes?] = reserved.parts.map {
                $0.isErased ? nil : books.store.keys.name(of: $0.account, at: books.clock)?.key
            }
            books.expired.add(ExpiredReservations.Entry(reserved: reserved, names: names), at: steady)
        }
        if !books.now.semantics.lacksUndo {
            _ = putBack(reserved, actual: reserved.billedAtExpiry, as: .expire, &books)
        }
    }

    private static func putBack(
        _ reserved: Reserved, actual: ActualCosts, as kind: JournalLine.Kind, _ books: inout Books
    )
        -> [EndedReservation.Result]
    {
        let wanted = reserved.parts.map { ($0.account, $0.limits?.rule, $0.counters.compactMap(\.self)) }
        var (accounts, keys) = books.load(wanted)
        for i in accounts.indices where accounts[i].terms != nil || accounts[i].splits != nil {
            accounts[i].holds = books.holds.held(in: accounts[i])
        }
        let results: [EndedReservation.Result] = Returns(at: books.now).end(
            reserved, actual: actual, keys: Array(keys), on: &accounts,
            pastPeriods: { books.rules.pastPeriods[$0] ?? [] })
        for account in accounts {
            var cause = Journal.Cause(kind, note: reserved.note)
            let part: Reserved.Part? = reserved.parts.first { $0.account == account.id && !$0.counters.isEmpty }
            (cause.counted, cause.plan) = (part?.time, part?.plan)
            books.save(account, as: cause)
        }
        return results
    }
}
