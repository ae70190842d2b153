import MillraceBasics
import MillraceJudge
import MillraceLimiterCore

/// Applies a call: it loads the keys, asks the ``Judge``, and saves them.
struct CallStep {
    let drift: DriftBound

    /// What a call has come to.
    struct Result {
        let decision: Judge.Decision
        /// The number of different keys in it.
        let keys: Int
        /// One for each request.
        var answers: [AccountAnswer]
        /// The answer to the call's `reserve` operation, if it has one.
        var word = AccountAnswer(.withheld)
    }

    /// Decides the requests of a call, or a request by itself. They may be those of a reservation.
    func apply(
        _ requests: [AccountRequest], reserving reserved: Reserved?, _ books: inout Books, _ calls: inout CallMemory
    )
        -> Result
    {
        var (accounts, keys) = books.load(
            requests.map { ($0.account, $0.limits.rule, $0.limits.counters(of: $0.account)) })
        for i in keys.indices where requests[i].purpose == .giveBack { books.protectHolds(of: &accounts[keys[i]]) }
        let permits: [Permit] = requests.indices.map { i in
            var permit: Permit = calls.permit(for: requests[i], of: accounts[keys[i]], at: books.now)
            (permit.key, permit.place) = (keys[i], reserved?.place(ofPart: i))
            return permit
        }
        let decision: Judge.Decision = Judge(at: books.now, drift: drift).decide(permits, on: &accounts)
        var result = Result(decision: decision, keys: accounts.count, answers: decision.answers)
        if decision.verdict == .admitted {
            if let reserved,
                !books.keep(
                    held(reserved, by: decision.rulings),
                    paying: zip(requests, decision.rulings).map { ($0.account, $1.paid) }, on: accounts)
            {
                books.drop(accounts)
                (result.answers, result.word) = (
                    requests.map { _ in AccountAnswer(.withheld) }, AccountAnswer(.overloaded)
                )
                return result
            }
            (result.word.refusal, result.word.admitted) = (.quota, 1)
        }
        books.drop(decision.dropped)
        // Nothing may follow from a look or a refusal, since a node may answer those by itself.
        for i in keys.indices where result.answers[i].counted > 0 || result.answers[i].lent > 0 {
            books.notify(&accounts[keys[i]])
        }
        accounts.span.forEachInPlace { books.save($1) }
        for i in keys.indices where requests[i].id != nil {
            remember(
                requests[i], under: accounts[keys[i]].policy, decision.verdict, &result.answers[i], &calls,
                at: books.now)
        }
        return result
    }

    /// A permit that a shadow rule has refused holds nothing.
    private func held(_ asked: Reserved, by rulings: [Ruling]) -> Reserved {
        var reserved: Reserved = asked
        for (i, ruling) in zip(reserved.parts.indices, rulings) where ruling.answer.admitted == 0 {
            (reserved.parts[i].cost, reserved.parts[i].limits, reserved.parts[i].watchedKey) = (0, nil, [])
        }
        return reserved
    }

    /// Remembers the idempotency key of a request that has passed. Only a request by itself can wait for a turn.
    private func remember(
        _ request: AccountRequest, under policy: AccountPolicy?, _ verdict: Judge.Verdict,
        _ answer: inout AccountAnswer,
        _ calls: inout CallMemory, at now: Moment
    ) {
        guard request.call == 0 else {
            if verdict == .admitted { calls.remember(request, under: policy, at: now) }
            return
        }
        if request.sharesTurn(by: answer) { calls.joinTurn(of: request, due: answer.firstResult, at: now) }
        // Under a shadow rule, a refused call passes all the same.
        guard answer.admitted > 0 || request.terms?.need == .optional && verdict.isDecision && verdict != .noRoom else {
            return
        }
        let waits: Bool = request.terms?.need == .required && request.purpose == .take
        answer.firstResult = calls.remember(request, under: policy, dueIn: waits ? answer.rate?.dueIn ?? 0 : 0, at: now)
    }
}

extension Books {
    /// Keeps a reservation whose tokens were counted, and for which these keys have paid credits. Returns false if too
    /// many are open. The keys among `accounts` are not saved yet.
    mutating func keep(_ new: Reserved, paying: [(account: BucketID, credits: Int64)], on accounts: [Account]) -> Bool {
        var (reserved, paid) = (new, paying)
        for (i, part) in new.parts.enumerated() {
            if part.time == 0, let at = paid.firstIndex(where: { $0.account == part.account }) {
                reserved.parts[i].credits = paid.remove(at: at).credits
            }
            let loaded: Int? = accounts.indices.first { accounts[$0].id == part.account }
            let account: Account = loaded.map { accounts[$0] } ?? load(part.account, rule: part.limits?.rule)
            Returns(at: now).hold(&reserved.parts[i], in: account)
        }
        return holds.add(reserved, until: min(now.clock.steady + reserved.life, Period.latestTime))
    }

    /// Stores the traces that a refused call leaves under ``Semantics/leavesTracesOfRefusals``. Today's entries leave
    /// none, so this does nothing for them.
    fileprivate mutating func drop(_ accounts: [Account]) {
        guard now.semantics.leavesTracesOfRefusals else { return }
        for tried in accounts {
            store.shareBills(of: tried, at: now.clock)
            update(tried.id, rule: nil) { account, _ in account.bucket = account.bucket }
        }
    }
}
