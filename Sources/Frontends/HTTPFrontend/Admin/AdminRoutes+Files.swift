import HTTPTypes
import HummingbirdCore
import MillraceAccessTokens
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

    /// Applies all rules and domains of the body, or none.
    func applyFile(_ head: HTTPRequest, _ body: ByteBuffer, by caller: Caller, force: Bool) async throws(Problem)
        -> Response
    {
        let set: RuleSet = try await ruleSet(head, body, of: caller)
        for part in set.parts {
            switch part {
            case .rules(let rules): try AdminRoutes.checkScopes(for: rules, of: caller)
            case .domain(let domain, _): try caller.need(.rules(prefix: domain.ruleNamePrefix))
            }
        }
        let version: UInt64
        do {
            version = try await control.apply(parts: set.parts, deleting: Leftovers(), by: caller.name, force: force)
        } catch {
            throw AdminRoutes.problem(error, for: caller)
        }
        let all: [String] = set.warnings.map(\.description) + (await warnings(aboutMoved: set.rules))
        return AdminRoutes.ok(
            encoding: Answers.Applied(applied: set.rules.count, version: version, warnings: all.isEmpty ? nil : all))
    }

    /// Answers `GET /v1/domains`.
    func listDomains(for caller: Caller) async throws(Problem) -> Response {
        let isCurrent: Bool = await control.catchUp()
        let domains: [Domain] = await control.domains()
        return try await rendering.run(for: caller) {
            AdminRoutes.ok(encoding: Answers.Domains(domains, isCurrent: isCurrent))
        }
    }
}
