// How reservations end.

extension Model {
    /// Each permit of a reservation is kept under a number of its own.
    func part(_ index: Int, of id: Int) -> Int { id + index << 40 }

    func parts(of id: Int) -> [Int] { (0..<16).map { part($0, of: id) }.filter { reservations[$0] != nil } }

    func expiredParts(of id: Int) -> [Reservation] { (0..<16).compactMap { expired[part($0, of: id)] } }

    mutating func forgetExpired(_ id: Int) { for i in 0..<16 { expired[part(i, of: id)] = nil } }

    /// Ends a reservation, even if a permit has used more than it has reserved. A list of the wrong length does not.
    /// For an hour after its expiry, a commit still bills its number.
    mutating func commit(_ id: Int, actual: [Int]) -> Answer {
        let parts: [Int] = parts(of: id)
        let held: [Reservation] = parts.map { reservations[$0]! } + expiredParts(of: id)
        guard !held.isEmpty else { return notOpen(id) }
        guard actual.count == 1 || actual.count == held.count else { return Answer(.invalid) }
        let used: [Int] = held.indices.map { actual[$0 % actual.count] }
        for part in held where id > 0 { arm(part.permit.name) }
        if id > 0 { pastReservations[id] = PastReservation(ending: used.contains { $0 > 0 } ? .committed : .cancelled) }
        forgetExpired(id)
        let all: [Settled] =
            parts.isEmpty ? zip(held, used).map { settleLate($0, actual: $1) } : settle(parts, actual: used)
        for part in held where id > 0 { review(part.permit.name) }
        // A permit that a shadow rule has not counted has no rest of its own, and cannot use too much. Nor can
        // that of an erased key.
        guard zip(held, used).allSatisfy({ !$0.isCounted || $0.isErased || $1 <= $0.permit.cost }),
            actual.count > 1 || held.contains(where: { $0.isErased || actual[0] <= $0.permit.cost })
        else { return Answer(.neverPasses) }
        let returned: [Int] = zip(held, all).map { $0.isCounted || actual.count == 1 ? $1.returned[0] : 0 }
        var answer = Answer(.ok)
        answer.settled = Settled(
            returned: actual.count == 1 ? [returned.max()!] : returned,
            isAfterFinalBill: all.contains(where: \.isAfterFinalBill))
        return answer
    }

    /// Notes how far a reservation's job has come. The numbers only rise.
    mutating func report(_ used: [Int], of id: Int) -> Answer {
        let parts: [Int] = parts(of: id)
        guard !parts.isEmpty else { return notOpen(id) }
        guard used.count == 1 || used.count == parts.count else { return Answer(.invalid) }
        guard reservations[parts[0]]!.progress != nil else { return Answer(.neverPasses) }
        let highest: [Int] = parts.indices.map { max(reservations[parts[$0]]!.progress!, used[$0 % used.count]) }
        // As in a commit, a permit that a shadow rule has not counted cannot use too much.
        guard zip(parts, highest).allSatisfy({ !reservations[$0]!.isCounted || $1 <= reservations[$0]!.permit.cost })
        else { return Answer(.neverPasses) }
        for (part, tokens) in zip(parts, highest) { reservations[part]!.progress = tokens }
        var answer = Answer(.ok)
        answer.progress = used.count == 1 ? [highest.max()!] : highest
        return answer
    }

    /// Ends a turn or a reservation whose time is over. That bills its progress as a commit would, or else all of it.
    mutating func expire(_ id: Int) {
        let parts: [Int] = parts(of: id)
        guard id > 0, !parts.isEmpty else {
            reservations[id] = nil
            return
        }
        let billed: [Int] = parts.compactMap { reservations[$0]!.progress }
        for part in parts {
            var late: Reservation = reservations[part]!
            (late.deadline, late.progress) = (late.deadline + Model.undoTime, late.progress ?? late.permit.cost)
            // Its tokens are spent now, so they come back only as those of an undo do.
            for counter in late.finalAt.keys { late.finalAt[counter]! -= max(0, counter.length / 2 - 3_660) }
            expired[part] = late
        }
        if !billed.isEmpty || parts.contains(where: { reservations[$0]!.credits > 0 }) {
            _ = settle(parts, actual: parts.map { expired[$0]!.progress! })
        }
        for part in parts { reservations[part] = nil }
        pastReservations[id] = PastReservation(
            ending: .expired, billed: billed.isEmpty ? nil : billed)
    }

    /// A caller that comes too late learns what was billed, so that it can charge the rest.
    func notOpen(_ id: Int) -> Answer {
        var answer = Answer(.invalid)
        answer.progress = pastReservations[id]?.billed
        return answer
    }

    /// Charges what an expiry has not billed, or takes back what it has billed too much.
    private mutating func settleLate(_ part: Reservation, actual: Int) -> Settled {
        var late: Reservation = part
        let billed: Int = min(part.progress!, part.permit.cost)
        let settled = Settled(returned: max(0, part.permit.cost - actual))
        guard part.isCounted, !part.isErased, let rule = rules[part.permit.rule] else { return settled }
        let more: Int = min(actual, part.permit.cost) - billed
        late.permit.cost = abs(more)
        if more > 0 { chargeLate(late, under: rule) }
        guard more < 0 else { return settled }
        late.credits = max(0, part.credits - (part.permit.cost - billed))
        return Settled(returned: settled.returned, isAfterFinalBill: takeBack([late], turn: nil) == .final)
    }

    /// A late commit counts in its reservation's rows. Where such a row is final or was replaced, it is a charge.
    /// A reservation that no quota has counted gets onto no bill.
    private mutating func chargeLate(_ late: Reservation, under rule: Rule) {
        var part: Reservation = late
        part.plan = rule.known(late.plan)
        let (name, cost): (Name, Int) = (part.permit.name, part.permit.cost)
        let own: Limits = rule.limits(of: name.key, plan: part.plan, terms: self[name].terms)
        // It does not move its key back to a plan that the key has left.
        let asked: String? = own.periods.allSatisfy(\.period.slides) ? late.plan : self[name].askedPlan ?? late.plan
        var present: Limits = rule.limits(
            of: name.key, plan: rule.known(self[name].storedPlan) ?? rule.known(asked), terms: self[name].terms)
        present.askedPlan = asked
        let earlier: [(period: Period, tokens: Int?)] = own.periods.filter { period, _ in
            guard part.windows[period.counter] != nil, now < part.finalAt[period.counter] ?? -.infinity else {
                return false
            }
            return part.end(ofWindowIn: period.counter) <= now || own.plan != present.plan
        }
        let credits: Int = self[name].credits
        let spared: [(period: Period, tokens: Int?)] = part.isBilled ? earlier : present.periods
        charge(part.permit, under: present, isBilled: true, sparing: spared.map(\.period.counter))
        let mayPay: Int = min(self[name].credits, cost - (credits - self[name].credits))
        for (period, tokens) in earlier {
            var window: Window = self[name].windows[period.counter] ?? window(of: name, period, tokens: tokens)
            self[name].credits -= window.take(
                late: cost, of: part, period.counter, tokens: tokens, credits: period == own.longest ? mayPay : 0,
                at: now)
            self[name].windows[period.counter] = window
        }
    }

    private mutating func settle(_ parts: [Int], actual: [Int]) -> [Settled] {
        let ended: [Reservation] = parts.map { reservations.removeValue(forKey: $0)! }
        return parts.indices.map { settle(ended[$0], numbered: parts[$0], actual: actual[$0]) }
    }

    /// A permit's rest goes back to its windows that are not final, and to the rate.
    private mutating func settle(_ reservation: Reservation, numbered id: Int, actual: Int) -> Settled {
        let (name, rest) = (reservation.permit.name, max(0, reservation.permit.cost - actual))
        self[name].bucket.giveBack(rest, ofReservation: id)
        func isFinal(_ counter: Period.Counter) -> Bool { now >= reservation.finalAt[counter] ?? .infinity }
        // Its own credits come back even without their window. But a turn that stays on a final bill stays paid.
        var credits: Int = id < 0 && reservation.paidIn.map(isFinal) == true ? 0 : min(rest, reservation.credits)
        var others: Int = 0
        for (counter, opened) in reservation.windows where !isFinal(counter) && (rest > 0 || reservation.credits > 0) {
            let isPayer: Bool = counter == reservation.paidIn
            let back: Int? = giveBack(
                rest, paid: isPayer ? credits : 0, of: reservation, to: name, counter, opened: opened)
            if isPayer { credits = back ?? credits } else { others += back ?? 0 }
        }
        self[name].regain(credits: credits + others)
        // Its answer speaks of the quotas of the plan that has admitted it.
        let quotas: [Quota] =
            rules[name.rule].map { $0.limits(of: name.key, plan: $0.known(reservation.plan), terms: self[name].terms) }?
            .quotas ?? []
        let areFinal: [Bool] = quotas.map(\.period.counter).filter { reservation.windows[$0] != nil }
            .map { rest > 0 && isFinal($0) }
        return Settled(returned: Set(areFinal) == [true] ? credits : rest, isAfterFinalBill: areFinal.contains(true))
    }
}

extension Model.Reservation {
    /// When one of its windows ends. It must have expired.
    func end(ofWindowIn counter: Model.Period.Counter) -> Double { finalAt[counter]! - min(3_660, counter.length / 2) }
}
