import HTTPTypes
import HummingbirdCore
import MillraceAccessTokens
import MillraceAdminAPI
import MillraceDescriptors
import MillraceLimiterCore
import MillraceRuleFiles
import NIOCore

/// The routes that apply files, and show the domains that came from them.
extension AdminRoutes {
    /// The rules and domains of a body. It is JSON unless the content type says YAML.
    func ruleSet(_ head: HTTPRequest, _ body: ByteBuffer, of caller: Caller) async throws(Problem) -> RuleSet {
        let isYAML: Bool = (head.headerFields[.contentType] ?? "").lowercased().contains("yaml")
        return try await parse(body, of: caller) { text throws(RuleFileError) in
            try RuleSet(body: text, format: isYAML ? .yaml : .json)
        }
    }

    /// The value of the parameter `prune`; nil if nothing is to be deleted.
    static func prunedPrefix(_ query: [(name: String, value: String)]) throws(Problem) -> String? {
        guard let prefix = query.last(where: { $0.name == "prune" })?.value else { return nil }
        // An empty variable in a script must not delete every team's rules.
        guard Rule.isName(prefix) else {
            throw .malformed(
                "the parameter 'prune' is '\(prefix.prefix(60))'",
                remedy:
                    "name a prefix of rules, with 1 to \(Rule.maximumNameLength) characters of a-z, 0-9, '.', '_' and '-'"
            )
        }
        return prefix
    }

    /// What is in force with a prefix, and is not in the set.
    func leftovers(of set: RuleSet, prefix: String?) async throws(Problem) -> Leftovers? {
        guard let prefix else { return nil }
        try await control.needToCatchUp()
        return await Leftovers(
            of: set, prefix: prefix, rules: control.rules().map(\.rule.name), domains: control.domains())
    }

    /// Applies all rules and domains of the body, or none.
    func applyFile(_ head: HTTPRequest, _ query: [(name: String, value: String)], _ body: ByteBuffer, by caller: Caller)
        async throws(Problem)
        -> Response
    {
        let (force, pruned): (Bool, String?) = try (AdminRoutes.isForced(query), AdminRoutes.prunedPrefix(query))
        if let pruned { try caller.need(.rules(prefix: pruned)) }
        let set: RuleSet = try await ruleSet(head, body, of: caller)
        for part in set.parts {
            switch part {
            case .rules(let rules): try AdminRoutes.checkScopes(for: rules, of: caller)
            case .domain(let domain, _): try caller.need(.rules(prefix: domain.ruleNamePrefix))
            }
        }
        let leftovers: Leftovers? = try await leftovers(of: set, prefix: pruned)
        let version: UInt64
        do {
            version = try await control.apply(
                parts: set.parts, deleting: leftovers ?? Leftovers(), by: caller.name, force: force)
        } catch {
            throw AdminRoutes.problem(error, for: caller)
        }
        let all: [String] = set.warnings.map(\.description) + (await warnings(aboutMoved: set.rules))
        return AdminRoutes.ok(
            encoding: Answers.Applied(
                applied: set.rules.count, version: version, warnings: all.isEmpty ? nil : all,
                deleted: leftovers.map(DeletedNames.init)))
    }

    /// Answers `GET /v1/domains`.
    func listDomains(for caller: Caller) async throws(Problem) -> Response {
        let isCurrent: Bool = await control.catchUp()
        let domains: [Domain] = await control.domains().filter { [reach = caller.seesRules] in
            reach.includes($0.ruleNamePrefix)
        }
        return try await rendering.run(for: caller) {
            AdminRoutes.ok(encoding: Answers.Domains(domains, isCurrent: isCurrent))
        }
    }
}
