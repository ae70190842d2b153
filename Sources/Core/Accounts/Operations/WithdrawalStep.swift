import MillraceJudge
import MillraceLimiterCore

/// Applies a ``Withdrawal``. That of a call's last attempt takes the call back and frees its id. None leaves a
/// tombstone, so a repeat is decided anew.
struct WithdrawalStep {
    let withdrawal: Withdrawal

    func apply(_ books: inout Books, _ calls: inout CallMemory) {
        let (call, clock): (CallID, ClusterClock) = (withdrawal.id, books.now.clock)
        // One rule may remember ids for longer than another.
        let keys: [(key: Undo.Key, id: BucketID)] = withdrawal.keys
            .map { ($0, CallMemory.identity(of: call.key, in: $0.account, at: books.now)) }
            .filter { calls.ids.entry($0.id, at: clock)?.ending(of: call) != nil }
        var attempts: [Attempts] = keys.compactMap { Attempts(of: $0.id, in: calls.ids, at: clock) }
        // Expected: the attempt has not reached the log, or its call was undone, or has to stay.
        guard attempts.count == keys.count, attempts.allSatisfy({ $0.standing.contains(call.serial) }) else { return }
        guard attempts.allSatisfy({ $0.standing.count == 1 }) else {
            for i in attempts.indices { attempts[i].withdraw(call, in: &calls.ids, at: clock) }
            return
        }
        guard takeBack(from: keys, &books, &calls) else {
            for own in attempts { own.close(in: &calls.ids, at: clock) }
            return
        }
        for own in attempts { own.forget(in: &calls.ids, at: clock) }
        for (_, id) in keys { calls.forget(id, at: clock) }
    }

    /// Returns whether anything has come back. If not, the id stays, so that a repeat does not pay a second time.
    private func takeBack(from keys: [(key: Undo.Key, id: BucketID)], _ books: inout Books, _ calls: inout CallMemory)
        -> Bool
    {
        let (call, clock): (CallID, ClusterClock) = (withdrawal.id, books.now.clock)
        let billed: [Int] = TakeBack.billedKeys(among: keys.map(\.id), calls, at: clock)
        guard !billed.isEmpty || call.reservation != 0 else { return false }
        let outcomes: [UndoOutcome] = keys.map { key, id in
            let entry: RememberedCalls.Entry = calls.ids.entry(id, at: clock)!
            let back = TakeBack(
                id: id, receipt: calls.ids.claim(id, at: clock)!.claim.receipt,
                reservation: call.reservation == 0 ? nil : entry.result, ending: entry.ending(of: call)!)
            return back.apply(to: key, note: withdrawal.note, &books, &calls)
        }
        return TakeBack.outcome(of: outcomes, billed: billed) == .undone
    }
}
