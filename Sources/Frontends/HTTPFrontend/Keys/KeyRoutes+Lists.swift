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
    /// A page ends early once its keys and their rows of usage have so many bytes.
    static let maximumPageBytes: Int = 1 << 20
    /// About what a row of CSV takes beside its key. A key can have hundreds of rows.
    private static let bytesPerRow: Int = 80
    private static let keysPerSearch: Int = 1_000

    /// Answers `GET /v1/rules/{rule}/keys`, and the exports of the usage of a rule or of one key.
    func list(_ route: Route, rule: String, _ target: RequestTarget, for caller: Caller) async throws(Problem)
        -> Response
    {
        try caller.needToListKeys(ofRule: rule)
        if route == .keyUsage { try Self.check(key: target.key) }
        let request = try ListRequest(route, target)
        let page: KeyPage = try await page(of: rule, request, for: caller)
        // Once it has read a page, this node knows the rule as it is now.
        if request.lacksPeriod { try Self.checkOnePeriod(of: await control.rule(named: rule, for: caller)) }
        try request.checkCompleteness(of: page)
        return try await rendering.run(for: caller) {
            var list = KeyList(page, ofUsage: request.query.usage != nil)
            if let order = request.order { list.keys = order.first(request.query.top, of: list.keys ?? []) }
            var response: Response
            if let form = request.table {
                var table = ByteBuffer(string: request.query.after == nil ? UsageRow.heading + "\n" : "")
                for row in list.usage ?? [] { table.writeString(row.line(form)) }
                response = AdminRoutes.ok(table, type: "text/csv; charset=utf-8")
            } else {
                response = AdminRoutes.ok(encoding: list)
            }
            response.headers[HTTPField.Name(KeyList.nextField)!] = list.next
            response.headers[HTTPField.Name(KeyList.missingField)!] = list.missingUntil
            response.headers[HTTPField.Name(KeyList.restoredField)!] = list.restored?.interval
            response.headers[HTTPField.Name(KeyList.progressField)!] = String(page.progress)
            response.headers[HTTPField.Name(KeyList.incompleteField)!] = page.isIncomplete ? "true" : nil
            return response
        }
    }

    /// Answers `GET /v1/rules/{rule}/plans`.
    func plans(ofRule name: String, for caller: Caller) async throws(Problem) -> Response {
        try caller.needToListKeys(ofRule: name)
        try await control.needToCatchUp()
        let rule: Rule = try await control.rule(named: name, for: caller)
        var list = PlanList(plans: [])
        list.usageBy = rule.bookkeeping.usageBy?.name
        let ends: [String?: Int]? = await control.plannedEnds(ofRule: name)
        list.plannedEnds = ends?.values.reduce(0, +)
        for plan: Plan? in [nil] + rule.plans {
            let periods: [Period] = plan?.isUnlimited == true ? [] : (plan?.quotas ?? rule.quotas).map(\.period)
            var entry = PlanList.Entry(
                name: plan?.name, periods: periods.filter { !$0.isSliding }.map(QuotaText.render),
                slidingPeriods: periods.filter(\.isSliding).map(QuotaText.render))
            if let plan {
                entry.keys = await control.keyCount(onPlan: plan.name, ofRule: name)
                entry.thenKeys = ends?[plan.name]
            }
            list.plans.append(entry)
        }
        return AdminRoutes.ok(encoding: list)
    }

    /// Throws if a rule counts its tokens in several periods. Their rows would add up to a multiple of the usage.
    private static func checkOnePeriod(of rule: Rule) throws(Problem) {
        let names: [String] = Set(AccountPolicy(rule).periods.filter { !$0.isSliding }.map { QuotaText.render($0) })
            .sorted()
        guard names.count > 1 else { return }
        let quoted: String = names.map { RuleFile.quoted($0) }.joined(separator: ",")
        throw Problem(
            status: .unprocessableContent, name: "period-needed", title: "The export needs a period",
            detail: "rule '\(rule.name)' counts each token in several periods: \(names.joined(separator: ", "))",
            remedy: "name one of them with 'per', or get the rows of all with per=all",
            members: [("periods", "[\(quoted)]")])
    }

    /// The keys of one answer. For a sorted answer, they are all that it has searched.
    private func page(of rule: String, _ request: ListRequest, for caller: Caller) async throws(Problem) -> KeyPage {
        let top: Int = request.order == nil ? request.query.top : .max
        var (page, query, bytes): (KeyPage, KeyQuery, Int) = (KeyPage(), request.query, 0)
        // Few keys are above a share, so it pays to read more than the page has room for.
        var readsAhead: Bool = request.above != nil
        for _ in 0..<Self.maximumSearches {
            query.top = readsAhead ? Self.keysPerSearch : min(Self.keysPerSearch, top - page.keys.count)
            guard case .listed(let part) = try await submit(KeyRequest(rule: rule, listing: query), by: caller) else {
                throw .unavailable("the keys could not be read in time", remedy: "try again")
            }
            let found: [KeyPage.Entry] = part.keys.filter(request.wants)
            if readsAhead, found.count > top - page.keys.count {
                // There is no cursor for the middle of a part, so it is read again in smaller ones.
                readsAhead = false
                continue
            }
            page.keys += found
            bytes += found.reduce(0) { $0 + $1.key.count + $1.usage.count * ($1.key.count + Self.bytesPerRow) }
            (page.next, query.after, page.isIncomplete) = (part.next, part.next, page.isIncomplete || part.isIncomplete)
            page.missingUntil = [page.missingUntil, part.missingUntil].compactMap(\.self).max()
            page.restored = page.restored ?? part.restored
            if part.next == nil || page.keys.count >= top || bytes >= Self.maximumPageBytes { break }
        }
        return page
    }
}
