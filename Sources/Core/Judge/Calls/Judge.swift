import MillraceBasics
package import MillraceLimiterCore

/// One request of a call, with what the log knows of its idempotency key.
package struct Permit: Sendable {
    /// What is remembered under an idempotency key.
    package enum Recall: Sendable {
        /// Nothing, or the request has no key.
        case new
        /// The request must not be decided. A repeat gets the first call's result.
        case known(CallResult, firstResult: UInt64)
        /// The first call was given up, but the windows of these counters had to keep it.
        case givenUp(keptIn: [BucketID])
    }

    package var request: AccountRequest
    package var recall: Recall
    /// The index of its key's account among the accounts of its call.
    package var key: Int = 0
    /// If its call is a reservation: the id under which the bucket notes its tokens, so that they can come back.
    package var place: UInt64?
    /// Whether a quota bills one of its call's permits. Then no rate refuses a charge.
    package var isBilled: Bool = false
    private let inPlace = InPlace()

    package init(_ request: AccountRequest, recall: Recall = .new) { (self.request, self.recall) = (request, recall) }
}

/// Decides a call of one to 256 permits, on the accounts of its keys (design, "In the log").
package struct Judge {
    private let examiner: Examiner
    private let inPlace = InPlace()

    /// What the judge has decided.
    package struct Decision: Sendable {
        package let result: CallResult
        /// One for each permit.
        package var answers: [AccountAnswer]
        /// What each permit has found by itself, on top of the permits before it. If the call was refused, that is
        /// about the sum of its key's permits so far.
        package let rulings: [Ruling]
        /// The copies on which a call was tried, unless they have become its accounts. Only
        /// ``Semantics/leavesTracesOfRefusals`` needs them.
        package var dropped: [Account] = []
        /// Whether it was refused, and no wait would help.
        package fileprivate(set) var isHopeless: Bool = false
    }

    package init(at now: Moment, drift: DriftBound) { examiner = Examiner(at: now, drift: drift) }

    /// All permits count, or none does. The accounts of a refused call get only its penalties: a block, or tokens that
    /// a quota counts although it has refused them.
    ///
    /// A request that `isAlone` may be a group, of which only a part passes. So it changes its account directly, and
    /// nothing is dropped.
    package func decide(_ permits: [Permit], isAlone: Bool, on accounts: inout [Account]) -> Decision {
        precondition(isAlone ? permits.count == 1 : !permits.isEmpty, "a call of \(permits.count) permits")
        // The permits of one key add up, each under its own plan. So each is tried on top of those before it.
        var tried: [Account] = isAlone ? accounts.takeAll() : accounts
        var rulings: [Ruling] = []
        rulings.reserveCapacity(permits.count)
        permits.span.forEachInPlace { i, permit in
            rulings.append(Ruling())
            examiner.examine(permit, of: tried[permit.key], into: &rulings[i])
            examiner.enter(rulings[i], about: permit, in: &tried[permit.key])
        }
        if isAlone { accounts = tried }
        if rulings.indices.contains(where: { rulings[$0].movesRule }),
            let refusal = refusalWithoutMoving(permits, on: &accounts)
        {
            return refusal
        }
        if isAlone {
            return Decision(result: rulings[0].result(for: permits[0]), answers: [rulings[0].answer], rulings: rulings)
        }

        let results: [CallResult] = rulings.indices.map { rulings[$0].result(for: permits[$0]) }
        if let stop = results.firstIndex(where: \.isRepeat) ?? results.firstIndex(where: { !$0.isDecision }) {
            let answers: [AccountAnswer] = permits.map {
                answer(to: $0, of: accounts[$0.key], stoppedBy: rulings[stop].answer)
            }
            return Decision(result: results[stop], answers: answers, rulings: rulings, dropped: tried)
        }
        let needs: [(JointCall.Need, Bool)] = permits.indices.map {
            (permits[$0].request.terms?.need ?? .required, rulings[$0].answer.admitted > 0)
        }
        if let first = JointCall.refusing(needs).first {
            let sums: [Ruling] = sums(of: permits, tried: rulings, on: accounts)
            let (answers, isHopeless) = refuse(permits, by: sums, tried: rulings, on: &accounts)
            // A request for no tokens at all has not passed either.
            let result: CallResult = results[first] == .admitted ? .refused(by: .quota) : results[first]
            return Decision(
                result: result, answers: answers, rulings: sums, dropped: tried, isHopeless: isHopeless)
        }
        accounts = tried
        return Decision(
            result: .admitted, answers: answers(to: permits, admittedBy: rulings, accounts), rulings: rulings)
    }

    /// The refusal of a call that would move a rule, but is a mistake; nil for any other call.
    ///
    /// A move is for good. The log does not know the usage at the owners, but a call that full buckets could never
    /// admit is refused at any usage.
    private func refusalWithoutMoving(_ asked: [Permit], on accounts: inout [Account]) -> Decision? {
        guard !examiner.now.semantics.movesForHopelessCalls else { return nil }
        var moved: [Account] = accounts
        for i in moved.indices where moved[i].setting.home == nil && moved[i].policy?.staysWithOwners == false {
            moved[i].setting.home = RuleHome(cause: .rule, since: 0, awaited: 0)
        }
        var decision: Decision = decide(asked, isAlone: false, on: &moved)
        if decision.rulings.contains(where: { $0.answer.result == .conflict }) {
            return Decision(
                result: .conflict, answers: asked.map { _ in AccountAnswer(.conflict) }, rulings: decision.rulings)
        }
        guard decision.isHopeless else { return nil }
        // No holder may decide later requests by these buckets.
        for i in decision.answers.indices { decision.answers[i].life = 0 }
        accounts = moved
        return decision
    }

    /// A permit whose key comes again shows where the key stands after the whole call.
    private func answers(to permits: [Permit], admittedBy rulings: [Ruling], _ accounts: [Account]) -> [AccountAnswer] {
        guard accounts.count < permits.count else { return rulings.map(\.answer) }
        let last: [Int] = lastPermits(ofKeys: accounts.count, among: permits) { _ in true }
        return permits.indices.map { i in
            var answer: AccountAnswer = rulings[i].answer
            guard answer.admitted > 0, last[permits[i].key] > i else { return answer }
            // A look never has a `dueIn`, so keep the one that the permit has got, such as a charge's debt.
            let look: AccountAnswer = look(at: permits[i], of: accounts[permits[i].key])
            let debt: Int64 = answer.rate?.dueIn ?? 0
            (answer.windows, answer.particulars, answer.rate) = (look.windows, look.particulars, look.rate)
            answer.rate?.dueIn = debt
            answer.isAfterCall = true
            return answer
        }
    }

    /// For each key, the index of its last permit that matches; -1 if none does.
    private func lastPermits(ofKeys count: Int, among permits: [Permit], where matches: (Int) -> Bool) -> [Int] {
        var last = [Int](repeating: -1, count: count)
        for i in permits.indices where matches(i) { last[permits[i].key] = i }
        return last
    }

    /// The answer to each permit of a call that the log knows already, or cannot decide.
    private func answer(to permit: Permit, of account: Account, stoppedBy stop: AccountAnswer) -> AccountAnswer {
        guard stop.result.isRepeat else { return AccountAnswer(stop.result) }
        var answer: AccountAnswer = look(at: permit, of: account, recalls: true)
        if !answer.result.isRepeat { (answer.result, answer.firstResult) = (stop.result, stop.firstResult) }
        return answer
    }

    // MARK: A refused call

    /// Enters the penalties of a refused call, and returns its answers.
    private func refuse(_ permits: [Permit], by rulings: [Ruling], tried: [Ruling], on accounts: inout [Account]) -> (
        answers: [AccountAnswer], isHopeless: Bool
    ) {
        // A call that can never pass blocks nobody. Only its permits that can never pass may count as refused.
        let isHopeless: Bool = zip(permits, rulings).contains { $1.neverPasses && $0.request.terms?.need == .required }
        var answers: [AccountAnswer] = rulings.map(\.answer)
        let lastCounting: [Int] = lastPermits(ofKeys: accounts.count, among: permits) {
            rulings[$0].answer.admitted == 0 && rulings[$0].answer.counted > 0
        }
        for (i, permit) in permits.enumerated() {
            var penalty: Ruling = rulings[i]
            // Under two plans, credits may pay for less than the sums say.
            if penalty.answer.admitted > 0, !examiner.now.semantics.sumsAcrossPlans { penalty.block = tried[i].block }
            if isHopeless { penalty.block = nil }
            // A key counts a refusal once, with all that its permits have asked for.
            let countsLater: Bool = lastCounting[permit.key] > i
            if penalty.answer.admitted > 0 || countsLater || isHopeless && !penalty.neverPasses {
                (penalty.windows, penalty.paid, answers[i].counted) = ([], 0, 0)
            }
            (penalty.rate, penalty.answer.lent) = (nil, 0)
            examiner.enter(penalty, about: permit, in: &accounts[permit.key])
            if permit.request.cost > 0, penalty.answer.result != .refused(by: .block) {
                examiner.putRateInForce(for: permit.request, under: penalty.answer.plan, in: &accounts[permit.key])
            }
        }
        for (i, permit) in permits.enumerated() {
            if answers[i].admitted > 0 {
                answers[i] = tried[i].answer.admitted > 0 ? look(at: permit, of: accounts[permit.key]) : tried[i].answer
            }
            answers[i].blockedUntil = accounts[permit.key].block?.until ?? 0
            answers[i].counted = min(answers[i].counted, permit.request.cost)
        }
        return (answers, isHopeless)
    }

    /// Each permit's ruling on its key as that was before the call. If the key has come before, it is about the sum of
    /// the key's permits: the caller must wait until all of them fit.
    private func sums(of permits: [Permit], tried: [Ruling], on accounts: [Account]) -> [Ruling] {
        guard accounts.count < permits.count else { return tried }
        let last: [Int] = lastPermits(ofKeys: accounts.count, among: permits) { _ in true }
        var earlier = [EarlierPermits?](repeating: nil, count: accounts.count)
        return permits.indices.map { i in
            let key: Int = permits[i].key
            let sum: Ruling = earlier[key]?.sum(with: permits[i], tried: tried[i], by: examiner) ?? tried[i]
            guard last[key] > i else { return sum }
            if earlier[key] == nil { earlier[key] = EarlierPermits(of: accounts[key], examiner.now.semantics) }
            earlier[key]!.add(permits[i], tried: tried[i], by: examiner)
            return sum
        }
    }

    /// Where a permit's key stands: the answer to a request for no tokens. Only if it `recalls` does the permit's
    /// idempotency key count.
    private func look(at permit: Permit, of account: Account, recalls: Bool = false) -> AccountAnswer {
        var (look, ruling): (Permit, Ruling) = (permit, Ruling())
        (look.request.cost, look.request.want) = (0, 0)
        if !recalls { (look.request.id, look.recall) = (nil, .new) }
        examiner.examine(look, of: account, into: &ruling)
        return ruling.answer
    }
}
