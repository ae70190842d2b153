// Exports and notices. Sliding quotas have neither, since they have no windows.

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

    func notices(of rule: String) -> Answer {
        var answer = Answer(.ok)
        answer.notices = keys.keys.filter { $0.rule == rule }.sorted().flatMap { self[$0].notices }
        return answer
    }

    /// Follows each count and each change of a key. It puts the key's plan on the rows of its open windows, and tells
    /// of each share above the last one that the key has spent. Reserved tokens and turns are not spent yet.
    ///
    /// A notice that a change of the rule has made due is optional until the key's next review.
    mutating func review(_ name: Name, nextCall: Double = 0, isOptional: Bool = false) {
        guard let rule = rules[name.rule] else { return }
        let asked: String? = self[name].askedPlan ?? rule.plan(ofAddress: name.key)
        let limits: Limits = rule.limits(
            of: name.key, plan: rule.known(self[name].storedPlan) ?? rule.known(asked), terms: self[name].terms)
        for (period, tokens) in limits.periods where !period.slides {
            let (per, window): (Period.Counter, Window) = (period.counter, window(of: name, period, tokens: tokens))
            if !isOptional, self[name].windows[per] == window {
                self[name].windows[per]!.plan = rule.known(self[name].storedPlan)
            }
            guard let limit = tokens.map(window.limit), limit > 0 else { continue }
            let spent: Int = held(of: name, in: window, period).values.reduce(window.used) {
                $0 - ($1.isSpent ? 0 : $1.permit.cost)
            }
            let told: Int = self[name].told[per].map { $0.end == window.end ? $0.percent : 0 } ?? 0
            for percent in rule.notifyAt where percent > told && 100 * spent >= percent * limit {
                var notice = Notice(key: name.key, per: per.text, end: window.end, percent: percent)
                notice.isCertain = !isOptional && min(window.end, self[name].planEnd?.until ?? .infinity) > nextCall
                notice.isOptional = isOptional
                let same: Int? = self[name].notices.firstIndex {
                    $0.isOptional && ($0.per, $0.end, $0.percent) == (notice.per, notice.end, percent)
                }
                if let same { self[name].notices[same] = notice } else { self[name].notices.append(notice) }
                if !isOptional { self[name].told[per] = notice }
            }
        }
    }
}
