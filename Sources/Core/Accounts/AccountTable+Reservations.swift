import MillraceLimiterCore

// The log keeps a reservation, so any node can end it.

extension AccountTable {
    /// Stores a reservation whose tokens were counted. Returns false if too many are open.
    mutating func keep(_ new: Reserved, paid: [(account: BucketID, credits: Int64)]) -> Bool {
        var (reserved, paid) = (new, paid)
        for (i, part) in new.parts.enumerated() {
            if part.time == 0, let at = paid.firstIndex(where: { $0.account == part.account }) {
                reserved.parts[i].credits = paid.remove(at: at).credits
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
        let deadline: Int64 = min(clock.steady + reserved.life, Period.latestTime)
        return holds.add(reserved, until: deadline)
    }

    /// Ends a reservation, and puts the rest of each permit back into the rate and the windows that have counted it.
    mutating func end(reservation id: UInt64, actual: ActualCosts) -> AccountOutcome {
        guard let reserved = holds[id] else { return .notEnded(.notOpen(holds.past[id])) }
        let parts: [Reserved.Part] = reserved.parts
        guard actual.fits(permits: parts.count) else { return .notEnded(.wrongLength(permits: parts.count)) }
        holds.settle(id, remembers: knowsRates)
        for (i, part) in parts.enumerated() where part.cost > 0 {
            updateBucket(of: part.account) { $0.takeBack(max(0, part.cost - actual[i]), of: reserved.place(ofPart: i)) }
        }
        // An erased key never uses too many: its caller would charge the rest, and so bring the name back.
        let held: [Int64] = parts.indices.map { max(parts[$0].cost, parts[$0].isErased ? actual[$0] : 0) }
        var results: [EndedReservation.Result] = EndedReservation.Result.all(
            holding: held, largest: held.reduce(reserved.cost) { parts.contains(where: \.isErased) ? max($0, $1) : $0 },
            actual: actual)
        var returned: [Int64] = Array(repeating: 0, count: results.count)
        for (i, part) in parts.enumerated() where actual[i] < part.cost {
            let (tokens, isLate) = putBack(part.cost - actual[i], of: part)
            // One number for all permits has one result.
            let at: Int = min(i, results.count - 1)
            if isLate { results[at].isAfterFinalBill = true }
            returned[at] = max(returned[at], tokens)
        }
        for i in results.indices where results[i].isAfterFinalBill && actual[i] <= results[i].tokens {
            results[i].tokens = actual[i] + returned[i]
        }
        return .ended(EndedReservation(reserved, actual: actual, results: results))
    }

    /// It is late if a quota of the plan that has admitted it keeps the tokens for its bill. Then only those count as
    /// returned that the plan's other quotas or the key's credits get back.
    private mutating func putBack(_ rest: Int64, of part: Reserved.Part) -> (returned: Int64, isLate: Bool) {
        var (credits, isLate, isBack): (Int64, Bool, Bool) = (min(rest, part.credits), false, false)
        let present: ShortList<CounterTerms> = part.limits.map { allCounters(of: part.account, by: $0) } ?? []
        for (i, id) in part.counters.enumerated() {
            guard let id else { continue }
            let terms: CounterTerms? = present.first { $0.id == id }
            var isKept: Bool = terms?.period?.isSliding == false
            if case .freed(let had) = putBack(
                rest, countedAt: part.time, to: id, of: part.account, terms, credits: .upTo(i == 0 ? credits : 0))
            {
                // Other tokens that came back to the window may have freed these credits already.
                if i == 0 { credits = had }
                isKept = false
            }
            if terms?.tokens != nil { (isLate, isBack) = (isLate || isKept, isBack || !isKept) }
        }
        books.addCredits(credits, to: part.account)
        return (isLate && !isBack ? credits : rest, isLate)
    }
}
