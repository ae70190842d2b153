import MillraceBasics
import MillraceJudge
import MillraceLimiterCore

/// Applies a call: it loads the keys, asks the ``Judge``, and saves them.
struct CallStep {
    let drift: DriftBound
    /// See ``Judge/decide(_:isAlone:on:)``.
    let isAlone: Bool

    /// What a call has come to.
    struct Result {
        let decision: Judge.Decision
        /// The number of different keys in it.
        let keys: Int
        var outcome: LoggedCall.Outcome
    }

    func apply(_ call: LoggedCall, _ books: inout Books, _ calls: inout CallMemory) -> Result {
        let (requests, reserved): ([AccountRequest], Reserved?) = (call.permits, call.reservation)
        let wanted = requests.map { ($0.account, $0.limits.rule, $0.limits.counters(of: $0.account)) }
        var (accounts, keys) = books.load(wanted)
        for i in keys.indices where requests[i].purpose == .giveBack { books.protectHolds(of: &accounts[keys[i]]) }
        let isBilled: Bool =
            requests.indices.contains { requests[$0].purpose == .charge }
            && keys.indices.contains {
                requests[$0].terms?.need != .optional && accounts[keys[$0]].policy?.periods.isEmpty == false
            }
        let permits: [Permit] = requests.indices.map { i in
            var permit: Permit = calls.permit(for: requests[i], of: accounts[keys[i]], at: books.now)
            (permit.key, permit.place, permit.isBilled) = (keys[i], reserved?.place(ofPart: i), isBilled)
            return permit
        }
        let decision: Judge.Decision = Judge(at: books.now, drift: drift).decide(
            permits, isAlone: isAlone, on: &accounts)
        var result = Result(
            decision: decision, keys: accounts.count,
            outcome: LoggedCall.Outcome(permits: decision.answers, reservation: reserved == nil ? nil : .withheld))
        if decision.result == .admitted {
            if let reserved,
                !books.keep(
                    held(reserved, for: requests, by: decision.rulings, at: books.now),
                    paying: zip(requests, decision.rulings).map { ($0.account, $1.paid) }, on: accounts)
            {
                books.drop(accounts)
                result.outcome = LoggedCall.Outcome(.withheld, of: call)
                result.outcome.reservation = .undecided(.overloaded)
                return result
            }
            if let reserved {
                result.outcome.reservation = .admitted
                for i in accounts.indices { LateCharge.keepName(of: &accounts[i], for: reserved, at: books.now) }
            }
        }
        books.drop(decision.dropped)
        notify(of: requests, keys: keys, reserves: reserved != nil, result, &accounts, &books)
        accounts.span.forEachInPlace { key, account in
            books.save(
                account, as: cause(ofKey: key, among: keys, requests, result.outcome.permits, reserves: reserved != nil)
            )
        }
        if requests.indices.contains(where: { requests[$0].id != nil }) {
            noteIDs(of: requests, keys: keys, on: accounts, &result, &calls, at: books.now)
        }
        return result
    }

    /// Remembers the idempotency key of a call under each of its keys, or notes that it was replayed.
    private func noteIDs(
        of requests: [AccountRequest], keys: CallKeys, on accounts: [Account], _ result: inout Result,
        _ calls: inout CallMemory, at now: Moment
    ) {
        let decision: Judge.Decision = result.decision
        let isReplay: Bool = decision.result.isRepeat && decision.answers.allSatisfy { $0.result == .replayed }
        let receipts: ShortList<Receipt> = keys.mapKeys { own in
            own.reduce(into: Receipt(time: now.time)) { $0.add(decision.rulings[$1], at: now) }
        }
        var withParts: [Int: CallID] = [:]
        for i in keys.indices {
            guard let id = requests[i].id else { continue }
            if isReplay { result.outcome.permits[i].fate = calls.noteReplay(of: requests[i], at: now) }
            let receipt: Receipt = receipts[keys[i]]
            remember(
                requests[i], under: accounts[keys[i]].policy, decision.result, receipt, &result.outcome.permits[i],
                &calls, at: now)
            guard receipt.plan == 0, receipt.tokens > 0, decision.result == .admitted, !now.semantics.billsWholeWindows,
                withParts.updateValue(id, forKey: keys[i]) != id
            else { continue }
            let own: [Ruling] = keys.permits(of: keys[i]).map { decision.rulings[$0] }
            calls.remember(partsOf: requests[i], countedBy: own, at: now)
        }
        // One rule may remember ids for longer than another.
        if isReplay, let fate = result.outcome.permits.lazy.compactMap(\.fate).first {
            for i in keys.indices { result.outcome.permits[i].fate = fate }
        }
    }

    /// Nothing may follow from a look, since a node may answer that by itself. It asks the log about a refusal that
    /// causes a notice.
    private func notify(
        of requests: [AccountRequest], keys: CallKeys, reserves: Bool, _ result: Result, _ accounts: inout [Account],
        _ books: inout Books
    ) {
        let isCutOff: Bool =
            result.decision.result.isDecision && result.decision.result != .admitted && !result.decision.isHopeless
        guard books.rules.hasNotices || isCutOff else { return }
        let spent: ShortList<Amount> = keys.mapKeys { own in
            own.lazy.filter { !reserves && !result.decision.rulings[$0].windows.isEmpty }
                .reduce(Amount.zero) { $0 + result.outcome.permits[$1].counted }
        }
        for i in keys.indices {
            if result.outcome.permits[i].counted > 0 || result.outcome.permits[i].lent > 0 {
                books.notify(&accounts[keys[i]], spending: spent[keys[i]].value)
            }
            guard isCutOff else { continue }
            books.notify(&accounts[keys[i]], of: result.decision.rulings[i], on: requests[i], at: books.now)
        }
    }

    /// What the lines of one of the call's keys say.
    private func cause(
        ofKey key: Int, among keys: CallKeys, _ requests: [AccountRequest], _ answers: [AccountAnswer], reserves: Bool
    ) -> Journal.Cause {
        let own: ShortList<Int> = keys.permits(of: key)
        let first: AccountRequest = requests[own[0]]
        var cause = Journal.Cause(reserves ? .reserve : first.purpose.kindOfLine, note: first.note)
        for i in own { cause.lent += answers[i].lent }
        return cause
    }

    /// A permit that a shadow rule has refused holds nothing.
    private func held(_ asked: Reserved, for requests: [AccountRequest], by rulings: [Ruling], at now: Moment)
        -> Reserved
    {
        var reserved: Reserved = asked
        for (i, ruling) in zip(reserved.parts.indices, rulings) where ruling.answer.admitted == 0 {
            (reserved.parts[i].cost, reserved.parts[i].limits, reserved.parts[i].watchedKey) = (0, nil, [])
        }
        guard !now.semantics.lacksUndo else { return reserved }
        (reserved.key, reserved.note) = (requests[0].id?.key, requests.lazy.compactMap(\.note).first)
        return reserved
    }

    /// Remembers the idempotency key of a request that has passed. Only a request by itself can wait for a turn.
    private func remember(
        _ request: AccountRequest, under policy: AccountPolicy?, _ result: CallResult, _ receipt: Receipt,
        _ answer: inout AccountAnswer, _ calls: inout CallMemory, at now: Moment
    ) {
        guard isAlone else {
            if result == .admitted { calls.remember(request, under: policy, receipt: receipt, at: now) }
            return
        }
        if request.sharesTurn(by: answer) { calls.joinTurn(of: request, due: answer.firstResult, at: now) }
        // Under a shadow rule, a refused call passes all the same.
        guard
            answer.admitted > 0
                || request.terms?.need == .optional && result.isDecision && result != .refused(by: .room)
        else {
            return
        }
        let waits: Bool = request.terms?.need == .required && request.purpose == .take
        answer.firstResult = calls.remember(
            request, under: policy, receipt: receipt, dueIn: waits ? answer.rate?.dueIn ?? 0 : 0, at: now)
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
            Returns(at: now).hold(&reserved.parts[i], in: account) { load(part.account, rule: part.limits?.rule) }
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

extension Purpose {
    var kindOfLine: JournalLine.Kind {
        switch self {
        case .take: .call
        case .charge: .charge
        case .giveBack: .refund
        case .reset: .set
        }
    }
}
