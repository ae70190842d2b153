import HTTPTypes
import HummingbirdCore
import MillraceAccessTokens
import MillraceAdminAPI
import MillraceLimiterCore
import MillraceRuleFiles
import NIOCore

/// Answers everything except requests for tokens: rules, the cluster, busy keys, health and metrics.
struct AdminRoutes: Sendable {
    let control: any NodeControl
    /// Two queues, so that those who may only read cannot delay a change.
    let parsing = WorkQueue()
    let rendering = WorkQueue()

    /// The maximum length of a body with rules, in bytes.
    static let maximumBytes = RuleFile.maximumBytes
    /// The maximum number of items in an answer to `GET /v1/keys` and `GET /v1/history`.
    static let maximumKeys = 1000
    static let defaultKeyCount = 20

    // MARK: Health

    func healthz() -> Response { AdminRoutes.ok(encoding: ["status": "ok"]) }

    func readyz() throws(Problem) -> Response {
        if case .notReady(let reason) = control.isReady {
            throw .unavailable(
                "the node cannot decide yet: \(reason)", remedy: "wait; GET /v1/cluster shows what the node sees")
        }
        return AdminRoutes.ok(encoding: ["ready": true])
    }

    func metrics(for caller: Caller) async -> Response {
        let text: String = await control.metricsText()
        return AdminRoutes.ok(
            ByteBuffer(string: TeamView(caller.reads)?.metrics(text) ?? text),
            type: "text/plain; version=0.0.4; charset=utf-8")
    }

    func cluster(for caller: Caller) async -> Response {
        let status: ClusterStatus = await control.clusterStatus()
        return AdminRoutes.ok(encoding: TeamView(caller.reads)?.status(status) ?? status)
    }

    func hotKeys(_ query: [(name: String, value: String)], for caller: Caller) async throws(Problem) -> Response {
        let (rule, top) = try AdminRoutes.ruleAndTop(query)
        if let rule {
            try caller.need(.read(prefix: rule))
            _ = try await find(rule, for: caller)
        }
        let reach: RuleReach = caller.reads
        let searched: Int = rule == nil && !reach.isAll ? AdminRoutes.maximumKeys : top
        let keys: [HotKey] = await control.hotKeys(rule: rule, top: searched)
            .filter { rule != nil || reach.includes($0.rule) }
        return AdminRoutes.ok(encoding: ["keys": keys.prefix(top).map(Answers.Key.init)])
    }

    // MARK: Rules

    func listRules(_ query: [(name: String, value: String)], for caller: Caller) async throws(Problem) -> Response {
        // Without homes, the list can be applied as a file of rules.
        let homes: String = query.last { $0.name == "homes" }?.value ?? "false"
        guard let showsHomes = Bool(homes) else {
            throw .malformed("the parameter 'homes' is '\(homes.prefix(60))'", remedy: "use true or false")
        }
        let isCurrent = await control.catchUp()
        let rules = await control.rules().filter { [reach = caller.seesRules] in reach.includes($0.rule.name) }
        let inLog: [String: String]? = showsHomes ? await control.rulesInLog() : nil
        return try await rendering.run(for: caller) {
            var json = JSONText()
            json.object { json in
                json.name("rules")
                json.array(rules.sorted { $0.rule.name < $1.rule.name }) { $0.raw(AdminRoutes.json($1, inLog: inLog)) }
                if !isCurrent { json.field("stale", true) }
            }
            return AdminRoutes.ok(json)
        }
    }

    func getRule(_ name: String, for caller: Caller) async throws(Problem) -> Response {
        let isCurrent = await control.catchUp()
        let rule = try await find(name, for: caller)
        let text = try await rendering.run(for: caller) { AdminRoutes.json(rule) }
        return AdminRoutes.ok(
            ByteBuffer(string: isCurrent ? text : text.dropLast() + ",\"stale\":true}"), type: "application/json")
    }

    /// The rule with its version, and with its home if `inLog` is given. People may send it back: `RuleFile` ignores
    /// those fields.
    private static func json(_ versioned: VersionedRule, inLog: [String: String]? = nil) -> String {
        var text: String = RuleFile.json(versioned.rule).dropLast() + ",\"version\":\(versioned.version)"
        if let inLog, versioned.rule.limitsTokens {
            let reason: String? = inLog[versioned.rule.name]
            text += reason.map { #","home":"log","homeReason":"# + RuleFile.quoted($0) } ?? #","home":"owners""#
        }
        return text + "}"
    }

    /// The warnings about those of the rules that have moved to the log.
    func warnings(aboutMoved rules: [Rule]) async -> [String] {
        let inLog: [String: String] = await control.rulesInLog()
        return rules.flatMap { rule in inLog[rule.name].map(rule.warnings(afterMoveFor:)) ?? [] }
    }

    private func find(_ name: String, for caller: Caller) async throws(Problem) -> VersionedRule {
        if let rule = await control.rules().first(where: { $0.rule.name == name }) { return rule }
        throw await control.unknownRule(name, for: caller)
    }

    func putRule(_ name: String, _ body: ByteBuffer, by caller: Caller, force: Bool) async throws(Problem) -> Response {
        guard Rule.isName(name) else {
            throw Problem(
                status: .unprocessableContent, name: "bad-rule", title: "The rule is refused",
                detail: "'\(String(name.prefix(80)))' is not a valid rule name",
                remedy: "use 1 to \(Rule.maximumNameLength) characters of a-z, 0-9, '.', '_' and '-'")
        }
        let rule = try await parse(body, of: caller) { text throws(RuleFileError) in
            try RuleFile.parseOne(json: text, file: "body", name: name)
        }
        try AdminRoutes.checkScopes(for: [rule], of: caller)
        let version: UInt64
        do { version = try await control.apply([rule], by: caller.name, force: force) } catch {
            throw AdminRoutes.problem(error, for: caller)
        }
        let warnings: [String] =
            rule.needsLog ? [rule.shortBurstWarning].compactMap { $0 } : await warnings(aboutMoved: [rule])
        return AdminRoutes.ok(
            encoding: Answers.RuleSet(name: name, version: version, warnings: warnings.isEmpty ? nil : warnings))
    }

    /// Whoever tries a rule beside another one must be allowed to change that one, too.
    static func checkScopes(for rules: [Rule], of caller: Caller) throws(Problem) {
        for rule in rules {
            try caller.need(.rules(prefix: rule.name))
            if let tried = rule.tries { try caller.need(.rules(prefix: tried)) }
        }
    }

    func deleteRule(_ name: String, by caller: Caller, force: Bool) async throws(Problem) -> Response {
        guard Rule.isName(name) else { throw .unknownRule(name, near: []) }
        let wasThere: Bool
        do {
            wasThere = try await control.delete(rule: name, by: caller.name, force: force)
        } catch {
            throw AdminRoutes.problem(error, for: caller)
        }
        if !wasThere {
            _ = try await find(name, for: caller)
            // Somebody has added the rule again meanwhile.
            throw Problem(
                status: .conflict, name: "changed-meanwhile", title: "The rule changed meanwhile",
                detail: "the rule '\(name)' was set while it was being deleted",
                remedy: "delete it again if you mean it")
        }
        return AdminRoutes.ok(encoding: Answers.Deleted(name: name))
    }

    func deleteDomain(_ name: String, by caller: Caller, force: Bool) async throws(Problem) -> Response {
        let wasThere: Bool
        do { wasThere = try await control.delete(domain: name, by: caller.name, force: force) } catch {
            throw AdminRoutes.problem(error, for: caller)
        }
        guard wasThere else {
            throw Problem(
                status: .notFound, name: "unknown-domain", title: "There is no such domain",
                detail: "no domain is called '\(String(name.prefix(80)))'",
                remedy: "GET /v1/rules lists the rules of all domains, as envoy.DOMAIN.…")
        }
        return AdminRoutes.ok(encoding: Answers.Deleted(name: name))
    }

    // MARK: Helpers

    func parse<Value: Sendable>(
        _ body: ByteBuffer, of caller: Caller, with parser: @escaping @Sendable (String) throws(RuleFileError) -> Value
    ) async throws(Problem) -> Value {
        let result = try await parsing.run(for: caller, bytes: body.readableBytes) { () -> Result<Value, Problem> in
            guard let text = String(validating: body.readableBytesView, as: UTF8.self) else {
                return .failure(.malformed("the body is not valid UTF-8", remedy: "send the rules in UTF-8"))
            }
            do throws(RuleFileError) { return .success(try parser(text)) } catch {
                return .failure(AdminRoutes.problem(error))
            }
        }
        return try result.get()
    }

    private static func problem(_ error: RuleFileError) -> Problem {
        let problems = error.problems.map { RuleFile.quoted($0.description) }.joined(separator: ",")
        return Problem(
            status: error.isMalformed ? .badRequest : .unprocessableContent,
            name: error.isMalformed ? "malformed-request" : "bad-rule",
            title: error.isMalformed ? "The body cannot be read" : "The rule is refused",
            detail: error.description, remedy: "fix the listed problems and send it again; nothing was changed",
            members: [("problems", "[\(problems)]")])
    }

    /// `route` shows whether a change has happened.
    static func problem(_ error: ControlError, shownBy route: String = "/v1/rules") -> Problem {
        switch error.code {
        case .refused:
            Problem(
                status: .unprocessableContent, name: "refused", title: "The cluster refuses the change",
                detail: error.message, remedy: "correct the change; nothing was changed")
        case .timeout:
            .unavailable(
                error.message, remedy: "check with GET \(route) whether the change happened; send it again if not")
        default:
            .unavailable(error.message, remedy: "try again, or at another node; GET /v1/cluster shows the leader")
        }
    }

    static func ok(encoding value: some Encodable) -> Response { ok(AdminJSON.encode(value), type: "application/json") }

    /// For answers with rules in them, which `RuleFile` writes.
    static func ok(_ json: JSONText) -> Response { ok(json.buffer, type: "application/json") }

    static func ok(_ body: ByteBuffer, type: String) -> Response {
        var fields = HTTPFields()
        fields.append(HTTPField(name: .contentType, value: type))
        return Response(status: .ok, headers: fields, body: ResponseBody(byteBuffer: body))
    }
}
