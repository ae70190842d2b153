import MillraceBasics
import MillraceLimiterCore

// A call for several permits, or with a reservation. The log decides it in one step (design, "In the log").

extension AccountTable {
    /// Decides a call. Its operations are a request for each permit, and then perhaps a reservation.
    mutating func decide(call operations: ArraySlice<AccountOperation>, at index: LogIndex, drift: DriftBound)
        -> [AccountOutcome]
    {
        var (permits, reserved): ([AccountRequest], Reserved?) = ([], nil)
        for operation in operations {
            if case .request(let request) = operation { permits.append(request) }
            if case .reserve(let reservation, _) = operation { reserved = reservation }
        }
        if let refusals = refuseWithoutMoving(permits, drift: drift) {
            return outcomes(of: operations, refusals, word: AccountAnswer(.withheld))
        }
        let before: [SavedKey] = permits.map { save(keyOf: $0) }
        // The permits of one key add up, each under its own plan. So each is tried on top of those before it.
        var tried: [Ruling] = []
        for (i, permit) in permits.enumerated() {
            let ruling: Ruling = ruling(on: permit, at: clock, drift: drift)
            if ruling.movesRule { move(for: permit, reserves: reserved != nil, at: index) }
            store(ruling, about: permit, reservation: reserved?.place(ofPart: i))
            tried.append(ruling)
        }
        var answers: [AccountAnswer] = tried.map(\.answer)
        // What is said of the reservation.
        var word = AccountAnswer(.withheld)

        let needs: [(JointCall.Need, Bool)] = zip(permits, answers).map {
            ($0.terms?.need ?? .required, $1.admitted > 0)
        }
        if let obstacle = answers.first(where: \.isRepeat) ?? answers.first(where: { !$0.isDecision }) {
            restore(before)
            answers = permits.map { answer(to: $0, stoppedBy: obstacle, drift: drift) }
        } else if !JointCall.refusing(needs).isEmpty {
            restore(before)
            answers = refuse(permits, tried: answers, drift: drift)
        } else if let reserved, !keep(reserved, of: permits, tried) {
            restore(before)
            (answers, word) = (permits.map { _ in AccountAnswer(.withheld) }, AccountAnswer(.overloaded))
        } else {
            (word.refusal, word.admitted) = (.quota, 1)
            for permit in permits { remember(permit) }
            for i in permits.indices where permits[(i + 1)...].contains(where: { $0.account == permits[i].account }) {
                answers[i].show(look(at: permits[i], drift: drift))
            }
        }
        return outcomes(of: operations, answers, word: word)
    }

    private func outcomes(of operations: ArraySlice<AccountOperation>, _ answers: [AccountAnswer], word: AccountAnswer)
        -> [AccountOutcome]
    {
        var next: IndexingIterator<[AccountAnswer]> = answers.makeIterator()
        return operations.map { if case .request = $0 { .answer(next.next()!) } else { .answer(word) } }
    }

    /// The answers to a call that would move a rule, but can never pass. Nil for any other call.
    ///
    /// A move is for good, so a mistake must not cause one. The log does not know the usage at the owners, but a call
    /// that full buckets could never admit is refused at any usage.
    mutating func refuseWithoutMoving(_ permits: [AccountRequest], drift: DriftBound) -> [AccountAnswer]? {
        guard !semantics.movesForHopelessCalls else { return nil }
        let moving: [UInt64] = permits.compactMap { $0.terms == nil ? nil : $0.limits.rule }.filter {
            homes[$0] == nil && policies[$0]?.staysWithOwners == false
        }
        guard !moving.isEmpty else { return nil }
        let (real, before): (RuleHomes, [SavedKey]) = (homes, permits.map { save(keyOf: $0) })
        defer { homes = real }
        for rule in moving { homes.move(rule, for: .rule, at: 0, isNew: true) }
        let tried: [AccountAnswer] = permits.map { permit in
            let ruling: Ruling = ruling(on: permit, at: clock, drift: drift)
            store(ruling, about: permit)
            return ruling.answer
        }
        restore(before)
        if tried.contains(where: { $0.refusal == .conflict }) { return permits.map { _ in AccountAnswer(.conflict) } }
        guard tried.allSatisfy(\.isDecision),
            AccountTable.isHopeless(judge(refused: permits, tried: tried, drift: drift))
        else { return nil }
        var answers: [AccountAnswer] = refuse(permits, tried: tried, drift: drift)
        // No holder may decide later requests by these buckets.
        for i in answers.indices { answers[i].life = 0 }
        return answers
    }

    private static func isHopeless(_ rulings: [(request: AccountRequest, ruling: Ruling)]) -> Bool {
        rulings.contains { $0.ruling.neverPasses && $0.request.terms?.need == .required }
    }

    /// Judges each permit of a refused call together with the earlier ones of its key.
    private func judge(refused permits: [AccountRequest], tried: [AccountAnswer], drift: DriftBound)
        -> [(request: AccountRequest, ruling: Ruling)]
    {
        var rulings: [(request: AccountRequest, ruling: Ruling)] = []
        for (i, permit) in permits.enumerated() {
            var (request, ahead): (AccountRequest, Int64) = (permit, 0)
            request.want = 0
            let earlier: [Int] = (0..<i).filter {
                permits[$0].account == permit.account && permits[$0].terms?.need == .required
            }
            // If it has fitted on top of them, their sum says nothing: under other plans, they may pay no credits.
            for k in earlier where (earlier + [i]).contains(where: { tried[$0].admitted == 0 }) {
                if !tried[k].windows.isEmpty { request.cost = min(request.cost + permits[k].cost, Quota.maximumTokens) }
                if tried[k].rate != nil { ahead = min(ahead + permits[k].cost, Quota.maximumTokens) }
            }
            var ruling = Ruling()
            rule(on: request, rateCost: (permit.cost, ahead), at: clock, drift: drift, into: &ruling)
            ruling.answer.earlier = request.cost - permit.cost
            rulings.append((request, ruling))
        }
        return rulings
    }

    /// The answers to a refused call. A permit that is over its limit may still block its key, or count as refused.
    private mutating func refuse(_ permits: [AccountRequest], tried: [AccountAnswer], drift: DriftBound)
        -> [AccountAnswer]
    {
        let rulings: [(request: AccountRequest, ruling: Ruling)] = judge(refused: permits, tried: tried, drift: drift)
        let isHopeless: Bool = AccountTable.isHopeless(rulings)
        var answers: [AccountAnswer] = rulings.map(\.ruling.answer)
        for (i, (request, var ruling)) in rulings.enumerated().map({ ($0, ($1.request, $1.ruling)) }) {
            // A call that can never pass blocks nobody, and counts only where it is hopeless.
            if isHopeless, ruling.block != nil { (ruling.block, answers[i].blockedUntil) = (nil, 0) }
            // A key counts a refusal once, with all that its permits have asked for.
            let isLast: Bool = !rulings[(i + 1)...].contains {
                $0.request.account == request.account && $0.ruling.answer.admitted == 0 && $0.ruling.answer.counted > 0
            }
            if ruling.answer.admitted > 0 || !isLast || isHopeless && !ruling.neverPasses {
                (ruling.windows, ruling.paid, answers[i].counted) = ([], 0, 0)
            }
            ruling.rate = nil
            store(ruling, about: request)
            if permits[i].cost > 0, ruling.answer.refusal != .blocked { putRateInForce(for: permits[i], drift: drift) }
        }
        for i in permits.indices {
            // Under two plans, credits may pay for less than the sums say.
            if answers[i].admitted > 0 {
                answers[i] = tried[i].admitted > 0 ? look(at: permits[i], drift: drift) : tried[i]
            }
            answers[i].blockedUntil = blockedUntil(permits[i].account, at: clock) ?? 0
            answers[i].counted = min(answers[i].counted, permits[i].cost)
        }
        return answers
    }

    /// Where a permit's key stands. Nothing changes.
    private func look(at permit: AccountRequest, id: CallID? = nil, drift: DriftBound) -> AccountAnswer {
        var look: AccountRequest = permit
        (look.cost, look.want, look.id) = (0, 0, id)
        return ruling(on: look, at: clock, drift: drift).answer
    }

    /// The answer to each permit of a call that the log knows already, or cannot decide.
    private func answer(to permit: AccountRequest, stoppedBy obstacle: AccountAnswer, drift: DriftBound)
        -> AccountAnswer
    {
        guard obstacle.isRepeat else { return AccountAnswer(obstacle.refusal) }
        var answer: AccountAnswer = look(at: permit, id: permit.id, drift: drift)
        if !answer.isRepeat { (answer.refusal, answer.firstResult) = (obstacle.refusal, obstacle.firstResult) }
        return answer
    }

    private mutating func putRateInForce(for permit: AccountRequest, drift: DriftBound) {
        var look: AccountRequest = permit
        (look.cost, look.want, look.id) = (0, 0, nil)
        guard let rate = ruling(on: look, at: clock, drift: drift).rate, !rate.isNew,
            rate.standing.terms.time(of: permit.cost, for: permit.terms?.priority ?? .normal) != nil
        else { return }
        store(rate.bucket, as: permit.account)
    }

    /// Keeps the parts of a reservation whose permits have passed. Returns false if too many are open.
    private mutating func keep(_ asked: Reserved, of permits: [AccountRequest], _ rulings: [Ruling]) -> Bool {
        var reserved: Reserved = asked
        for (i, ruling) in zip(reserved.parts.indices, rulings) where ruling.answer.admitted == 0 {
            (reserved.parts[i].cost, reserved.parts[i].limits, reserved.parts[i].watchedKey) = (0, nil, [])
        }
        return keep(reserved, paid: zip(permits, rulings).map { ($0.account, $1.paid) })
    }

    // MARK: Undoing a trial

    /// All that a permit can change of its key.
    private struct SavedKey {
        let account: BucketID
        let counters: [(id: BucketID, counter: Counter?, bill: Bill?, slide: Slide?)]
        let kept: KeptWindowTable.Cell?
        let name: AccountName?
        let terms: StoredTerms?
        let block: Block?
        let bucket: LoggedBucket?
        let loans: OpenLoans.Account?
    }

    private func save(keyOf permit: AccountRequest) -> SavedKey {
        let account: BucketID = permit.account
        return SavedKey(
            account: account,
            counters: allCounters(of: account, by: permit.limits).map {
                ($0.id, keys.counter($0.id, of: account), books.bills[$0.id], books.slides[$0.id])
            }, kept: kept[account], name: keys.storedName(of: account), terms: books.terms[account],
            block: blocks[account],
            bucket: bucket(of: account), loans: loans[account])
    }

    private mutating func restore(_ saved: [SavedKey]) {
        for key in saved {
            for (id, counter, bill, slide) in key.counters {
                keys.setCounter(id, of: key.account, to: counter)
                books.bills.set(id, to: bill)
                books.store(slide, as: id)
            }
            kept[key.account] = key.kept
            keys.setName(of: key.account, to: key.name)
            books.store(key.terms, as: key.account)
            store(key.block, as: key.account)
            store(key.bucket, as: key.account)
            loans[key.account] = key.loans
        }
    }
}

extension AccountAnswer {
    /// Whether the log has judged the request, and did not just say why it cannot.
    fileprivate var isDecision: Bool { refusal == .quota || refusal == .blocked || refusal == .noRoom }

    /// Takes the figures of a later look at its key. A look has no debt, so a charge keeps its own.
    fileprivate mutating func show(_ look: AccountAnswer) {
        guard admitted > 0 else { return }
        let debt: Int64 = rate?.dueIn ?? 0
        (windows, particulars, rate, isAfterCall) = (look.windows, look.particulars, look.rate, true)
        rate?.dueIn = debt
    }
}
