import HTTPTypes
import HummingbirdCore
import MillraceAccessTokens
import MillraceAdminAPI
import MillraceLimiterCore
import MillraceRuleFiles
import NIOCore

/// The routes that list a rule's keys, their usage and its plans.
extension KeyRoutes {
    /// How often the node is asked for one page. Each time it searches only for a moment.
    static let maximumSearches: Int = 32
    /// A page ends early once its keys have so many bytes.
    static let maximumPageBytes: Int = 1 << 20
    private static let keysPerSearch: Int = 1_000

    /// Answers `GET /v1/rules/{rule}/keys` and `GET /v1/rules/{rule}/usage`.
    func list(_ route: Route, rule: String, _ parameters: [(name: String, value: String)], for caller: Caller)
        async throws(Problem) -> Response
    {
        if !caller.seesKeyChanges(ofRule: rule) { try caller.need(.read) }
        let (query, isTable, per) = try Self.query(parameters, ofUsage: route == .usage)
        let page: KeyPage = try await page(of: rule, query, per: per, for: caller)
        // Reading the page has brought the node's rules up to date.
        if let per { try await check(period: per, ofRule: rule) }
        return try await rendering.run(for: caller) {
            let list = KeyList(page, ofUsage: query.usage != nil)
            var response: Response
            if isTable {
                var table = ByteBuffer(string: query.after == nil ? UsageRow.heading + "\n" : "")
                for row in list.usage ?? [] { table.writeString(row.line) }
                response = AdminRoutes.ok(table, type: "text/csv; charset=utf-8")
            } else {
                response = AdminRoutes.ok(encoding: list)
            }
            response.headers[HTTPField.Name(KeyList.nextField)!] = list.next
            response.headers[HTTPField.Name(KeyList.progressField)!] = String(page.progress)
            response.headers[HTTPField.Name(KeyList.incompleteField)!] = page.isIncomplete ? "true" : nil
            return response
        }
    }

    /// Answers `GET /v1/rules/{rule}/plans`.
    func plans(ofRule name: String, for caller: Caller) async throws(Problem) -> Response {
        if !caller.seesKeyChanges(ofRule: name) { try caller.need(.read) }
        guard await control.catchUp() else {
            throw .unavailable("this node may have missed changes", remedy: "try again, or at another node")
        }
        guard let rule = await control.rules().first(where: { $0.rule.name == name })?.rule else {
            throw await unknownRule(name)
        }
        var list = PlanList(plans: [])
        for plan: Plan? in [nil] + rule.plans {
            let periods: [Period] = plan?.isUnlimited == true ? [] : (plan?.quotas ?? rule.quotas).map(\.period)
            var entry = PlanList.Entry(
                name: plan?.name, periods: periods.filter { !$0.isSliding }.map(QuotaText.render),
                slidingPeriods: periods.filter(\.isSliding).map(QuotaText.render))
            if let plan { entry.keys = await control.keyCount(onPlan: plan.name, ofRule: name) }
            list.plans.append(entry)
        }
        return AdminRoutes.ok(encoding: list)
    }

    /// An empty export for a mistyped period would look like a month without customers.
    private func check(period: String, ofRule name: String) async throws(Problem) {
        guard let rule = await control.rules().first(where: { $0.rule.name == name })?.rule else {
            throw await unknownRule(name)
        }
        let quotas: [Quota] = rule.quotas + rule.plans.flatMap { $0.quotas ?? [] }
        let known: Set<String> = Set(quotas.map(\.period).filter { !$0.isSliding }.map(QuotaText.render))
        guard !known.contains(period) else { return }
        let remedy: String =
            known.isEmpty
            ? "give the rule a quota such as 1000/month"
            : "name one of its periods: " + known.sorted().joined(separator: ", ")
        throw Self.refusal("rule '\(name)' has no quota with windows per \(period)", remedy: remedy)
    }

    /// With `per`, the page has only the usage of the period with that name, and only the keys that have such usage.
    private func page(of rule: String, _ wanted: KeyQuery, per: String?, for caller: Caller) async throws(Problem)
        -> KeyPage
    {
        var (page, query, bytes): (KeyPage, KeyQuery, Int) = (KeyPage(), wanted, 0)
        for _ in 0..<Self.maximumSearches {
            query.top = min(Self.keysPerSearch, wanted.top - page.keys.count)
            guard case .listed(var part) = try await submit(KeyRequest(rule: rule, listing: query), by: caller) else {
                throw .unavailable("the keys could not be read in time", remedy: "try again")
            }
            if let per {
                for i in part.keys.indices { part.keys[i].usage.removeAll { QuotaText.render($0.period) != per } }
                part.keys.removeAll { $0.usage.isEmpty }
            }
            page.keys += part.keys
            bytes += part.keys.reduce(0) { $0 + $1.key.count * max(1, $1.usage.count) }
            (page.next, query.after, page.isIncomplete) = (part.next, part.next, page.isIncomplete || part.isIncomplete)
            if part.next == nil || page.keys.count >= wanted.top || bytes >= Self.maximumPageBytes { break }
        }
        return page
    }

    private static func query(_ parameters: [(name: String, value: String)], ofUsage: Bool) throws(Problem) -> (
        KeyQuery, isTable: Bool, per: String?
    ) {
        var (query, isTable, per): (KeyQuery, Bool, String?) = (KeyQuery(), false, nil)
        if ofUsage { query.usage = .current }
        for (name, value) in parameters {
            func wrong(_ remedy: String) -> Problem {
                .malformed("the parameter '\(name)' is '\(value.prefix(60))'", remedy: remedy)
            }
            func choice(of chosen: String, over usual: String) throws(Problem) -> Bool {
                guard value == chosen || value == usual else { throw wrong("use \(chosen) or \(usual)") }
                return value == chosen
            }
            switch name {
            case "plan": query.plan = value.isEmpty ? nil : value
            case "blocked": query.isBlockedOnly = try choice(of: "true", over: "false")
            case "prefix": query.prefix = KeyText.key(of: value)
            case "top": query.top = try AdminRoutes.top(value, maximum: KeyQuery.maximumTop)
            case "after":
                query.after = KeyQuery.Cursor(value)
                if query.after == nil, !value.isEmpty {
                    throw refusal("the cursor in 'after' is damaged: use 'next' of the last page, unchanged")
                }
            case "window" where ofUsage:
                query.usage = try choice(of: "previous", over: "current") ? .previous : .current
            case "per" where ofUsage:
                guard let period = QuotaText.parse(period: value[...]) else {
                    throw wrong("use a period of the rule, such as month or 15m")
                }
                per = QuotaText.render(period)
            case "format" where ofUsage: isTable = try choice(of: "csv", over: "json")
            default:
                throw AdminRoutes.unknownParameter(
                    name,
                    possible: (ofUsage ? "'window', 'per', 'format', " : "")
                        + "'plan', 'blocked', 'prefix', 'top' and 'after'"
                )
            }
        }
        return (query, isTable, per)
    }
}
