import MillraceJudge
import MillraceLimiterCore

/// Applies an ``Undo``. The last invocation that was told of a call takes it back, and each leaves a tombstone.
struct UndoStep {
    private let undo: Undo
    /// One for each key.
    private let invocations: [Invocation]

    init(_ undo: Undo, at now: Moment) {
        (self.undo, invocations) = (
            undo, undo.keys.map { CallMemory.invocation(of: undo.asAcquire, in: $0.account, at: now) }
        )
    }

    func apply(_ books: inout Books, _ calls: inout CallMemory) -> AccountOutcome {
        let clock: ClusterClock = books.now.clock
        for invocation in invocations {
            if case .undone(let outcome, let fingerprint) = invocation.standing(in: calls.ids, at: clock) {
                let isSame: Bool = [undo.asAcquire, undo.asReservation].contains { $0.fingerprint == fingerprint }
                return isSame ? .undone(outcome) : .answer(AccountAnswer(.conflict))
            }
            if let entry = calls.ids.entry(invocation.call, at: clock), ending(of: entry) == nil {
                return .answer(AccountAnswer(.conflict))
            }
        }
        // Only an undo that finds its call is worth a tombstone while the memory for ids is full.
        guard
            undo.asAcquire.use != .refuse || invocations.contains(where: { calls.ids.entry($0.call, at: clock) != nil })
        else { return .answer(AccountAnswer(books.now.semantics.lackOfIDs)) }
        let billed: [Int] = TakeBack.billedKeys(among: invocations.map(\.call), calls, at: clock)
        // The id of a former caller belongs to a later call now.
        let isCaller: Bool = invocations.contains { $0.standing(in: calls.ids, at: clock) == .caller }
        let all: [UndoOutcome] = invocations.indices.map { leave(key: $0, &books, &calls) }
        let outcome: UndoOutcome = TakeBack.outcome(of: all, billed: billed)
        // The id is free again, under all keys. That of a cancelled reservation stays, to say so.
        for id in invocations.map(\.call) where outcome == .undone && isCaller {
            if calls.ids.entry(id, at: clock).flatMap(ending) != .cancelled { calls.ids.set(id, to: nil) }
        }
        invocations[0].end(as: outcome, fingerprint: undo.asAcquire.fingerprint, in: &calls.ids, at: clock)
        return .undone(outcome)
    }

    private func ending(of entry: RememberedCalls.Entry) -> RememberedCalls.Ending? {
        entry.ending(of: undo.asAcquire) ?? entry.ending(of: undo.asReservation)
    }

    /// Takes the invocation off the callers that one key remembers.
    private func leave(key i: Int, _ books: inout Books, _ calls: inout CallMemory) -> UndoOutcome {
        let (id, clock): (BucketID, ClusterClock) = (invocations[i].call, books.now.clock)
        guard let entry = calls.ids.entry(id, at: clock) else { return .unknown }
        guard let (claim, age) = calls.ids.claim(id, at: clock), claim.attempt != 0 else { return .replayed }
        guard age * 1_000_000_000 <= Invocation.life else { return .tooLate }
        let standing: Invocation.Standing = invocations[i].standing(in: calls.ids, at: clock)
        guard standing == .caller else { return standing == .formerCaller ? .undone : .unknown }
        let back = TakeBack(
            id: id, receipt: claim.receipt, reservation: entry.ending(of: undo.asReservation).map { _ in entry.result },
            ending: ending(of: entry)!)
        if let outcome = back.settledOutcome { return outcome }
        guard claim.callers == 1 else {
            if claim.callers < .max { calls.ids.update(id, at: clock) { $1!.callers -= 1 } }
            return .replayed
        }
        return back.apply(to: undo.keys[i], note: undo.note, &books, &calls)
    }
}
