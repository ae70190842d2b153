// Exports and the journal. Sliding quotas have neither, since they have no windows.

extension Model {
    func export(_ name: Name) -> Answer {
        guard let limits = limits(of: name, plan: nil) else { return Answer(.invalid) }
        var answer = Answer(.ok)
        for (period, tokens) in limits.periods where !period.slides {
            let window: Window = window(of: name, period, tokens: tokens)
            if window.used > 0 { answer.lines.insert([window.used, window.fromCredits]) }
        }
        return answer
    }

    func export(_ name: Name, per: Period.Counter, since: Double) -> Answer {
        guard let (period, tokens) = limits(of: name, plan: nil)?.periods.first(where: { $0.period.counter == per })
        else { return Answer(.invalid) }
        let missing: Double = max(now - rules[name.rule]!.keptTime(of: per)!, forgottenUntil[name.rule]?[per] ?? 0)
        var answer = Answer(.ok)
        var window: Window = window(of: name, period, tokens: tokens)
        window.plan = rules[name.rule]!.known(self[name].storedPlan)
        answer.past = PastUsage(rows: window.rows, missingUntil: missing)
        answer.past!.since = since
        return answer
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

    /// A call with an id has one line for each key whose usage in its journal's period it has changed.
    mutating func noteLines(of call: Call, labels: [String: String], since before: Model) {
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
            let totals: [Int] = [before, self].map { $0[name].windows[per]?.rows.reduce(0) { $0 + $1.used } ?? 0 }
            guard totals[1] != totals[0] else { continue }
            let line = Line(
                key: name.key, kind: kind, id: call.idempotencyKey!, labels: labels, tokens: totals[1] - totals[0])
            self[name].lines = (self[name].lines + [line]).sorted()
        }
    }
}
