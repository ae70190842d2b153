import MillraceJudge
import MillraceLimiterCore

/// Applies a call that has taken its rates at their owners: its quotas and its reservation count together or not at
/// all. Stored logs and earlier embedded clients have such calls, so this must not change.
struct QuotaCallStep {
    /// A key before one of the call's requests has counted.
    private struct Before {
        let account: Account
        let ruling: Ruling
        let request: AccountRequest
    }

    let drift: DriftBound

    func apply(_ call: LoggedCall, _ books: inout Books, _ calls: inout CallMemory) -> LoggedCall.Outcome {
        var (answers, counted): ([AccountAnswer], [Before]) = ([], [])
        for request in call.permits {
            // A call may name a key twice.
            let (account, ruling) = examine(request, books, calls)
            answers.append(ruling.answer)
            guard ruling.answer.admitted > 0 else { continue }
            counted.append(Before(account: account, ruling: ruling, request: request))
            enter(ruling, about: request, in: account, &books)
        }
        let allPass: Bool = counted.count == call.permits.count
        let reservation: CallResult? = call.reservation.map { reserved in
            guard allPass else { return .withheld }
            let paid = counted.filter { $0.request.cost > 0 }.map { ($0.account.id, $0.ruling.paid) }
            return books.keep(reserved, paying: paid, on: []) ? .admitted : .undecided(.overloaded)
        }
        if allPass, reservation ?? .admitted == .admitted {
            for one in counted { calls.remember(one.request, under: one.account.policy, at: books.now) }
            return LoggedCall.Outcome(permits: answers, reservation: reservation)
        }
        for one in counted.reversed() {
            var account: Account = books.load(
                one.account.id, rule: one.request.limits.rule, counters: one.account.tallies.map(\.id))
            account.undo(one.ruling, to: one.account)
            books.addLines(of: account, Journal.Cause(.return))
            // It may bring back a window that the request has dropped, which `Books.save` would take for new credits.
            books.store.save(account, at: books.clock)
        }
        let refusals: [AccountAnswer] =
            answers.contains(where: \.result.isRepeat)
            ? answers.map { $0.result.isRepeat ? $0 : AccountAnswer(.withheld) }
            : refuse(call.permits, tried: answers, &books, calls)
        return LoggedCall.Outcome(permits: refusals, reservation: reservation)
    }

    private func refuse(_ permits: [AccountRequest], tried: [AccountAnswer], _ books: inout Books, _ calls: CallMemory)
        -> [AccountAnswer]
    {
        let hopeless: [BucketID] = permits.compactMap { neverAdmitting($0, books, calls) }
        return zip(permits.indices, tried).map { place, tried in
            guard tried.admitted == 0, tried.result != .postponed else { return AccountAnswer(.withheld) }
            let request: AccountRequest = permits[place]
            // Only a permit that is over its limit by itself blocks its key, or counts although it is refused.
            var answer: AccountAnswer = tried
            (answer.blockedUntil, answer.counted, answer.life) = (0, 0, 0)
            guard examine(request, books, calls).ruling.answer.admitted == 0 else { return answer }
            // A call that can never pass changes nothing for its other keys.
            guard hopeless.isEmpty || hopeless.contains(request.account) else { return answer }
            var whole: AccountRequest = request
            whole.cost = totalCost(of: request, at: place, among: permits, books)
            let (account, refusal) = examine(whole, books, calls)
            enter(refusal, about: whole, in: account, &books)
            answer = refusal.answer
            answer.counted = min(answer.counted, request.cost)
            return answer
        }
    }

    private func examine(_ request: AccountRequest, _ books: Books, _ calls: CallMemory) -> (
        account: Account, ruling: Ruling
    ) {
        var ruling = Ruling()
        let account: Account = books.load(request.account, under: request.limits)
        let permit: Permit = calls.permit(for: request, of: account, at: books.now)
        Examiner(at: books.now, drift: drift).examine(permit, of: account, into: &ruling)
        return (account, ruling)
    }

    private func enter(_ ruling: Ruling, about request: AccountRequest, in old: Account, _ books: inout Books) {
        var account: Account = old
        Examiner(at: books.now, drift: drift).enter(ruling, about: Permit(request), in: &account)
        books.save(account, as: Journal.Cause(request.purpose.kindOfLine, note: request.note))
    }

    /// The permits of one key add up. Later ones with other quotas need not fit into this one's.
    private func totalCost(
        of request: AccountRequest, at place: Int, among all: [AccountRequest], _ books: Books
    )
        -> Int64
    {
        func quotas(of request: AccountRequest) -> [Int64?] {
            books.load(request.account, under: request.limits).counters(under: request.limits, at: books.clock)
                .sorted { $0.id < $1.id }.map(\.tokens)
        }
        return all.indices.reduce(0) { sum, i in
            guard case let other = all[i], other.account == request.account,
                i <= place || quotas(of: other) == quotas(of: request)
            else { return sum }
            return min(sum + other.cost, Quota.maximumTokens)
        }
    }

    /// The account of a request that costs more than its quotas can ever admit; nil for any other request.
    private func neverAdmitting(_ request: AccountRequest, _ books: Books, _ calls: CallMemory) -> BucketID? {
        guard case let ruling = examine(request, books, calls).ruling,
            ruling.answer.admitted == 0, ruling.answer.isByRateOrQuota
        else { return nil }
        return ruling.windows.allSatisfy { $0.mayEverHave(request.cost, afterPaying: ruling.paid) }
            ? nil : request.account
    }
}

extension Account {
    /// Takes the counters and the credits of a ruling back. A name that it has brought is for earlier usage, and stays.
    fileprivate mutating func undo(_ ruling: Ruling, to old: Account) {
        for window in ruling.windows { self[counter: window.terms.id] = old[counter: window.terms.id].allChanged }
        kept = old.kept
        if !ruling.bringsName { name = old.name }
        addCredits(ruling.paid)
    }
}
