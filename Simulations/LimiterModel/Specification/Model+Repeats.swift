// Calls that count once.

extension Model {
    struct Remembered: Equatable {
        /// The call without what may differ in a repeat.
        var call: Call
        var status: Answer.Status
        var settled: Settled?
        var since: Double
        var until: Double
        var labels: [String: String] = [:]
        /// The invocations that were told "admitted" and have not undone that, and until when each is known by its
        /// name. Nil stands for those without one.
        var invocations: [String?: Double] = [:]
        /// The number of its reservation or of its turn, and what it has counted for this key if it may come back.
        var number: Int?
        var counted: [Reservation] = []
        /// Whether the invocation that has counted it had a name.
        var canBeUndone: Bool = false
        var attempts = Attempts()
        /// For a tombstone, the answer to its undo.
        var undo: Undo?
    }

    /// A call that has succeeded under this id succeeds again, and changes nothing. Any other one gets 422.
    mutating func apply(_ call: Call, once id: String, by attempt: String?) -> Answer {
        var (trial, names): (Model, [Name]) = (self, names(of: call))
        if case .commit(let number, _) = call {
            names =
                (parts(of: number).map { reservations[$0]! } + expiredParts(of: number)).map(\.permit.name) + [
                    Name(rule: "", key: "#\(number)")
                ]
        }
        let invocation: String? = call.canBeUndone ? attempt : nil
        var known: [Remembered] = names.compactMap { self[$0].ids[id] }
        let isSame: Bool =
            known.allSatisfy { $0.call == call.essence } && tombstone(of: invocation, under: id, in: names) == nil
        // Another invocation may try a cancelled job again.
        var former: [String] = []
        if let first = known.first, ending(of: first) == .cancelled, invocation != nil,
            first.invocations[invocation] ?? 0 <= now
        {
            (known, former) = ([], first.invocations.filter { $1 > now }.compactMap(\.key))
        }
        let answer: Answer = trial.apply(call, at: now)
        if !isValid(call) {
            // A call for tokens is replayed although its rule has since lost its plan, or room for its cost.
            if case .key = call { return answer }
            guard names.allSatisfy({ rules[$0.rule] != nil }), !known.isEmpty, isSame else { return answer }
        }
        guard isSame else { return Answer(.neverPasses) }
        if let first = known.first {
            let until: Double = invocation == nil ? .infinity : now + Model.undoTime
            for name in names where first.invocations[invocation] ?? 0 <= now {
                self[name].ids[id]?.invocations[invocation] = until
            }
            for name in Set(names) { self[name].ids[id]?.attempts.lasting += 1 }
            return replay(first, of: call)
        }
        // A commit of too many tokens has ended its reservation all the same.
        let hasActed: Bool =
            answer.status == .ok || trial.reservations.count < reservations.count || trial.expired.count < expired.count
        let whole: Call = .once(id: id, call, attempt: attempt)
        var first = Remembered(
            call: call.essence, status: answer.status, settled: answer.settled, since: now, until: now,
            labels: whole.labels, invocations: [invocation: .infinity])
        if case .reserve(let number, _, _, _) = call { first.number = number }
        if trial.lastTurn < lastTurn {
            trial.reservations[trial.lastTurn]?.hasID = true
            first.number = trial.lastTurn
        }
        if hasActed || !call.permits.isEmpty { trial.noteLines(of: whole, labels: whole.labels, since: self) }
        self = trial
        // Late attempts of the cancelled job have no part in the new one.
        for earlier in former where hasActed && tombstone(of: earlier, under: id, in: names) == nil {
            bury(earlier, of: call, under: id, in: names, as: .undone)
        }
        for name in names where hasActed {
            let usual: Double = (rules[name.rule] ?? rules[names[0].rule])?.rememberIdsFor ?? 86_400
            // A second hour lets a late undo learn that it is too late.
            let automatic: Double = min(usual, (invocation == nil ? 1 : 2) * Model.undoTime)
            let life: Double = id.hasPrefix(ScriptStep.automaticPrefix) ? automatic : usual
            first.until = now + max(call.leastMemory, life)
            first.counted = call.canBeUndone ? answer.counted.filter { $0.permit.name == name } : []
            first.canBeUndone = invocation != nil && !first.counted.isEmpty
            self[name].ids[id] = first
        }
        return answer
    }

    private mutating func replay(_ first: Remembered, of call: Call) -> Answer {
        var replay = Answer(first.status)
        if case .key(let rule, let key, let plan, let change) = call, change.showsKey {
            replay = apply(.key(rule: rule, key: key, plan: plan, .look), at: now)
        }
        (replay.isReplayed, replay.settled, replay.ended) = (true, first.settled, ending(of: first))
        return replay
    }

    private func ending(of first: Remembered) -> Ending? { first.number.flatMap { pastReservations[$0]?.ending } }

    /// Whether the rules have all that a call names, and room for its cost.
    func isValid(_ call: Call) -> Bool {
        func rule(of permit: Permit) -> Rule? {
            limits(of: permit.name, plan: permit.plan) == nil ? nil : rules[permit.rule]
        }
        return switch call {
        case .acquire(let permits, let isCritical):
            permits.allSatisfy { rule(of: $0)?.rejects($0, isCritical: isCritical) == false }
        case .reserve(_, let permits, _, _): isValid(.acquire(permits))
        case .charge(let permits):
            permits.allSatisfy { permit in
                rule(of: permit).map { isBilled(permits) || !$0.rejects(charge: permit) } == true
            }
        case .key(let rule, _, _, .erase): hasHad(rule)
        case .key(let rule, let key, let plan, _): limits(of: Name(rule: rule, key: key), plan: plan) != nil
        default: true
        }
    }

    /// The keys that a call names.
    func names(of call: Call) -> [Name] {
        switch call {
        case .acquire, .reserve, .charge: call.permits.map(\.name)
        case .key(let rule, let key, _, _): [Name(rule: rule, key: key)]
        case .throttle(let key, _, _): [Name(rule: "", key: key)]
        case .once(_, let call, _), .undo(_, let call, _): names(of: call)
        case .put, .delete, .commit, .progress, .renew, .count, .usage, .pastUsage, .notices, .journal: []
        }
    }
}

extension Model.Call {
    /// The same without what may differ in a repeat.
    var essence: Model.Call {
        let bare: [Model.Permit] = permits.map { Model.Permit($0.rule, $0.key, cost: $0.cost) }
        return switch self {
        case .acquire: .acquire(bare)
        case .reserve: .reserve(id: 0, bare, life: 0)
        case .charge: .charge(bare)
        case .key(let rule, let key, _, let change): .key(rule: rule, key: key, change)
        case .commit: self
        case .put, .delete, .progress, .renew, .throttle, .count, .usage, .pastUsage, .notices, .journal, .once, .undo:
            preconditionFailure("\(self) takes no id")
        }
    }

    /// The id of a change that gives something is remembered for at least a week.
    fileprivate var leastMemory: Double {
        if case .key(_, _, _, let change) = self, ![.reset, .erase].contains(change) { 7 * 86_400 } else { 0 }
    }
}
