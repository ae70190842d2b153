import HTTPTypes
import MillraceAdminAPI
import MillraceLimiterCore
import MillraceRuleFiles

/// What the parameters of a list of keys, or of an export of usage, ask for.
struct ListRequest: Sendable {
    private(set) var query = KeyQuery()
    /// Nil if the answer is JSON.
    private(set) var table: UsageRow.Form?
    /// Only the keys that have used at least so many percent of a quota.
    private(set) var above: Int64?
    private(set) var order: KeyOrder?
    /// The parameters that the request has.
    private let names: Set<String>
    /// Whether the caller takes an export that may lack windows.
    private var isPartial: Bool = false

    private static let filters: [String] = ["plan", "blocked", "prefix", "top", "after"]

    /// `route` is that of the keys, of their usage, or of the usage of the key in the path.
    init(_ route: Route, _ target: RequestTarget) throws(Problem) {
        names = Set(target.query.map(\.name))
        let known: [String]
        switch route {
        case .usage: (known, query.usage) = (["window", "since", "per", "partial", "format"] + Self.filters, .current)
        case .keyUsage:
            (known, query.usage, query.key) = (["since", "per", "partial", "format"], .since(0), target.key)
        default: known = ["above", "sort"] + Self.filters
        }
        for (name, value) in target.query {
            guard known.contains(name) else {
                let names: [String] = known.map { "'\($0)'" }
                throw AdminRoutes.unknownParameter(
                    name, possible: names.dropLast().joined(separator: ", ") + " and " + names[names.count - 1])
            }
            try read(name, value)
        }
        guard names.isSuperset(of: ["window", "since"]) else { return }
        throw .malformed("both 'window' and 'since' are given", remedy: "omit one of them")
    }

    /// Whether a key that the node has found belongs in the list.
    func wants(_ entry: KeyPage.Entry) -> Bool {
        above.map { least in entry.state.limits.contains { $0.usedPercent ?? -1 >= least } } ?? true
    }

    /// Whether it is an export that does not say which periods it wants.
    var lacksPeriod: Bool { query.usage != nil && !names.contains("per") }

    /// Throws if an export may lack windows that were asked for, or calls that a restore has lost. A key's export
    /// without `since` asks for all windows that are kept.
    func checkCompleteness(of page: KeyPage) throws(Problem) {
        let missingUntil: String? = names.contains("since") ? page.missingUntil.map(TimeText.render) : nil
        guard query.usage != nil, !isPartial, missingUntil != nil || page.isIncomplete || page.restored != nil else {
            return
        }
        var problem = Problem(
            status: .gone, name: "usage-incomplete", title: "The export cannot be complete",
            detail: "the rule has counters without a key's name, which no export has",
            remedy: "add partial=true to get what is there")
        if let missingUntil {
            problem.detail = "windows that ended up to \(missingUntil) are no longer kept"
            problem.remedy = "ask since that time, or " + problem.remedy
            problem.members = [("missingUntil", RuleFile.quoted(missingUntil))]
        }
        if let restored = page.restored {
            let backupAt: String = TimeText.render(restored.backupAt)
            let at: String = TimeText.render(restored.at)
            problem.detail =
                "the cluster was restored from a backup of \(backupAt), and lacks the calls from then until \(at). "
                + "'millrace-archive replay' puts them back, and 'millrace close-restore' gives them up"
            problem.remedy = "run one of these, or add partial=true to get what is there"
            problem.members.append(("restored", #"{"backupAt":"\#(backupAt)","at":"\#(at)"}"#))
        }
        if page.isIncomplete { problem.members.append(("incomplete", "true")) }
        throw problem
    }

    private mutating func read(_ name: String, _ value: String) throws(Problem) {
        var found: String { "the parameter '\(name)' is '\(value.prefix(60))'" }
        func choice(of chosen: String, over usual: String) throws(Problem) -> Bool {
            guard value == chosen || value == usual else {
                throw .malformed(found, remedy: "use \(chosen) or \(usual)")
            }
            return value == chosen
        }
        switch name {
        case "plan": query.plan = value.isEmpty ? nil : value
        case "blocked": query.isBlockedOnly = try choice(of: "true", over: "false")
        case "prefix": query.prefix = KeyText.key(of: value)
        case "top": query.top = try AdminRoutes.top(value, maximum: KeyQuery.maximumTop)
        case "after":
            query.after = KeyQuery.Cursor(value)
            guard query.after == nil, !value.isEmpty else { return }
            throw KeyRoutes.refusal("the cursor in 'after' is damaged: use 'next' of the last page, unchanged")
        case "above":
            above = try? TermsText.percent(value)
            guard above == nil else { return }
            throw KeyRoutes.refusal(found, remedy: "use \(TermsText.shapeOfPercent)")
        case "sort": order = try choice(of: "used", over: "percent") ? .used : .percent
        case "window": query.usage = try choice(of: "previous", over: "current") ? .previous : .current
        case "since":
            guard let time = TimeText.parse(value) else { throw .malformed(found, remedy: "use \(TimeText.shape)") }
            query.usage = .since(min(max(0, time), Period.latestTime))
        case "partial": isPartial = try choice(of: "true", over: "false")
        case "per" where value == "all": query.per = nil
        case "per":
            query.per = QuotaText.parse(period: value[...])
            if query.per == nil {
                throw .malformed(found, remedy: "use a period of the rule, such as month or 15m, or all")
            }
        default:
            table = UsageRow.Form(rawValue: value)
            if table == nil, value != "json" { throw .malformed(found, remedy: "use csv, spreadsheet or json") }
        }
    }
}
