import MillraceAdminAPI
import MillraceLimiterCore
import MillraceRuleFiles
import MillraceTerminalOutput

/// What a key can have beside its plan: a column of `millrace key load`, and an option of `millrace key set`.
enum KeyTerm: String, CaseIterable {
    case startMonth, startDay, timeZone, quota, cap, used, credits

    /// A heading without what separates its words, so that `start_day` and `start day` are `startday`.
    static func word(_ heading: String) -> String { heading.filter { !" _-".contains($0) } }

    /// An empty text removes a term, and leaves a usage or credits as they are.
    func actions(_ text: String) throws(TermsText.Fault) -> [KeyRequest.Action] {
        let isRemoved: Bool = text.isEmpty || text == "none"
        return switch self {
        case .startDay: [.startDay(isRemoved ? nil : try TermsText.startDay(text))]
        case .startMonth: [.startMonth(isRemoved ? nil : try TermsText.startMonth(text))]
        case .timeZone: [.timeZone(isRemoved ? nil : try TermsText.timeZone(text))]
        case .quota: [.quotas(isRemoved ? [] : try TermsText.quotas(text))]
        case .cap: [.cap(isRemoved ? nil : try TermsText.cap(text))]
        case .used: text.isEmpty ? [] : try TermsText.usage(text)
        case .credits: text.isEmpty ? [] : [.setCredits(isRemoved ? 0 : try TermsText.credits(text))]
        }
    }

    /// The object that asks a node for the plan and the terms among these actions.
    static func json(_ actions: [KeyRequest.Action]) -> String {
        var fields: [String] = []
        // The members of the fields that name periods.
        var byPeriod: [String: [String]] = [:]
        func add(_ tokens: Int64, per period: Period?, to field: String) {
            guard let period else { return fields.append(#""\#(field)":\#(tokens)"#) }
            byPeriod[field, default: []].append(#""\#(QuotaText.render(period))":\#(tokens)"#)
        }
        for action in actions {
            switch action {
            case .plan(let name): fields.append(#""plan":\#(name.map(RuleFile.quoted) ?? "null")"#)
            case .startDay(let day): fields.append(#""startDay":\#(day?.description ?? "null")"#)
            case .startMonth(let month): fields.append(#""startMonth":\#(month?.description ?? "null")"#)
            case .timeZone(let zone): fields.append(#""timeZone":\#(zone.map { RuleFile.quoted($0.name) } ?? "null")"#)
            case .quotas([]): fields.append(#""quota":null"#)
            case .quotas(let quotas):
                fields.append(#""quota":[\#(quotas.map { "\"\(TermsText.render($0))\"" }.joined(separator: ","))]"#)
            case .used(let tokens, let period): add(tokens, per: period, to: "used")
            case .paid(let tokens, let payer, let period): add(tokens, per: period, to: payer.column)
            case .setCredits(let tokens): fields.append(#""credits":\#(tokens)"#)
            case .until(let end, let next):
                fields.append(#""until":\#(end.map { RuleFile.quoted(TermsText.render($0)) } ?? "null")"#)
                if let next { fields.append(#""then":\#(RuleFile.quoted(next))"#) }
            case .thenNewWindow: fields.append(#""thenNewWindow":true"#)
            case .thenSameWindow: fields.append(#""thenNewWindow":false"#)
            case .cap(let tokens): fields.append(#""cap":\#(tokens?.description ?? "null")"#)
            case .newWindow: fields.append(#""newWindow":true"#)
            case .show, .reset, .block, .grant, .credit, .refund, .erase, .replay: break
            }
        }
        for field in ["used"] + Payer.allCases.map(\.column) {
            if let members = byPeriod[field] { fields.append(#""\#(field)":{\#(members.joined(separator: ","))}"#) }
        }
        return "{\(fields.joined(separator: ","))}"
    }

    /// Whether these actions give credits to a key, and a plan under which it cannot spend them.
    static func leaveCreditsIdle(_ actions: [KeyRequest.Action], under plans: [PlanList.Entry]) -> Bool {
        var (hasCredits, hasWindows): (Bool, Bool) = (false, true)
        for action in actions {
            switch action {
            case .plan(let name): hasWindows = plans.contains { $0.name == name && !$0.periods.isEmpty }
            case .quotas(let quotas) where !quotas.isEmpty: hasWindows = true
            case .setCredits(let tokens): hasCredits = tokens > 0
            default: continue
            }
        }
        return hasCredits && !hasWindows
    }

    /// Why a rule with these plans would refuse one key's actions; nil if nothing speaks against them. `usageBy` is
    /// the rule's.
    static func fault(of actions: [KeyRequest.Action], under plans: [PlanList.Entry], usageBy: String? = nil) -> String?
    {
        func lack(_ period: Period, maySlide: Bool = false) -> String? {
            let (name, length): (String, String) = (QuotaText.render(period), DurationText.render(period.length))
            if plans.contains(where: { $0.periods.contains(name) || maySlide && $0.slidingPeriods.contains(length) }) {
                return nil
            }
            return "the rule has no \(maySlide ? "quota" : "fixed window") per \(name): correct this row, or the rule"
        }
        // The periods under each plan that the key may have.
        var possible: [[String]] = plans.map(\.periods).filter { !$0.isEmpty }
        for action in actions {
            switch action {
            case .plan(let name): possible = plans.filter { $0.name == name }.map(\.periods)
            case .startMonth(.some): if let fault = lack(.calendar(.year)) { return fault }
            case .startDay(.some) where lack(.calendar(.year)) != nil:
                if let fault = lack(.calendar(.month)) { return fault }
            case .timeZone(.some) where !plans.contains { $0.periods.contains { CalendarUnit(name: $0) != nil } }:
                return "no quota of the rule follows the calendar: omit the time zone"
            case .quotas(let quotas) where !quotas.isEmpty:
                for quota in quotas { if let fault = lack(quota.period, maySlide: true) { return fault } }
                possible = [quotas.filter { lack($0.period) == nil }.map { QuotaText.render($0.period) }]
            case .setCredits where plans.allSatisfy(\.periods.isEmpty):
                return "the rule has no quota with windows for credits to follow: omit the credits"
            case .newWindow where plans.allSatisfy(\.periods.isEmpty):
                return "the rule has no quota with windows: omit --new-window"
            case .thenNewWindow where plans.allSatisfy(\.periods.isEmpty):
                return "the rule has no quota with windows: omit 'thenNewWindow'"
            case .until(_, let next?) where !plans.contains { $0.name == next }:
                return "the rule has no plan '\(next.visible)' to follow: correct 'then', or the rule"
            case .used(_, let period?) where QuotaText.render(period) != usageBy:
                if let fault = lack(period) { return fault }
            case .used(let tokens, nil) where possible.isEmpty || possible.contains { $0.count != 1 }:
                return "the key may have several quotas, or none: name the period of its usage, as in \(tokens)/month"
            default: continue
            }
        }
        return nil
    }
}
