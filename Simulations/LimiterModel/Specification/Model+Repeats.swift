// Calls that count once.

extension Model {
    struct Remembered: Equatable {
        /// The call without what may differ in a repeat.
        var call: Call
        var status: Answer.Status
        var settled: Settled?
        var since: Double
        var until: Double
    }

    /// A call that has succeeded under this id succeeds again, and changes nothing. Any other one gets 422.
    mutating func apply(_ call: Call, once id: String) -> Answer {
        var (trial, names, essence) = (self, names(of: call), call)
        var least: Double = 0
        func bare(_ permit: Permit) -> Permit { Permit(permit.rule, permit.key, cost: permit.cost) }
        switch call {
        case .acquire(let all, _): essence = .acquire(all.map(bare))
        case .reserve(_, let all, _): essence = .reserve(id: 0, all.map(bare), life: 0)
        case .charge(let all): essence = .charge(all.map(bare))
        case .key(let rule, let key, _, let change):
            (essence, least) = (.key(rule: rule, key: key, change), [.reset, .erase].contains(change) ? 0 : 7 * 86_400)
        case .commit(let number, _):
            names = parts(of: number).map { reservations[$0]!.permit.name } + [Name(rule: "", key: "#\(number)")]
        case .put, .delete, .throttle, .count, .usage, .pastUsage, .notices, .once:
            preconditionFailure("\(call) takes no id")
        }
        let known: [Remembered] = names.compactMap { self[$0].ids[id] }
        let answer: Answer = trial.apply(call, at: now)
        let isSame: Bool = known.allSatisfy { $0.call == essence }
        if !isValid(call) {
            // A call for tokens is replayed although its rule has since lost its plan, or room for its cost.
            if case .key = call { return answer }
            guard names.allSatisfy({ rules[$0.rule] != nil }), !known.isEmpty, isSame else { return answer }
        }
        guard isSame else { return Answer(.neverPasses) }
        if let first = known.first {
            var replay = Answer(first.status)
            if case .key(let rule, let key, let plan, let change) = call, change.showsKey {
                replay = apply(.key(rule: rule, key: key, plan: plan, .look), at: now)
            }
            (replay.isReplayed, replay.settled) = (true, first.settled)
            return replay
        }
        // A commit of too many tokens has ended its reservation all the same.
        let hasActed: Bool = answer.status == .ok || trial.reservations.count < reservations.count
        if trial.lastTurn < lastTurn { trial.reservations[trial.lastTurn]?.hasID = true }
        self = trial
        for name in names where hasActed {
            let life: Double = (rules[name.rule] ?? rules[names[0].rule])?.rememberIdsFor ?? 3_600
            self[name].ids[id] = Remembered(
                call: essence, status: answer.status, settled: answer.settled, since: now,
                until: now + max(least, life))
        }
        return answer
    }

    /// Whether the rules have all that a call names, and room for its cost.
    func isValid(_ call: Call) -> Bool {
        func rule(of permit: Permit) -> Rule? {
            limits(of: permit.name, plan: permit.plan) == nil ? nil : rules[permit.rule]
        }
        return switch call {
        case .acquire(let permits, let isCritical):
            permits.allSatisfy { rule(of: $0)?.rejects($0, isCritical: isCritical) == false }
        case .reserve(_, let permits, _): isValid(.acquire(permits))
        case .charge(let permits): permits.allSatisfy { rule(of: $0)?.rejects(charge: $0) == false }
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
        case .once(_, let call): names(of: call)
        case .put, .delete, .commit, .count, .usage, .pastUsage, .notices: []
        }
    }
}
