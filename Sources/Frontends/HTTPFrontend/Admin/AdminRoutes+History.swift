import HummingbirdCore
import MillraceAccessTokens
import MillraceDescriptors
import MillraceLimiterCore
import MillraceRuleFiles
import NIOCore

/// The routes for the rules' history and for rollbacks.
extension AdminRoutes {
    /// Answers `GET /v1/history`.
    func history(_ query: [(name: String, value: String)], for caller: Caller) async throws(Problem) -> Response {
        let (rule, top) = try AdminRoutes.ruleAndTop(query)
        let isCurrent = await control.catchUp()
        let reach: RuleReach = caller.seesRules
        let changes = Array(
            await control.ruleChanges().filter { (rule == nil || $0.name == rule) && reach.includes($0.name) }
                .prefix(top))
        let domains = Array(
            await control.domainChanges().filter { change in
                guard let domain = change.after ?? change.before else { return rule == nil && reach.isAll }
                return (rule == nil || domain.name == rule) && reach.includes(domain.ruleNamePrefix)
            }.prefix(top))
        let moves = Array(
            await control.ruleMoves().filter { (rule == nil || $0.name == rule) && reach.includes($0.name) }.prefix(top)
        )
        return try await rendering.run(for: caller) {
            AdminRoutes.response(changes, domains, moves, isCurrent: isCurrent)
        }
    }

    private static func response(
        _ changes: [PastRuleChange], _ domains: [PastDomainChange], _ moves: [PastRuleMove], isCurrent: Bool
    )
        -> Response
    {
        var json = JSONText()
        json.object { json in
            json.name("changes")
            json.array(changes) { json, change in
                json.object { json in
                    json.field("version", change.version)
                    json.field("atMs", change.origin.wallTimeMs)
                    json.field("by", change.origin.author)
                    json.field("rule", change.name)
                    json.field("before", raw: change.before.map { RuleFile.json($0) } ?? "null")
                    json.field("after", raw: change.after.map { RuleFile.json($0) } ?? "null")
                }
            }
            if !domains.isEmpty {
                json.field(
                    "domainChanges", raw: String(buffer: AdminJSON.encode(domains.map(Answers.DomainChange.init))))
            }
            if !moves.isEmpty {
                json.field("moves", raw: String(buffer: AdminJSON.encode(moves.map(Answers.Move.init))))
            }
            if !isCurrent { json.field("stale", true) }
        }
        return AdminRoutes.ok(json)
    }

    /// Answers `PUT /v1/rollback`.
    func rollBack(_ query: [(name: String, value: String)], by caller: Caller) async throws(Problem) -> Response {
        var wanted: UInt64?
        var prefix = ""
        for (name, value) in query {
            switch name {
            case "version":
                guard let number = UInt64(value) else {
                    throw .malformed(
                        "the parameter 'version' is '\(String(value.prefix(40)))'",
                        remedy: "use a version from GET /v1/history")
                }
                wanted = number
            case "prefix":
                guard value.isEmpty || Rule.isName(value) else {
                    throw .malformed(
                        "no rule's name begins with '\(String(value.prefix(40)))'",
                        remedy: "use characters of a-z, 0-9, '.', '_' and '-'")
                }
                prefix = value
            case "force": break
            default: throw AdminRoutes.unknownParameter(name, possible: "'version', 'prefix' and 'force'")
            }
        }
        guard let wanted else {
            throw .malformed("the parameter 'version' is missing", remedy: "use a version from GET /v1/history")
        }
        try caller.need(.rules(prefix: prefix))
        // A rule that comes back may be tried beside one with another prefix.
        for change in await control.ruleChanges() where change.name.hasPrefix(prefix) {
            if let tried = change.before?.tries { try caller.need(.rules(prefix: tried)) }
        }
        let force: Bool = try AdminRoutes.isForced(query)
        let version: UInt64
        do { version = try await control.rollBack(to: wanted, prefix: prefix, by: caller.name, force: force) } catch {
            throw AdminRoutes.problem(error, for: caller)
        }
        return AdminRoutes.ok(encoding: Answers.RolledBack(rolledBackTo: wanted, version: version))
    }

    // MARK: Parameters

    /// Reads the parameters of a list: a single rule, and a maximum number of entries.
    static func ruleAndTop(
        _ query: [(name: String, value: String)]
    ) throws(Problem) -> (rule: String?, top: Int) {
        var rule: String?
        var top = AdminRoutes.defaultKeyCount
        for (name, value) in query {
            switch name {
            case "rule": rule = value
            case "top": top = try AdminRoutes.top(value)
            default: throw AdminRoutes.unknownParameter(name, possible: "'rule' and 'top'")
            }
        }
        return (rule, top)
    }

    static func top(_ value: String, maximum: Int = maximumKeys) throws(Problem) -> Int {
        guard let number = Int(value), (1...maximum).contains(number) else {
            throw .malformed(
                "the parameter 'top' is '\(String(value.prefix(40)))'",
                remedy: "use a whole number from 1 to \(maximum)")
        }
        return number
    }

    static func unknownParameter(_ name: String, possible: String) -> Problem {
        .malformed("unknown parameter '\(String(name.prefix(40)))'", remedy: "use only \(possible)")
    }
}
