// Calls that a node has answered with 503.

extension Model {
    /// The attempts that have counted a call with an id, or were replayed.
    struct Attempts: Equatable {
        /// How many stay: their callers were told "admitted", or their nodes have died.
        var lasting: Int = 1
        /// The numbers of those that have got 503, until their nodes withdraw them.
        var failed: Set<Int> = []
    }

    /// Notes that the attempt that has just passed gets 503 all the same.
    mutating func fail(_ call: Call, as number: Int) {
        guard case .once(let id, let plain, _) = call, plain.canBeUndone else { return }
        for name in Set(names(of: call)) where self[name].ids[id] != nil {
            self[name].ids[id]!.attempts.lasting -= 1
            self[name].ids[id]!.attempts.failed.insert(number)
        }
    }

    /// Takes a failed attempt off its call. With the last one, the call leaves the bill, and its id is free.
    mutating func withdraw(_ number: Int, of call: Call) {
        guard case .once(let id, let plain, _) = call else { return }
        let names: [Name] = Set(names(of: call)).sorted().filter {
            self[$0].ids[id]?.attempts.failed.contains(number) == true
        }
        for name in names { self[name].ids[id]!.attempts.failed.remove(number) }
        let known: [Remembered] = names.map { self[$0].ids[id]! }
        guard let first = known.first, known.allSatisfy({ $0.attempts == Attempts(lasting: 0) }) else { return }
        let before: Model = self
        // A call that is on no bill stays, since its repeat would otherwise need the rate's tokens a second time.
        let isBilled: Bool = known.flatMap(\.counted).contains { $0.isBilled && $0.isCounted && $0.permit.cost > 0 }
        let isBack: Bool =
            (isBilled || first.number ?? 0 > 0) && (settledOutcome(of: first) ?? takeBack(id, from: names)) == .undone
        for name in names {
            if isBack { self[name].ids[id] = nil } else { self[name].ids[id]!.attempts = Attempts() }
            review(name)
        }
        noteLines(
            of: .undo(id: id, plain, attempt: ""),
            labels: before.labels(ofOpenReservation: id, in: names) ?? call.labels,
            since: before)
    }
}
