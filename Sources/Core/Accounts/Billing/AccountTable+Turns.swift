import MillraceLimiterCore

// A turn whose caller has left goes back (docs/internals/proof.md, "Waiting"). In entries of log format 12, the repeats
// of a call share its turn, and that goes back once all their callers have left.

extension AccountTable {
    /// Notes that a repeat gets its first call's turn.
    mutating func joinTurn(of request: AccountRequest, due: UInt64) {
        let name = SharedTurns.Name(call: identity(of: request.id!.key, in: request.account), due: due)
        turns.join(name, at: clock, ids: ids)
    }

    /// Undoes a call if its last caller has left. Returns what its rate must get back.
    mutating func giveUp(_ turn: GivenUpTurn) -> EndedReservation? {
        guard let key = turn.key else {
            if let tokens = turn.tokens, turn.isInLog {
                updateBucket(of: turn.account) { $0.takeBack(tokens.rate.cost, of: tokens.rate.id) }
                if let quotas = tokens.quotas { putBack(quotas, returnsWhatItPaid: true) }
                return undo(tokens, of: turn)
            }
            if let quotas = turn.tokens?.quotas { putBack(quotas) }
            return turn.tokens.map { undo($0, of: turn) }
        }
        let name = SharedTurns.Name(call: identity(of: key, in: turn.account), due: turn.due)
        let first: RememberedCalls.Entry? = ids.entry(name.call, at: clock).flatMap { $0.result == turn.due ? $0 : nil }
        // Otherwise nobody knows whether a repeat was served.
        guard first != nil || Int64(clamping: turn.due) > clock.time,
            let tokens = turns.leave(name, with: turn.tokens, at: clock, ids: ids)
        else { return nil }
        let keeping: [BucketID] = tokens.quotas.map { putBack($0) } ?? []
        if var entry = first {
            entry.result = RememberedCalls.Entry.givenUp
            for scope in [turn.account] + keeping { ids.set(identity(of: key, in: scope), to: entry) }
        }
        return undo(tokens, of: turn)
    }

    /// A node that stopped without a majority has kept the tokens until now. So they may have caused a lock-out.
    private mutating func undo(_ tokens: GivenUpTurn.Tokens, of turn: GivenUpTurn) -> EndedReservation {
        if turn.stoppedAt > 0, let block = blocks[turn.account], block.isLockOut,
            let rule = tokens.rate.parts.first?.rule, let time = policies[rule]?.blockFor,
            block.until - time > turn.stoppedAt
        {
            store(nil as Block?, as: turn.account)
        }
        return EndedReservation(turn: tokens.rate)
    }

    /// Keeps the repeat of a call that was given up off a second bill: it counts in no period whose window had to keep
    /// the call.
    func spare(_ windows: inout [Window], thatHave call: CallID, in answer: inout AccountAnswer) {
        for i in windows.indices {
            let kept: RememberedCalls.Entry? = ids.entry(identity(of: call.key, in: windows[i].terms.id), at: clock)
            guard kept?.fingerprint == call.fingerprint else { continue }
            windows[i].isSpared = true
            answer.counters.removeAll { $0 == windows[i].terms.period?.counter }
        }
    }
}
