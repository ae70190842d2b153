import LimiterCore

// The operations of one call count together or not at all: the quotas of all its permits, and its reservation.

extension AccountTable {
    mutating func apply(together operations: ArraySlice<AccountOperation>, drift: DriftBound) -> [AccountOutcome] {
        var answers: [AccountAnswer] = []
        var replaced: [(id: BucketID, counter: Counter?)] = []
        for operation in operations {
            var answer = AccountAnswer(.withheld)
            if case .request(let request) = operation {
                let ruling: Ruling = ruling(on: request, at: clock, drift: drift)
                answer = ruling.answer
                // A call may name a key twice.
                for (id, counter) in ruling.counters where answer.admitted > 0 {
                    replaced.append((id, counters[id]))
                    store(counter, as: id)
                }
            } else if case .reserve(let reserved, _) = operation, answers.allSatisfy({ $0.admitted > 0 }) {
                (answer.refusal, answer.admitted) = keep(reserved) ? (.quota, 1) : (.overloaded, 0)
            }
            answers.append(answer)
        }
        guard answers.contains(where: { $0.admitted == 0 }) else { return answers.map { .answer($0) } }
        for (id, counter) in replaced.reversed() { store(counter, as: id) }
        return zip(operations, answers).map { operation, tried in
            guard tried.admitted == 0, tried.refusal != .notYet else { return .answer(AccountAnswer(.withheld)) }
            guard case .request(let request) = operation else { return .answer(tried) }
            // Only a permit that is over its limit by itself blocks its key, or counts although it is refused.
            let alone: Ruling = ruling(on: request, at: clock, drift: drift)
            var answer: AccountAnswer = alone.answer.admitted == 0 ? alone.answer : tried
            if alone.answer.admitted == 0 {
                store(alone, about: request.account)
            } else {
                (answer.blockedUntil, answer.counted, answer.life) = (0, 0, 0)
            }
            return .answer(answer)
        }
    }

    /// Stores a reservation whose tokens were counted. Returns false if too many are open.
    private mutating func keep(_ new: Reserved) -> Bool {
        var reserved: Reserved = new
        for (i, part) in new.parts.enumerated() {
            if part.time == 0 { reserved.parts[i].time = clock.time }
            guard var limits = part.limits else { continue }
            if case .rule(let rule, let plan) = limits, let policy = policies[rule] {
                let tier: AccountPolicy.Tier = tier(of: part.account, in: policy, requested: plan).tier
                if tier.quotas.isEmpty { continue }
                limits = .rule(rule, plan: tier.id)
            }
            reserved.parts[i].limits = limits
            reserved.parts[i].counters = allCounters(of: part.account, by: limits).map(\.id)
        }
        return reservations.add(reserved.entry(until: clock.steady + reserved.life), as: reserved.id)
    }

    /// Ends a reservation, and puts its rest back into the windows that have counted it. Nil if it is not open.
    mutating func end(reservation id: UInt64, actual: Int64) -> EndedReservation? {
        guard let entry = reservations.take(id) else { return nil }
        for part in entry.value.parts {
            guard actual < part.cost, let limits = part.limits else { continue }
            let terms: [CounterTerms] = allCounters(of: part.account, by: limits)
            for id in part.counters {
                putBack(part.cost - actual, countedAt: part.time, to: id, terms.first { $0.id == id })
            }
        }
        return EndedReservation(reserved: entry.value, actual: actual)
    }
}
