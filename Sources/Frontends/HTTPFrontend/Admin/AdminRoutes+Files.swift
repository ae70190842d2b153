import AccessTokens
import Descriptors
import HTTPTypes
import HummingbirdCore
import LimiterCore
import NIOCore
import RuleFiles

/// The routes that apply files, and show the domains that came from them.
extension AdminRoutes {
    /// Applies all rules and domains of the body, or none. It is JSON unless the content type says YAML.
    func applyFile(_ head: HTTPRequest, _ body: ByteBuffer, by caller: Caller) async throws(Problem) -> Response {
        let isYAML: Bool = (head.headerFields[.contentType] ?? "").lowercased().contains("yaml")
        let set: RuleSet = try await parse(body, of: caller) { text throws(RuleFileError) in
            try RuleSet(body: text, format: isYAML ? .yaml : .json)
        }
        for part in set.parts {
            switch part {
            case .rules(let rules): try AdminRoutes.checkScopes(for: rules, of: caller)
            case .domain(let domain, _): try caller.need(.rules(prefix: domain.ruleNamePrefix))
            }
        }
        let version: UInt64
        do { version = try await control.apply(parts: set.parts, by: caller.name) } catch {
            throw AdminRoutes.problem(error)
        }
        var json = JSONText()
        json.object { json in
            json.field("applied", set.rules.count)
            json.field("version", version)
            guard !set.warnings.isEmpty else { return }
            json.name("warnings")
            json.array(set.warnings) { $0.raw(RuleFile.quoted($1.description)) }
        }
        return AdminRoutes.ok(json)
    }

    /// Answers `GET /v1/domains`.
    func listDomains(for caller: Caller) async throws(Problem) -> Response {
        let isCurrent: Bool = await control.catchUp()
        let domains: [Domain] = await control.domains()
        return try await rendering.run(for: caller) {
            var json = JSONText()
            json.object { json in
                json.name("domains")
                json.array(domains.map(DomainOutline.init)) { json, outline in
                    json.object { AdminRoutes.add(outline, to: &$0) }
                }
                if !isCurrent { json.field("stale", true) }
            }
            return AdminRoutes.ok(json)
        }
    }

    private static func add(_ outline: DomainOutline, to json: inout JSONText) {
        json.field("domain", outline.domain)
        json.name("descriptors")
        json.array(outline.descriptors) { json, line in
            json.object { json in
                json.field("descriptor", line.descriptor)
                json.field("effect", line.effect)
            }
        }
    }
}
