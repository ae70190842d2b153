// Calls that count once, the terms of one key, and the export.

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
        case .reserve(_, let permit, _): essence = .reserve(id: 0, bare(permit))
        case .charge(let permit): essence = .charge(bare(permit))
        case .key(let rule, let key, _, let change):
            (essence, least) = (.key(rule: rule, key: key, change), change == .reset ? 0 : 7 * 86_400)
        case .commit(let number, _):
            names = (reservations[number].map { [$0.permit.name] } ?? []) + [Name(rule: "", key: "#\(number)")]
        case .put, .delete, .throttle, .count, .usage, .once: preconditionFailure("\(call) takes no id")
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
            if case .key(let rule, let key, let plan, _) = call {
                replay = apply(.key(rule: rule, key: key, plan: plan, .look), at: now)
            }
            (replay.isReplayed, replay.settled) = (true, first.settled)
            return replay
        }
        // A commit of too many tokens has ended its reservation all the same.
        let hasActed: Bool = answer.status == .ok || trial.reservations.count < reservations.count
        // It never gives its turn up.
        if trial.lastTurn < lastTurn { trial.reservations[trial.lastTurn] = nil }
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
        case .reserve(_, let permit, _): rule(of: permit)?.rejects(permit, isCritical: false) == false
        case .charge(let permit): rule(of: permit)?.rejects(charge: permit) == false
        case .key(let rule, let key, let plan, _): limits(of: Name(rule: rule, key: key), plan: plan) != nil
        default: true
        }
    }

    /// The keys that a call names.
    func names(of call: Call) -> [Name] {
        switch call {
        case .acquire(let permits, _): permits.map(\.name)
        case .reserve(_, let permit, _), .charge(let permit): [permit.name]
        case .key(let rule, let key, _, _): [Name(rule: rule, key: key)]
        case .throttle(let key, _, _): [Name(rule: "", key: key)]
        case .once(_, let call): names(of: call)
        case .put, .delete, .commit, .count, .usage: []
        }
    }

    /// Returns false if the key's rule lacks the period that the change needs.
    mutating func setTerms(_ change: Change, of name: Name, _ limits: Limits) -> Bool {
        let periods: [Period.Counter] = limits.periods.map(\.period.counter)
        switch change {
        case .credit(let tokens) where periods.contains { !$0.slides }: self[name].credits += tokens
        case .setCredits(let tokens) where periods.contains { !$0.slides }: self[name].credits = tokens
        case .startDay(let day) where day == nil || periods.contains(.calendar(.month)): self[name].terms.startDay = day
        case .timeZone(let zone) where zone == nil || Unit.allCases.contains { periods.contains(.calendar($0)) }:
            self[name].terms.zone = zone
        case .quota(let quota) where quota == nil || periods.contains(quota!.period): self[name].terms.quota = quota
        case .used(let used, let per):
            let only: Period? = limits.fixedQuotas.count == 1 ? limits.longest : nil
            guard let (period, tokens) = limits.periods.first(where: { $0.period.counter == per ?? only?.counter })
            else { return false }
            var window: Window = window(of: name, period, tokens: tokens)
            unbillReservations(of: name, in: window, period)
            window.set(used: used, at: now)
            self[name].windows[period.counter] = window
        default: return false
        }
        return true
    }

    /// Once a window's usage is replaced, no bill has the reservations that it had counted.
    mutating func unbillReservations(of name: Name, in window: Window, _ period: Period) {
        for (id, held) in reservations where id > 0 && held.permit.name == name {
            guard period.slides || held.windows[period.counter] == window.opened else { continue }
            (reservations[id]!.windows[period.counter], reservations[id]!.finalAt[period.counter]) = (nil, nil)
        }
    }

    /// Sliding quotas have no windows to bill.
    func export(_ name: Name) -> Answer {
        guard let limits = limits(of: name, plan: nil) else { return Answer(.invalid) }
        var answer = Answer(.ok)
        for (period, tokens) in limits.periods where !period.slides {
            let window: Window = window(of: name, period, tokens: tokens)
            if window.used > 0 { answer.lines.insert([window.used, window.fromCredits]) }
        }
        return answer
    }
}
