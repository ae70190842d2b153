import MillraceJudge
import MillraceLimiterCore

/// Ends a reservation that has expired: it charges what the expiry has not billed, or takes back what it has billed
/// too much. The answer is that of a commit in time.
struct LateCommitStep {
    let expired: ExpiredReservations.Entry
    let actual: ActualCosts
    /// It replaces the reservation's, if the commit has labels.
    let note: CallNote?
    let drift: DriftBound

    func apply(_ books: inout Books, _ calls: inout CallMemory) -> AccountOutcome {
        let (reserved, billed): (Reserved, ActualCosts) = (expired.reserved, expired.reserved.billedAtExpiry)
        let parts: [Reserved.Part] = reserved.parts
        guard actual.fits(permits: parts.count) else { return .notEnded(.wrongLength(permits: parts.count)) }
        let wanted = parts.map { ($0.account, $0.limits?.rule, $0.limits?.counters(of: $0.account) ?? []) }
        var (accounts, keys) = books.load(wanted)
        var results: [EndedReservation.Result] = EndedReservation.Result.all(of: reserved, actual: actual)
        // For each key, the tokens that its open windows have got; nil unless it was charged.
        var charged: [Amount?] = accounts.map { _ in nil }
        for (i, part) in parts.enumerated() where !part.isErased {
            let more: Int64 = min(actual[i], part.cost) - min(billed[i], part.cost)
            if more > 0 {
                let charge = LateCharge(more, of: part, named: expired.names[i], at: books.now, drift: drift)
                guard let spent = charge.apply(to: &accounts[keys[i]]) else {
                    return .answer(AccountAnswer(.postponed))
                }
                charged[keys[i]] = (charged[keys[i]] ?? .zero) + spent
            } else if more < 0, case .rule? = part.limits, !part.counters.isEmpty {
                var receipt = Receipt(
                    time: part.time, tokens: -more, credits: max(0, part.credits - (part.cost - billed[i])))
                receipt.plan = part.plan.number
                books.noteHolds(of: &accounts[keys[i]])
                if Returns(at: books.now).undo(receipt, of: &accounts[keys[i]]) == .final {
                    results[min(i, results.count - 1)].isAfterFinalBill = true
                }
            }
        }
        let isCancelled: Bool = parts.indices.allSatisfy { actual[$0] == 0 }
        books.expired.remove(reserved.id)
        books.holds.noteLateEnd(of: reserved.id)
        calls.noteEnd(
            of: reserved, isCancelled ? .cancelled : .committed, after: reserved.ending(expiringAt: books.now),
            at: books.now)
        for key in accounts.indices {
            books.notify(&accounts[key], spending: charged[key]?.value ?? 0)
            var cause = Journal.Cause(isCancelled ? .cancel : .commit, note: note ?? reserved.note)
            let (id, isCharged): (BucketID, Bool) = (accounts[key].id, charged[key] != nil)
            if isCharged { books.save(accounts[key], as: cause) }
            // New labels need a line in the row that the expiry has billed, also if that row does not change.
            if note != nil, let part = parts.first(where: { $0.account == id }), !part.counters.isEmpty,
                !part.isErased, !isCharged || part.progress > 0
            {
                (cause.counted, cause.plan) = (part.time, part.plan)
                books.save(isCharged ? books.load(id, rule: part.rule) : accounts[key], as: cause)
            } else if !isCharged {
                books.save(accounts[key], as: cause)
            }
        }
        return .ended(EndedReservation(reserved, actual: actual, results: results))
    }
}

extension Reserved {
    /// How the id of its call remembers its expiry.
    func ending(expiringAt now: Moment) -> RememberedCalls.Ending {
        guard billsProgress else { return .expired }
        if parts.contains(where: { $0.progress > 0 }) { return .expiredAfterProgress }
        return now.semantics.refusesLateCommits ? .cancelled : .expiredUnused
    }
}
