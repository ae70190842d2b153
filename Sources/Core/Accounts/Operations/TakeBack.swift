import MillraceJudge
import MillraceLimiterCore

/// Takes a remembered call off the bill of one of its keys, for its last undo or its last withdrawal.
struct TakeBack {
    /// The identity under which the key remembers the call.
    let id: BucketID
    let receipt: Receipt
    /// The call's reservation; nil for an acquire.
    let reservation: UInt64?
    let ending: RememberedCalls.Ending

    /// The outcome if the end of the call's reservation has decided it already.
    var settledOutcome: UndoOutcome? {
        switch ending {
        case .committed, .expiredAfterProgress: .committed
        case .cancelled: .undone
        case .none, .expired, .expiredUnused: nil
        }
    }

    func apply(to key: Undo.Key, note: CallNote?, _ books: inout Books, _ calls: inout CallMemory) -> UndoOutcome {
        if let settledOutcome { return settledOutcome }
        if let reservation {
            // The other keys then find it cancelled.
            guard ending != .none else {
                // A reservation from before its rule had a journal has no note of its own.
                let lacksNote: Bool = books.reservation(reservation)?.note == nil && !books.now.semantics.lacksAudit
                _ = ReturnStep.end(
                    reservation: reservation, actual: .all(0), as: .undo, note: lacksNote ? note : nil, &books, &calls)
                return .undone
            }
            // No late commit may bill the call again.
            books.expired.remove(reservation)
            if ending == .expiredUnused { return .undone }
        }
        var account: Account = books.load(key.account, rule: key.rule)
        books.noteHolds(of: &account)
        let outcomes: [UndoOutcome] = calls.parts(of: receipt, ofCall: id, at: books.now.clock).map {
            Returns(at: books.now).undo($0, of: &account)
        }
        books.save(account, as: Journal.Cause(.undo, note: note))
        return outcomes.contains(.undone) ? .undone : outcomes.first ?? .undone
    }

    /// The places of the keys whose quotas have counted a call. A key that has only a rate has nothing on a bill, and
    /// so cannot say that the call is off it.
    static func billedKeys(among ids: [BucketID], _ calls: borrowing CallMemory, at clock: ClusterClock) -> [Int] {
        var billed: [Int] = []
        for (i, id) in ids.enumerated() where calls.ids.claim(id, at: clock)?.claim.receipt.tokens ?? 0 > 0 {
            billed.append(i)
        }
        return billed
    }

    /// The outcome for a whole call, given those for its keys.
    static func outcome(of all: [UndoOutcome], billed: [Int]) -> UndoOutcome {
        let outcomes: [UndoOutcome] = billed.isEmpty ? all : billed.map { all[$0] }
        return outcomes.contains(.undone) ? .undone : outcomes.first(where: \.isKept) ?? .unknown
    }
}
