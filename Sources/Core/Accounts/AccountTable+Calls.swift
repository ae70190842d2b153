import LimiterCore

// The operations of one call count together or not at all: the quotas of all its permits, its reservation and its
// idempotency key. An optional permit may be refused alone.

extension AccountTable {
    /// What credits have paid for a permit; nil if it was refused.
    private typealias Payment = (account: BucketID, credits: Int64?)

    mutating func apply(together operations: ArraySlice<AccountOperation>, drift: DriftBound) -> [AccountOutcome] {
        var answers: [AccountAnswer] = []
        var replaced: [(id: BucketID, counter: Counter?, bill: Bill?, slide: Slide?)] = []
        var (paid, passes): ([Payment], Bool) = ([], true)
        for operation in operations {
            var answer = AccountAnswer(.withheld)
            if case .request(let request) = operation {
                let ruling: Ruling = ruling(on: request, at: clock, drift: drift)
                answer = ruling.answer
                passes = passes && request.letsCallPass(answer)
                if request.cost > 0 { paid.append((request.account, answer.admitted > 0 ? ruling.paid : nil)) }
                // A call may name a key twice.
                if answer.admitted > 0 {
                    for id in ruling.windows.map(\.terms.id) {
                        replaced.append((id, counters[id], books.bills[id], books.slides[id]))
                    }
                    store(ruling, about: request)
                }
            } else if case .reserve(let reserved, _) = operation, passes {
                passes = keep(reserved, paid: paid)
                (answer.refusal, answer.admitted) = passes ? (.quota, 1) : (.overloaded, 0)
            }
            answers.append(answer)
        }
        guard !passes else {
            for case (.request(let request), let answer) in zip(operations, answers) where answer.admitted == 0 {
                _ = refuse(request, as: answer, drift: drift)
            }
            for case .request(let request) in operations { remember(request) }
            return answers.map { .answer($0) }
        }
        for (id, counter, bill, slide) in replaced.reversed() {
            store(counter, as: id)
            books.bills.set(id, to: bill)
            books.store(slide, as: id)
        }
        for case (let account, let credits?) in paid { books.addCredits(credits, to: account) }
        if answers.contains(where: \.isRepeat) {
            return answers.map { .answer($0.isRepeat ? $0 : AccountAnswer(.withheld)) }
        }
        return zip(operations, answers).map { operation, tried in
            guard tried.admitted == 0, tried.refusal != .notYet else { return .answer(AccountAnswer(.withheld)) }
            guard case .request(let request) = operation else { return .answer(tried) }
            return .answer(refuse(request, as: tried, drift: drift))
        }
    }

    /// Only a permit that is over its limit by itself blocks its key, or counts although it is refused.
    private mutating func refuse(_ request: AccountRequest, as tried: AccountAnswer, drift: DriftBound) -> AccountAnswer
    {
        let alone: Ruling = ruling(on: request, at: clock, drift: drift)
        guard alone.answer.admitted > 0 else {
            store(alone, about: request)
            return alone.answer
        }
        var answer: AccountAnswer = tried
        (answer.blockedUntil, answer.counted, answer.life) = (0, 0, 0)
        return answer
    }

    /// Stores a reservation whose tokens were counted. Returns false if too many are open.
    private mutating func keep(_ new: Reserved, paid: [Payment]) -> Bool {
        var (reserved, paid) = (new, paid)
        for (i, part) in new.parts.enumerated() {
            if part.time == 0, let at = paid.firstIndex(where: { $0.account == part.account }) {
                guard let credits = paid.remove(at: at).credits else {
                    reserved.parts[i] = Reserved.Part(account: part.account, rule: part.rule, cost: 0)
                    continue
                }
                reserved.parts[i].credits = credits
            }
            if part.time == 0 { reserved.parts[i].time = clock.time }
            guard var limits = part.limits else { continue }
            if case .rule(let rule, let plan) = limits, let policy = policies[rule] {
                limits = .rule(rule, plan: tier(of: part.account, in: policy, requested: plan).tier.id)
            }
            var all: ShortList<CounterTerms> = allCounters(of: part.account, by: limits)
            guard all.first?.tokens != nil else { continue }
            all.swapAt(0, all.firstIndex(where: \.takesCredits) ?? 0)
            (reserved.parts[i].limits, reserved.parts[i].counters) = (limits, all.map(\.id))
        }
        return reservations.add(reserved.entry(until: clock.steady + reserved.life), as: reserved.id)
    }

    /// Ends a reservation, and puts its rest back into the windows that have counted it. Nil if it is not open.
    mutating func end(reservation id: UInt64, actual: Int64) -> EndedReservation? {
        guard let entry = reservations.take(id) else { return nil }
        for part in entry.value.parts {
            guard actual < part.cost else { continue }
            var credits: Int64 = min(part.cost - actual, part.credits)
            let terms: ShortList<CounterTerms> = part.limits.map { allCounters(of: part.account, by: $0) } ?? []
            for (i, id) in part.counters.enumerated() {
                guard let id else { continue }
                let fate: Fate = putBack(
                    part.cost - actual, countedAt: part.time, to: id, terms.first { $0.id == id },
                    credits: .upTo(i == 0 ? credits : 0))
                // Other tokens that came back to the window may have freed these credits already.
                if i == 0, case .freed(let had) = fate { credits = had }
            }
            books.addCredits(credits, to: part.account)
        }
        return EndedReservation(reserved: entry.value, actual: actual)
    }
}
