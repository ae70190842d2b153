// Rules and calls as users type them.

extension Double {
    /// Whole seconds as a duration.
    package var text: String {
        let (seconds, units): (Int, [(Int, String)]) = (Int(self), [(86_400, "d"), (3_600, "h"), (60, "m"), (1, "s")])
        return units.first { seconds % $0.0 == 0 }.map { "\(seconds / $0.0)\($0.1)" }!
    }
}

private func mapping(_ fields: [String?]) -> String { "{" + fields.compactMap(\.self).joined(separator: ", ") + "}" }

private func field(ofOverage tokens: Int) -> String {
    "overage: " + (tokens == Model.unlimited ? "unlimited" : "\(tokens)")
}

extension Model.Rate {
    fileprivate var fields: String {
        "rate: \(tokens)/\(Double(seconds).text)" + (burst == tokens ? "" : ", burst: \(burst)")
    }
}

extension [Model.Quota] {
    fileprivate var field: String { "quota: [" + map(\.text).joined(separator: ", ") + "]" }
}

extension Model.Quota {
    fileprivate var text: String {
        var fields: [String?] = ["tokens: \(tokens)"]
        switch period {
        case .duration(let seconds): fields += ["per: \(seconds.text)"]
        case .aligned(let seconds): fields += ["per: \(seconds.text)", "aligned: true"]
        case .sliding(let seconds): fields += ["per: \(seconds.text)", "sliding: true"]
        case .calendar(let unit, let zone, let day, let month):
            let days: [String] = ["monday", "tuesday", "wednesday", "thursday", "friday", "saturday", "sunday"]
            // A plan's quota would inherit what it does not name.
            fields += ["per: \(unit)", "timeZone: \(zone)"]
            if unit == .year { fields.append("startMonth: \(month)") }
            if unit == .week || unit == .month || unit == .year {
                fields.append("startDay: " + (unit == .week ? days[day - 1] : "\(day)"))
            }
        }
        return mapping(fields + [countsRefused ? "countsRefused: true" : nil])
    }
}

extension Model.Period {
    /// As in `100/month`.
    package var text: String { if case .calendar(let unit, _, _, _) = self { unit.rawValue } else { length.text } }
}

extension Model.Plan {
    fileprivate var text: String {
        mapping([
            rate?.fields, quotas?.field, overage.map(field(ofOverage:)), isUnlimited ? "unlimited: true" : nil,
            network.map { "addresses: [\($0).0.0.0/8]" },
        ])
    }
}

extension Model.Rule {
    /// A rules file with this rule.
    package var file: String {
        var fields: [String?] = ["name: \(name)", rate?.fields, quotas.isEmpty && rate != nil ? nil : quotas.field]
        fields.append(overage.map(field(ofOverage:)))
        if !plans.isEmpty {
            fields.append("plans: " + mapping(plans.keys.sorted().map { "\($0): \(plans[$0]!.text)" }))
        }
        if !overrides.isEmpty {
            fields.append("overrides: " + mapping(overrides.keys.sorted().map { "\($0): {\(overrides[$0]!.fields)}" }))
        }
        fields += [blockFor.map { "blockFor: \($0.text)" }, delay.map { "onLimit: {delay: \($0.text)}" }]
        fields += [
            isShadow ? "shadow: true" : nil, criticalPercent > 0 ? "reserveForCritical: \(criticalPercent)%" : nil,
        ]
        if rememberIdsFor != 86_400 { fields.append("rememberIdsFor: \(rememberIdsFor.text)") }
        fields += [keepWindows.map { "keepWindows: \($0)" }, countsDays ? "usageBy: day" : nil]
        if !notifyAt.isEmpty { fields.append("notifyAt: [" + notifyAt.map { "\($0)%" }.joined(separator: ", ") + "]") }
        if !notifyAtCredits.isEmpty { fields.append("notifyAtCredits: \(notifyAtCredits)") }
        fields.append(journalPeriod.map { "journal: \($0.text)" })
        return "rules: [" + mapping(fields + otherFields) + "]"
    }
}

extension Model.Permit {
    /// Its fields in the body of an HTTP request.
    package var fields: String {
        #""rule":"\#(rule)","key":"\#(key)","cost":\#(cost)"# + (plan.map { #","plan":"\#($0)""# } ?? "")
    }
}

extension [Model.Permit] {
    /// Their fields in the body of an HTTP request.
    package var fields: String {
        count == 1 ? self[0].fields : #""permits":[\#(map { "{\($0.fields)}" }.joined(separator: ","))]"#
    }
}

extension [Int] {
    /// One number, or a list.
    package var json: String { count == 1 ? "\(self[0])" : "[" + map(String.init).joined(separator: ",") + "]" }
}

extension Model.Change {
    /// Its fields in the body of a `PUT`.
    fileprivate var fields: String {
        func json(_ text: String?) -> String { text.map { "\"\($0)\"" } ?? "null" }
        return switch self {
        case .plan(let name): #""plan":\#(json(name))"#
        case .block(let seconds): #""blockFor":\#(json(seconds?.text))"#
        case .setCredits(let tokens): #""credits":\#(tokens)"#
        case .startDay(let day): #""startDay":\#(day?.description ?? "null")"#
        case .startMonth(let month): #""startMonth":\#(month?.description ?? "null")"#
        case .timeZone(let zone): #""timeZone":\#(json(zone))"#
        case .quota(let own): #""quota":\#(json(own.map { "\($0.tokens)/\($0.period.text)" }))"#
        case .cap(let tokens): #""cap":\#(tokens?.description ?? "null")"#
        case .used(let tokens, let per, let payers):
            [("used", tokens), ("fromCredits", payers?.credits), ("overage", payers?.overage)].compactMap {
                name, part in
                part.map { part in #""\#(name)":"# + (per.map { #"{"\#($0.text)":\#(part)}"# } ?? "\(part)") }
            }.joined(separator: ",")
        case .until(nil, _, _): #""until":null"#
        case .until(let end?, let then, let newWindow):
            #""until":"\#(end.text)","then":\#(json(then))"# + (newWindow.map { #","thenNewWindow":\#($0)"# } ?? "")
        case .newWindow: #""newWindow":true"#
        case .all(let changes): changes.map(\.fields).joined(separator: ",")
        case .look, .reset, .grant, .credit, .refund, .erase, .replay:
            preconditionFailure("\(self) has a route of its own")
        }
    }
}

extension Model.End {
    fileprivate var text: String {
        switch self {
        case .after(let seconds): seconds.text
        case .windowEnd: "windowEnd"
        case .longAgo: "2020-01-01"
        }
    }
}

extension Model.Call: CustomStringConvertible {
    package var description: String {
        switch self {
        case .put(let rule): return "echo '\(rule.file)' | millrace rules apply --force -f -"
        case .delete(let rule): return "DELETE /v1/rules/\(rule)?force=true"
        case .acquire(let permits, _) where permits[0].cost < 0:
            return "Envoy gives \(-permits[0].cost) hits of \(permits[0].key) back to \(permits[0].rule)"
        case .acquire(let permits, let isCritical):
            return "POST /v1/acquire {\(permits.fields)\(isCritical ? #","priority":"critical""# : "")}"
        case .reserve(let id, let permits, let life, let billsProgress):
            let onExpiry: String = billsProgress ? "" : #","onExpiry":"all""#
            return #"ID\#(id) = POST /v1/reserve {\#(permits.fields),"ttlMs":\#(Int(life * 1_000))\#(onExpiry)}"#
        case .commit(let id, let actual): return #"POST /v1/reserve/ID\#(id)/commit {"actual":\#(actual.json)}"#
        case .renew(let id): return "POST /v1/reserve/ID\(id)/renew"
        case .progress(let id, let used): return #"POST /v1/reserve/ID\#(id)/progress {"used":\#(used.json)}"#
        case .once(let id, let call, let attempt):
            return "\(call) with Idempotency-Key: \(id)" + (attempt.map { ", Millrace-Attempt: \($0)" } ?? "")
        case .undo(let id, let call, let attempt):
            return "POST /v1/undo {\(call.permits.fields)} with Idempotency-Key: \(id), Millrace-Attempt: \(attempt)"
        case .journal(let rule): return #"millrace journal | grep '"rule":"\#(rule)"'"#
        case .usage(let rule, let key): return "millrace usage \(rule) --per all | grep ^\(key),"
        case .pastUsage(let rule, let key, let per, let seconds):
            return "millrace usage \(rule) --key \(key) --per \(per.text) --since $(date -Is -d-\(Int(seconds))sec)"
        case .notices(let rule): return "GET /v1/notices?rule=\(rule)"
        case .charge(let permits): return "POST /v1/charge {\(permits.fields)}"
        case .throttle(let key, let rate, let cost):
            return "CL.THROTTLE \(key) \(rate.burst - 1) \(rate.tokens) \(rate.seconds) \(cost)"
        case .count(let key, let tokens, let seconds, let cost):
            return "INCREX \(key) BYINT \(cost) UBOUND \(tokens) EX \(Int(seconds)) ENX"
        case .key(let rule, let key, let plan, let change):
            let (path, query) = ("/v1/rules/\(rule)/keys/\(key)", plan.map { "?plan=\($0)" } ?? "")
            return switch change {
            case .look: "GET \(path)\(query)"
            case .reset: "POST \(path)/reset\(query)"
            case .erase: "DELETE \(path)"
            case .grant(let tokens): #"POST \#(path)/grant\#(query) {"tokens":\#(tokens)}"#
            case .credit(let tokens): #"POST \#(path)/grant\#(query) {"tokens":\#(tokens),"lasting":true}"#
            case .refund(let cost): "POST /v1/refund {\(Model.Permit(rule, key, cost: cost, plan: plan).fields)}"
            case .replay(let tokens, let paid):
                #"POST /v1/journal/replay {"rule":"\#(rule)","key":"\#(key)","lines":[{"window":NOW,"at":NOW,"#
                    + #""tokens":\#(tokens),"credits":\#(-paid)}]}"#
            default: "PUT \(path)\(query) {\(change.fields)}"
            }
        }
    }
}

extension Model.Answer: CustomStringConvertible {
    package var description: String {
        var parts: [String] = ["\(status)"]
        if status == .refused, self != .bareRefusal { parts.append("retry in \((retryAfter * 100).rounded() / 100) s") }
        parts += blocked.indices.filter { blocked[$0] }.map { "permit \($0 + 1) is blocked" }
        parts += (refusedBy ?? []).map { "by \($0)" }.sorted()
        if let dueIn, dueIn > 0 { parts.append("due in \((dueIn * 100).rounded() / 100) s") }
        parts += remaining.map { $0.map { "\($0) left" } ?? "no limit" }
        if let settled { parts.append("\(settled.returned.json) returned") }
        if settled?.isAfterFinalBill == true { parts.append("after a final bill") }
        if isReplayed { parts.append("replayed") }
        if let ended { parts.append("ended as \(ended)") }
        if let undo { parts.append([.undone, .unknown].contains(undo) ? undo.rawValue : "kept as \(undo.rawValue)") }
        if let progress { parts.append("progress \(progress.json)") }
        parts += journal.map {
            "\($0.kind) of \($0.tokens) for \($0.key) with \($0.id) \($0.labels["try"] ?? "and no label")"
        }
        parts += lines.map { "\($0[0]) used, \($0[1]) from credits, \($0[2]) overage" }.sorted()
        parts += (past?.rows ?? []).map {
            "\($0.used) used (\($0.fromCredits) from credits, \($0.overage) overage) under \($0.plan ?? "no plan") until @\(Int($0.end))"
        }
        if let time = past?.missingUntil { parts.append("missing until @\(Int(time))") }
        parts += notices.map { notice in
            let level: String =
                notice.credits.map { "\($0) credits" } ?? notice.cap.map { "cap \($0)" } ?? "\(notice.percent)%"
            return
                "\(notice.key) \(notice.isRefusal ? "refused" : "at") \(level) of the \(notice.per) until @\(Int(notice.end))"
        }
        if let credits = state?.credits, credits > 0 { parts.append("\(credits) credits") }
        if let plan = state?.plan { parts.append("plan \(plan)") }
        if let end = state?.planEnd { parts.append("then \(end.then ?? "no plan") from @\(Int(end.until))") }
        if state?.planEnd?.newWindow == true { parts.append("then a new window") }
        if let end = state?.blockedUntil { parts.append("blocked until @\(Int(end))") }
        if let tokens = state?.rateRemaining { parts.append("\(tokens) left of the rate") }
        for quota in state?.quotas ?? [] {
            let end: String = quota.end.map { " until @\(Int($0))" } ?? ""
            parts.append("\(quota.used) of \(quota.limit) used\(end) (\(quota.previousUsed) before)")
            if let overage = quota.overage, overage > 0 { parts.append("\(overage) overage") }
            if let exempt = quota.exempt, exempt > 0 { parts.append("\(exempt) exempt") }
            if let reserved = quota.reserved, reserved > 0 { parts.append("\(reserved) reserved") }
        }
        return parts.joined(separator: ", ")
    }
}
