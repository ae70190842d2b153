import MillraceAccessTokens
import MillraceLimiterCore
import TestSupport
import Testing

@testable import MillraceHTTPFrontend

/// Each path needs one scope.
@Suite(.inRealTime) struct ScopeTests {
    static let rule = #"{"rate":{"tokens":1,"per":"1s"}}"#

    /// Requests with the scope that each needs.
    static let requests: [(method: String, path: String, body: String, scope: String)] = [
        ("POST", "/v1/acquire", AcquireTests.call, "decide"), ("POST", "/v1/reserve", AcquireTests.call, "decide"),
        ("POST", "/v1/reserve/x/cancel", "", "decide"), ("POST", "/v1/GetRateLimits", "{}", "decide"),
        ("POST", "/v1/charge", AcquireTests.call, "decide"), ("POST", "/v1/undo", AcquireTests.call, "decide"),
        ("POST", "/v1/batch", "{}", "decide"),
        ("POST", "/v1/reserve/x/renew", "", "decide"),
        ("POST", "/v1/reserve/x/progress", "{}", "decide"), ("GET", "/v1/journal", "", "journal"),
        ("POST", "/v1/journal/acknowledge", "{}", "journal"), ("GET", "/v1/journal/readers", "", "journal"),
        ("DELETE", "/v1/journal/readers/x", "", "journal"), ("PUT", "/v1/journal/settings", "{}", "admin"),
        ("POST", "/v1/journal/replay", "{}", "admin"), ("POST", "/v1/restore/close", "", "admin"),
        ("GET", "/v1/rules", "", "read"),
        ("GET", "/v1/rules/api-a", "", "read:api-a"), ("GET", "/v1/cluster", "", "read"),
        ("GET", "/v1/keys", "", "read"),
        ("GET", "/v1/events", "", "read"), ("GET", "/v1/record", "", "admin"),
        ("GET", "/metrics", "", "read"), ("PUT", "/v1/rules/api-a", rule, "rules:api-a"),
        ("GET", "/v1/members", "", "read"), ("PUT", "/v1/members/2?address=h:1", "", "admin"),
        ("DELETE", "/v1/members/2", "", "admin"), ("PUT", "/v1/leader", "", "admin"),
        ("GET", "/v1/clock", "", "read"), ("POST", "/v1/clock/sync", "", "admin"),
        ("POST", "/v1/clock/skip?to=2027-02-01", "", "admin"), ("POST", "/v1/log/purge", "", "admin"),
        ("DELETE", "/v1/rules/api-a", "", "rules:api-a"), ("PUT", "/v1/rules", #"{"rules":[]}"#, "rules:"),
        ("PUT", "/v1/rules/api-a/keys/k", "", "keys:api-a"), ("PUT", "/v1/rules/api-a/keys", "", "keys:api-a"),
        ("POST", "/v1/rules/api-a/keys/k/reset", "", "reset:api-a"),
        ("POST", "/v1/rules/api-a/keys/k/grant", "", "keys:api-a"),
        ("DELETE", "/v1/rules/api-a/keys/k", "", "keys:api-a"), ("POST", "/v1/refund", "", "keys:"),
        ("POST", "/v1/changes", "", "keys:"),
        ("POST", "/v1/rules/%22%0D%0A/keys/k/reset", "", "reset:"),
        ("DELETE", "/v1/key?rule=api-a&key=k", "", "keys:api-a"),
        ("POST", "/v1/key/grant?rule=api-a&key=k", "", "keys:api-a"),
    ]

    @Test("A token may do what its scope allows, and nothing else")
    func scopes() async throws {
        let scopes = ["decide", "read", "rules:api-", "rules:", "keys:", "reset:", "journal", "admin"]
        let tokens = scopes.map { AccessToken(name: "t", secret: $0, scopes: [Scope($0)!]) }
        let list = try TokenList(tokens.map(TokenList.line(of:)).joined(separator: "\n"))
        let access = PortAccess(tokens: ValidTokens(list))
        try await Bench.run(.init(port: 0, access: access)) { bench in
            for (method, path, body, needed) in Self.requests {
                for scope in scopes {
                    let answer = try await bench.call(method, path, body, headers: ["Authorization: Bearer \(scope)"])
                    let isAllowed =
                        scope == "admin" || scope == needed
                        || ["rules:", "keys:", "reset:", "read"].contains {
                            needed.hasPrefix($0) && scope.hasPrefix($0)
                        }
                        || scope == "keys:" && needed.hasPrefix("reset:")
                        || scope.hasPrefix("rules:") && method == "GET" && path.hasPrefix("/v1/rules")
                    #expect((answer.status != 403) == isAllowed, "\(method) \(path) with \(scope): \(answer)")
                    guard !isAllowed else { continue }
                    #expect(answer.body.contains(#""scope":"\#(needed)""#))
                    #expect(answer.headers["www-authenticate"]?.contains("insufficient_scope") == true)
                }
            }
        }
    }

    @Test(
        "A prefix holds on a connection that has several tokens, and no error names other rules",
        arguments: [true, false])
    func prefixes(hasQuickPath: Bool) async throws {
        let tokens: [AccessToken] = [
            AccessToken(name: "all", secret: "all", scopes: [.admin]),
            AccessToken(name: "team", secret: "team", scopes: [.decide(prefix: "sl"), .read(prefix: "sl")]),
        ]
        let access = PortAccess(
            tokens: ValidTokens(try TokenList(tokens.map(TokenList.line(of:)).joined(separator: "\n"))))
        try await Bench.run(.init(port: 0, access: access), hasQuickPath: hasQuickPath) { bench in
            try await Client.connect(port: bench.port) { session in
                func call(_ method: String, _ path: String, _ body: String = "", as token: String) async throws
                    -> Answer
                {
                    try await session.call(
                        method, path, body, headers: ["Authorization: Bearer \(token)", "Millrace-Token: \(token)"])
                }
                for (rule, token, status) in [
                    ("slow", "team", 200), ("api", "all", 200), ("api", "team", 403), ("none", "team", 403),
                ] {
                    let answer = try await call("POST", "/v1/acquire", #"{"rule":"\#(rule)","key":"k"}"#, as: token)
                    #expect(answer.status == status, "\(answer)")
                    #expect(try await call("GET", "/v1/check/\(rule)", as: token).status == status)
                }
                // The name is next to `shadow`.
                let requests: [(String, String, String)] = [
                    ("POST", "/v1/acquire", #"{"rule":"sladow","key":"k"}"#), ("GET", "/v1/rules/sladow", ""),
                    ("GET", "/v1/keys?rule=sladow", ""), ("GET", "/v1/rules/sladow/plans", ""),
                    ("GET", "/v1/notices?rule=sladow", ""),
                ]
                for (method, path, body) in requests {
                    #expect(try await call(method, path, body, as: "all").body.contains("'shadow'"), "\(path)")
                    let answer = try await call(method, path, body, as: "team")
                    #expect(answer.status == 404 && !answer.body.contains("shadow"), "\(answer)")
                }
            }
        }
    }

    @Test("A web application can reset a login key, and do nothing else to it")
    func resetOnly() async throws {
        let token = AccessToken(name: "web", secret: "x", scopes: [.decide(prefix: "api"), .reset(prefix: "api")])
        let access = PortAccess(tokens: ValidTokens(try TokenList(TokenList.line(of: token))))
        try await Bench.run(.init(port: 0, access: access)) { bench in
            for (method, path, isAllowed) in [
                ("POST", "/v1/key/reset?rule=api&key=bob", true), ("POST", "/v1/key/reset?rule=slow&key=bob", false),
                ("DELETE", "/v1/key?rule=api&key=bob", false), ("PUT", "/v1/key?rule=api&key=bob", false),
                ("GET", "/v1/rules/api/keys", false), ("GET", "/v1/keys/history", false), ("GET", "/v1/keys", false),
            ] {
                let answer = try await bench.call(method, path, headers: ["Authorization: Bearer x"])
                #expect(answer.status == (isAllowed ? 200 : 403), "\(method) \(path): \(answer)")
            }
        }
    }

    @Test("A file with one rule beyond the token's prefix is refused as a whole")
    func fileBeyondThePrefix() async throws {
        let token = AccessToken(name: "team-a", secret: "x", scopes: [.rules(prefix: "a-")])
        let access = PortAccess(tokens: ValidTokens(try TokenList(TokenList.line(of: token))))
        try await Bench.run(.init(port: 0, access: access)) { bench in
            func put(_ names: String...) async throws -> Answer {
                let rules = names.map { #"{"name":"\#($0)","rate":{"tokens":1,"per":"1s"}}"# }.joined(separator: ",")
                return try await bench.call(
                    "PUT", "/v1/rules", "{\"rules\":[\(rules)]}", headers: ["Authorization: Bearer x"])
            }
            let refused = try await put("a-1", "b-1")
            #expect(refused.status == 403)
            #expect(refused.body.contains("'rules:b-1'") && refused.body.contains("'team-a'"))
            #expect(await bench.control.rules().allSatisfy { $0.rule.name != "a-1" })
            #expect(try await put("a-1", "a-2").status == 200)
        }
    }

    @Test("Trying a rule needs the scope to change the one in force, also if a trial comes back")
    func trials() async throws {
        let tokens = ["rules:next", "rules:"].map { AccessToken(name: "t", secret: $0, scopes: [Scope($0)!]) }
        let list = try TokenList(tokens.map(TokenList.line(of:)).joined(separator: "\n"))
        try await Bench.run(.init(port: 0, access: PortAccess(tokens: ValidTokens(list)))) { bench in
            let rule = #"{"name":"next","rate":{"tokens":1,"per":"1s"},"tries":"api"}"#
            func answer(_ method: String, _ path: String, _ body: String, _ token: String) async throws -> Answer {
                try await bench.call(method, path, body, headers: ["Authorization: Bearer \(token)"])
            }
            for (path, body) in [("/v1/rules/next", rule), ("/v1/rules", "{\"rules\":[\(rule)]}")] {
                let refused = try await answer("PUT", path, body, "rules:next")
                #expect(refused.status == 403 && refused.body.contains("'rules:api'"), "\(refused)")
                #expect(try await answer("PUT", path, body, "rules:").status == 200)
            }
            let back = try await answer("PUT", "/v1/rollback?version=1&prefix=next", "", "rules:next")
            #expect(back.status == 403 && back.body.contains("'rules:api'"), "\(back)")
        }
    }

    @Test("The token that all applications share cannot change rules, and the answer says what to do")
    func sharedToken() async throws {
        let access = PortAccess(password: "s3cret", setting: "--token")
        try await Bench.run(.init(port: 0, access: access)) { bench in
            let headers = ["Authorization: Bearer s3cret"]
            #expect(try await bench.call("POST", "/v1/acquire", AcquireTests.call, headers: headers).status == 200)
            let refused = try await bench.call("PUT", "/v1/rules/api", Self.rule, headers: headers)
            #expect(refused.status == 403)
            #expect(refused.body.contains("the token '--token' has only 'decide'"))
            #expect(refused.body.contains("millrace token new NAME --scope rules:api"))
        }
    }

    @Test(
        "An endless answer stops when its token is withdrawn", .timeLimit(.minutes(10)),
        arguments: ["/v1/events", "/v1/record"])
    func withdrawn(path: String) async throws {
        func list(_ secret: String) throws -> TokenList {
            try TokenList(TokenList.line(of: AccessToken(name: "t", secret: secret, scopes: [.admin])))
        }
        let (tokens, replacement) = (ValidTokens(try list("old")), try list("new"))
        try await Bench.run(.init(port: 0, access: PortAccess(tokens: tokens))) { bench in
            try await Client.connect(port: bench.port) { session in
                try await session.send(Client.Session.request("GET", path, [], headers: ["Authorization: Bearer old"]))
                _ = try await session.read(until: "200 OK") { _ in true }
                tokens.replace(with: replacement)
                do { _ = try await session.read(until: "200 OK") { _ in false } } catch {
                    #expect(error is Client.Session.Closed)
                }
            }
        }
    }
}
