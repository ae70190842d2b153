// Exports and the journal. Sliding quotas have neither, since they have no windows.

extension Model {
    func export(_ name: Name) -> Answer {
        guard let limits = limits(of: name, plan: nil) else { return Answer(.invalid) }
        var answer = Answer(.ok)
        for (period, tokens) in limits.periods where !period.slides {
            for row in exported(name, period, tokens: tokens).bill.rows where row.used > 0 {
                answer.lines.insert([row.used, row.fromCredits, row.overage])
            }
        }
        return answer
    }

    func export(_ name: Name, per: Period.Counter, since: Double) -> Answer {
        guard let (period, tokens) = limits(of: name, plan: nil)?.periods.first(where: { $0.period.counter == per })
        else { return Answer(.invalid) }
        let kept: Double = min(
            rules[name.rule]!.keptTime(of: per)!, name.key.first!.isNumber ? per.briefTime : .infinity)
        let missing: Double = max(now - kept, forgottenUntil[name.rule]?[per] ?? 0)
        var answer = Answer(.ok)
        answer.past = PastUsage(rows: exported(name, period, tokens: tokens).rows, missingUntil: missing)
        answer.past!.since = since
        return answer
    }

    /// A window under the plan that its key has while no call names one.
    private func exported(_ name: Name, _ period: Period, tokens: Int?) -> Window {
        let usual: Limits = usualLimits(of: name)!
        var window: Window = window(of: name, period, tokens: tokens)
        window.follow(usual.plan, tokens: usual.periods.first { $0.period.counter == period.counter }!.tokens, at: now)
        return window
    }

    /// Puts a key's plan on the bills of its open windows.
    mutating func followPlan(of name: Name) {
        guard let limits = usualLimits(of: name) else { return }
        for (period, tokens) in limits.periods
        where self[name].windows[period.counter] == window(of: name, period, tokens: tokens) {
            self[name].windows[period.counter]!.follow(limits.plan, tokens: tokens, at: now)
        }
    }

    /// What open reservations and the turns in a key's queue hold of the window that was opened at this time.
    func holds(of name: Name, in counter: Period.Counter, opened: Double) -> [Bill.Hold] {
        reservations.filter { id, held in
            held.permit.name == name && !held.isSpent && held.windows[counter] == opened
                && (id > 0 || self[name].bucket.turns.contains { $0.id == id })
        }.values.map { ($0.plan, $0.permit.cost, $0.paidIn == counter ? $0.credits : 0) }
    }

    /// Takes tokens off a window, and returns the credits that the key must get; nil if the window is gone. `part` is
    /// the call that has counted them; nil for a refund.
    mutating func giveBack(
        _ tokens: Int, paid: Int, of part: Reservation?, to name: Name, _ counter: Period.Counter, opened: Double
    ) -> Int? {
        let holds: [Bill.Hold] = holds(of: name, in: counter, opened: opened)
        return self[name].windows[counter]?.giveBack(
            tokens, of: part.map { ($0.plan, $0.takenAt) }, paid: paid, holds: holds, toWindowOpened: opened)
    }

    /// Whether a rule exists, or was deleted.
    func hasHad(_ rule: String) -> Bool { forgottenUntil[rule] != nil }

    /// A rule that keeps more windows, or another period, cannot bring back what was not kept before.
    mutating func noteForgottenWindows(before new: Rule) {
        guard rules[new.name] != nil || forgottenUntil[new.name] != nil else {
            forgottenUntil[new.name] = [:]
            return
        }
        for per in new.limits(of: "", plan: nil).periods.map(\.period.counter) {
            let until: Double = now - (rules[new.name]?.keptTime(of: per) ?? 0)
            forgottenUntil[new.name]![per] = max(forgottenUntil[new.name]![per] ?? 0, until)
        }
    }

    func journal(of rule: String) -> Answer {
        var answer = Answer(.ok)
        answer.journal = keys.filter { $0.key.rule == rule }.flatMap(\.value.lines).sorted()
        return answer
    }

    /// A call with an id has one line for each key and plan whose usage in its journal's period it has changed. A
    /// change that names a key's terms has one, too, and so has a reset that ends a block.
    mutating func noteLines(of call: Call, labels: [String: String], since before: Model) {
        if case .key(let rule, let key, _, let change) = call.plain, rules[rule]?.journalPeriod != nil,
            case let name = Name(rule: rule, key: key),
            change.namesTerms || change == .reset && before[name].blockedUntil > now
        {
            let line = Line(key: key, kind: "terms", id: call.idempotencyKey!, labels: [:], tokens: 0)
            self[name].lines = (self[name].lines + [line]).sorted()
        }
        let kind: String? =
            switch call.plain {
            case .acquire: "call"
            case .charge: "charge"
            case .reserve: "reserve"
            case .undo: "undo"
            default: nil
            }
        for name in Set(names(of: call)) {
            guard let kind, let per = rules[name.rule]?.journalPeriod else { continue }
            var changes: [String?: Int] = [:]
            for row in self[name].windows[per]?.rows ?? [] { changes[row.plan, default: 0] += row.used }
            for row in before[name].windows[per]?.rows ?? [] { changes[row.plan, default: 0] -= row.used }
            let lines: [Line] = changes.values.filter { $0 != 0 }.map {
                Line(key: name.key, kind: kind, id: call.idempotencyKey!, labels: labels, tokens: $0)
            }
            self[name].lines = (self[name].lines + lines).sorted()
        }
    }
}
