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
        var charged: [Amount] = accounts.map { _ in .zero }
        for (i, part) in parts.enumerated() where !part.isErased {
            let more: Int64 = min(actual[i], part.cost) - min(billed[i], part.cost)
            if more > 0 {
                guard charge(more, of: part, named: expired.names[i], to: &accounts[keys[i]], at: books.now) else {
                    return .answer(AccountAnswer(.postponed))
                }
                charged[keys[i]] += more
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
            books.notify(&accounts[key], spending: charged[key].value)
            var cause = Journal.Cause(isCancelled ? .cancel : .commit, note: note ?? reserved.note)
            let (id, isCharged): (BucketID, Bool) = (accounts[key].id, charged[key] != .zero)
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

    /// Returns false if the key's next window cannot open yet.
    private func charge(
        _ tokens: Int64, of part: Reserved.Part, named key: KeyBytes?, to account: inout Account, at now: Moment
    )
        -> Bool
    {
        guard let limits = part.limits else { return true }
        var permit = Permit(
            AccountRequest(account: part.account, limits: limits, purpose: .charge, cost: tokens, count: 1))
        (permit.request.key, permit.isBilled) = (key, true)
        // The range matters only while a rule moves. A rate that is not in the log is left alone.
        if account.setting.home?.awaited == 0, account.setting.awaitedOwnLimits == 0 {
            permit.request.terms = CallTerms(range: RangeID(0))
        }
        account.ignoreFullJournal()
        let examiner = Examiner(at: now, drift: drift)
        var ruling = Ruling()
        examiner.examine(permit, of: account, into: &ruling)
        guard ruling.answer.result != .postponed else { return false }
        examiner.enter(ruling, about: permit, in: &account)
        return true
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
