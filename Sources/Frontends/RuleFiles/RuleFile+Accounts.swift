import MillraceLimiterCore

/// Writes quotas, plans, lock-outs and what is kept of the usage.
extension RuleFile {
    static func accountFields(of rule: Rule) -> [(name: String, json: String)] {
        var fields: [(name: String, json: String)] = []
        if rule.showsQuotas { fields.append(("quota", json(rule.quotas, hasShiftedYears: rule.hasShiftedYears))) }
        if let overage = rule.overage { fields.append(("overage", json(overage: overage))) }
        if !rule.plans.isEmpty {
            fields.append(
                ("plans", "{\(rule.plans.map { "\(quoted($0.name)):\(json($0, of: rule))" }.joined(separator: ","))}"))
        }
        if let header = rule.planHeader { fields.append(("planFrom", "{\"header\":\(quoted(header))}")) }
        if let time = rule.blockFor { fields.append(("blockFor", quoted(DurationText.render(time)))) }
        if let count = rule.bookkeeping.keepWindows { fields.append(("keepWindows", String(count))) }
        if let unit = rule.bookkeeping.usageBy { fields.append(("usageBy", quoted(unit.name))) }
        if !rule.shares.isEmpty { fields.append(("notifyAt", "[\(rule.shares.map(quoted).joined(separator: ","))]")) }
        if !rule.levels.isEmpty { fields.append(("notifyAtCredits", "[\(rule.levels.joined(separator: ","))]")) }
        if let period = rule.bookkeeping.journal { fields.append(("journal", quoted(QuotaText.render(period)))) }
        if let life = rule.rememberIdsFor { fields.append(("rememberIdsFor", quoted(DurationText.render(life)))) }
        if rule.lends { fields.append(("lend", "true")) }
        if rule.countedBy != .either { fields.append(("countedBy", quoted(rule.countedBy.name))) }
        return fields
    }

    private static func json(_ plan: Plan, of rule: Rule) -> String {
        var fields: [String] = plan.isUnlimited ? ["\"unlimited\":true"] : []
        if let limit = plan.limit { fields += ["\"rate\":\(json(rate: limit))", "\"burst\":\(limit.burst)"] }
        if let quotas = plan.quotas {
            fields.append("\"quota\":\(json(quotas, hasShiftedYears: rule.hasShiftedYears))")
        }
        if let overage = plan.overage { fields.append("\"overage\":\(json(overage: overage))") }
        if !plan.addresses.isEmpty {
            fields.append("\"addresses\":[\(plan.addresses.map { quoted($0.description) }.joined(separator: ","))]")
        }
        return "{\(fields.joined(separator: ","))}"
    }

    private static func json(overage: Int64) -> String {
        overage == Overage.unlimited ? quoted(QuotaText.render(overage: overage)) : String(overage)
    }

    private static func json(_ quotas: [Quota], hasShiftedYears: Bool) -> String {
        let objects: [String] = quotas.map { quota in
            var fields: [String] = ["\"tokens\":\(quota.tokens)", "\"per\":\(quoted(QuotaText.render(quota.period)))"]
            if case .calendar(let unit, let zone, let day, let month) = quota.period {
                fields.append("\"timeZone\":\(quoted(zone.name))")
                // A plan's quota would otherwise inherit its rule's start.
                let namesYear: Bool = unit == .year && hasShiftedYears
                if unit == .week { fields.append("\"startDay\":\(quoted(QuotaText.weekdays[day - 1]))") }
                if namesYear { fields.append("\"startMonth\":\(month)") }
                if unit == .month || namesYear { fields.append("\"startDay\":\(day)") }
            }
            if case .aligned = quota.period { fields.append("\"aligned\":true") }
            if quota.period.isSliding { fields.append("\"sliding\":true") }
            if quota.countsRefused { fields.append("\"countsRefused\":true") }
            return "{\(fields.joined(separator: ","))}"
        }
        return "[\(objects.joined(separator: ","))]"
    }

    static func yaml(accountsOf rule: Rule, into text: inout String) {
        if rule.showsQuotas { text += "    quota: \(yaml(rule.quotas, inheritingFrom: []))\n" }
        if let overage = rule.overage { text += "    overage: \(QuotaText.render(overage: overage))\n" }
        if !rule.plans.isEmpty { text += "    plans:\n" }
        for plan in rule.plans {
            text += "      \(isPlainWord(plan.name) ? plan.name : quoted(plan.name)): \(yaml(plan, of: rule))\n"
        }
        if let header = rule.planHeader { text += "    planFrom: {header: \(quoted(header))}\n" }
        if let time = rule.blockFor { text += "    blockFor: \(DurationText.render(time))\n" }
        if let count = rule.bookkeeping.keepWindows { text += "    keepWindows: \(count)\n" }
        if let unit = rule.bookkeeping.usageBy { text += "    usageBy: \(unit.name)\n" }
        if !rule.shares.isEmpty { text += "    notifyAt: [\(rule.shares.joined(separator: ", "))]\n" }
        if !rule.levels.isEmpty { text += "    notifyAtCredits: [\(rule.levels.joined(separator: ", "))]\n" }
        if let period = rule.bookkeeping.journal { text += "    journal: \(QuotaText.render(period))\n" }
        if let life = rule.rememberIdsFor { text += "    rememberIdsFor: \(DurationText.render(life))\n" }
        if rule.lends { text += "    lend: true\n" }
        if rule.countedBy != .either { text += "    countedBy: \(rule.countedBy.name)\n" }
    }

    private static func yaml(_ plan: Plan, of rule: Rule) -> String {
        var fields: [String] = plan.isUnlimited ? ["unlimited: true"] : []
        if let limit = plan.limit {
            fields.append("rate: \(RateText.render(limit))")
            if limit.burst != limit.tokens { fields.append("burst: \(limit.burst)") }
        }
        if let quotas = plan.quotas { fields.append("quota: \(yaml(quotas, inheritingFrom: rule.quotas))") }
        if let overage = plan.overage { fields.append("overage: \(QuotaText.render(overage: overage))") }
        if !plan.addresses.isEmpty {
            fields.append("addresses: [\(plan.addresses.map { quoted($0.description) }.joined(separator: ", "))]")
        }
        return "{\(fields.joined(separator: ", "))}"
    }

    private static func yaml(_ quotas: [Quota], inheritingFrom rule: [Quota]) -> String {
        let texts: [String] = quotas.map { yaml($0, inheritingFrom: rule) }
        return texts.count == 1 ? texts[0] : "[\(texts.joined(separator: ", "))]"
    }

    private static func yaml(_ quota: Quota, inheritingFrom rule: [Quota]) -> String {
        var fields: [String] = []
        if case .calendar(let unit, let zone, let day, let month) = quota.period {
            let inherited = InheritedCalendar(of: unit, from: rule)
            if zone.name != inherited.zone.name {
                fields.append("timeZone: \(zone.name.contains(":") ? quoted(zone.name) : zone.name)")
            }
            if month != inherited.startMonth { fields.append("startMonth: \(month)") }
            if day != inherited.startDay {
                fields.append("startDay: \(unit == .week ? QuotaText.weekdays[day - 1] : String(day))")
            }
        }
        if case .aligned = quota.period { fields.append("aligned: true") }
        if quota.period.isSliding { fields.append("sliding: true") }
        if quota.countsRefused { fields.append("countsRefused: true") }
        let per: String = QuotaText.render(quota.period)
        guard !fields.isEmpty else { return "\(quota.tokens)/\(per)" }
        return "{tokens: \(quota.tokens), per: \(per), \(fields.joined(separator: ", "))}"
    }
}

extension Rule {
    fileprivate var shares: [String] { bookkeeping.notifyAt.map { "\($0)%" } }

    fileprivate var levels: [String] { bookkeeping.notifyAtCredits.map(String.init) }

    /// Whether its text needs the field `quota`. An empty list says that only the plans have limits.
    var showsQuotas: Bool { !quotas.isEmpty || !limitsRate && concurrency == nil }
}
