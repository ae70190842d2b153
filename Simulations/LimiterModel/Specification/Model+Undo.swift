// Calls that their callers take back.

extension Model {
    /// For how long a call can be undone, and for how long its undo keeps late attempts out.
    static let undoTime: Double = 3_600

    /// Takes an invocation off those that were told "admitted". The last one takes the call back.
    mutating func undo(_ call: Call, id: String, by attempt: String) -> Answer {
        let names: [Name] = Set(names(of: call)).sorted()
        guard names.allSatisfy({ rules[$0.rule] != nil }) else { return Answer(.invalid) }
        let earlier: Remembered? = tombstone(of: attempt, under: id, in: names)
        // Its body does not say whether it is that of an acquire or of a reservation.
        let known: [Call] = earlier.map { [$0.call] } ?? names.compactMap { self[$0].ids[id]?.call }
        guard known.allSatisfy({ $0.canBeUndone && $0.permits == call.essence.permits }) else {
            return Answer(.neverPasses)
        }
        var answer = Answer(.ok)
        answer.undo = earlier?.undo
        guard earlier == nil else { return answer }
        let before: Model = self
        answer.undo = leave(attempt, under: id, from: names)
        for name in names { review(name) }
        let whole: Call = .undo(id: id, call, attempt: attempt)
        noteLines(of: whole, labels: before.labels(ofOpenReservation: id, in: names) ?? whole.labels, since: before)
        // An invocation has one list of permits, so its first key knows it.
        bury(attempt, of: call, under: id, in: [call.permits[0].name], as: answer.undo!)
        return answer
    }

    /// The end of a reservation has that reservation's labels.
    func labels(ofOpenReservation id: String, in names: [Name]) -> [String: String]? {
        names.compactMap { self[$0].ids[id] }.first { $0.number.map { $0 > 0 && reservations[$0] != nil } == true }?
            .labels
    }

    /// What answers an invocation's later attempts and undos, if it has ended.
    func tombstone(of attempt: String?, under id: String, in names: [Name]) -> Remembered? {
        attempt.flatMap { attempt in names.compactMap { self[$0].ids["\(id) \(attempt)"] }.first }
    }

    mutating func bury(_ attempt: String, of call: Call, under id: String, in names: [Name], as outcome: Undo) {
        for name in names {
            self[name].ids["\(id) \(attempt)"] = Remembered(
                call: call.essence, status: .ok, since: now, until: now + Model.undoTime, undo: outcome)
        }
    }

    private mutating func leave(_ attempt: String, under id: String, from all: [Name]) -> Undo {
        let names: [Name] = all.filter { self[$0].ids[id] != nil }
        guard let first = names.first.flatMap({ self[$0].ids[id] }) else { return .unknown }
        guard first.canBeUndone else { return .replayed }
        guard now < first.since + Model.undoTime else { return .tooLate }
        guard first.invocations[attempt] != nil else { return .unknown }
        if let outcome = settledOutcome(of: first) { return outcome }
        guard first.invocations.count == 1 else {
            for name in names { self[name].ids[id]!.invocations[attempt] = nil }
            return .replayed
        }
        return takeBack(id, from: names)
    }

    /// The outcome if the end of a call's reservation has decided it already.
    func settledOutcome(of first: Remembered) -> Undo? {
        guard let past = first.number.flatMap({ pastReservations[$0] }) else { return nil }
        if past.ending == .cancelled { return .undone }
        return past.ending == .committed || past.billed?.max() ?? 0 > 0 ? .committed : nil
    }

    /// Takes back the call that these keys remember.
    mutating func takeBack(_ id: String, from names: [Name]) -> Undo {
        let first: Remembered = self[names[0]].ids[id]!
        let past: PastReservation? = first.number.flatMap { pastReservations[$0] }
        if let number = first.number, number > 0, past == nil {
            _ = commit(number, actual: [0])
            return .undone
        }
        if let number = first.number, number > 0 { forgetExpired(number) }
        // An expiry without progress has billed nothing.
        let outcome: Undo =
            past?.billed != nil ? .undone : takeBack(names.flatMap { self[$0].ids[id]!.counted }, turn: first.number)
        for name in names where outcome == .undone { self[name].ids[id] = nil }
        return outcome
    }

    @discardableResult
    mutating func takeBack(_ counted: [Reservation], turn number: Int?) -> Undo {
        if let number, let turn = reservations.removeValue(forKey: number), !turn.isSpent {
            self[turn.permit.name].bucket.giveBack(turn.permit.cost, ofReservation: number)
        }
        guard counted.contains(where: { !openWindows(of: $0).isEmpty }) || !counted.contains(where: \.isBilled)
        else {
            return counted.contains { part in part.finalAt.contains { now >= $1 && hasPeriod($0, part) } }
                ? .final : .reset
        }
        for part in counted { takeOffBills(part) }
        return .undone
    }

    /// A window gives only what is spent, as in a refund. A refund may have taken these very tokens.
    private mutating func takeOffBills(_ part: Reservation) {
        let name: Name = part.permit.name
        var credits: Int = 0
        for (counter, opened) in openWindows(of: part) {
            guard let used = self[name].windows[counter]?.usage(ofWindowOpened: opened) else { continue }
            let spent: Int = holds(of: name, in: counter, opened: opened).reduce(used) { $0 - $1.tokens }
            let (tokens, paid): (Int, Int) = (
                max(0, min(part.permit.cost, spent)), counter == part.paidIn ? part.credits : 0
            )
            credits += giveBack(tokens, paid: paid, of: part, to: name, counter, opened: opened) ?? 0
        }
        self[name].regain(credits: credits)
    }

    /// The windows that have counted it, and are not final. A period that its rule has lost has no bill any more.
    private func openWindows(of part: Reservation) -> [Period.Counter: Double] {
        part.windows.filter { now < part.finalAt[$0.key] ?? .infinity && hasPeriod($0.key, part) }
    }

    private func hasPeriod(_ counter: Period.Counter, _ part: Reservation) -> Bool {
        limits(of: part.permit.name, plan: nil)!.periods.contains { $0.period.counter == counter }
    }
}
