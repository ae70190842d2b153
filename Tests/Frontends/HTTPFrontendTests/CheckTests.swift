import FrontendTestSupport
import MillraceAccessTokens
import MillraceLimiterCore
import TestSupport
import Testing

@testable import MillraceHTTPFrontend

/// `/v1/check` and `/v1/auth-request`, as reverse proxies call them.
@Suite(.inRealTime, .timeLimit(.minutes(2))) struct CheckTests {
    private static let visitor = "X-Forwarded-For: 192.0.2.7"

    /// Runs a test with and without the quick path. The rule `keyed` counts by `X-Api-Key`, and has a burst of 4.
    private func run(
        _ configuration: HTTPServer.Configuration = .init(port: 0), _ body: (Bench) async throws -> Void
    ) async throws {
        for hasQuickPath in [true, false] {
            try await Bench.run(configuration, hasQuickPath: hasQuickPath) { (bench) async throws in
                let rule = try Rule(name: "keyed", limit: Limit(tokens: 2, per: 1_000_000_000, burst: 4))
                _ = try await bench.control.apply([rule.keyed(by: .header("X-Api-Key"))], by: "test")
                try await body(bench)
                #expect(bench.handler.keysMatchBuckets(in: try #require(bench.path.directory)))
            }
        }
    }

    private func keys(_ bench: Bench) -> [String] {
        bench.handler.submitted.map { String(decoding: $0.key, as: UTF8.self) }
    }

    @Test func aCredentialBecomesItsFingerprintAndNoVisitorCanPresentThat() async throws {
        let fingerprint: String = "sha256:992621cb15795f3e17e7e637aad64ef2"
        try await run { (bench) async throws in
            let rule: String = #"{"quota":"1/day","key":{"header":"X-Api-Key"}}"#
            #expect(try await bench.call("PUT", "/v1/rules/paid", rule).status == 200)
            for (key, status) in [("sk_live_1", 200), (fingerprint, 200), ("sk_live_1", 429)] {
                #expect(try await bench.call("GET", "/v1/check/paid", headers: ["X-Api-Key: " + key]).status == status)
            }
            for key in ["sk_live_1", fingerprint] {
                #expect(try await bench.acquire(#"{"rule":"paid","key":"\#(key)"}"#).status == 429)
            }
            let large: Answer = try await bench.acquire(#"{"rule":"paid","key":"sk_live_1","cost":2}"#)
            #expect(large.status == 422 && large.body.contains("cost-above-quota"), "\(large)")
            #expect(keys(bench).contains(fingerprint) && keys(bench).allSatisfy { $0.hasPrefix("sha256:") })
        }
    }

    @Test(arguments: [("check", 429), ("auth-request", 403)])
    func aVisitorIsLimitedWhateverItsRequestIs(path: String, refusal: Int) async throws {
        let foreign = [Self.visitor, "Host: shop.example", "Origin: https://other.example", "Authorization: Basic x"]
        try await run { (bench) async throws in
            let answers = try await Client.connect(port: bench.port) { session in
                var answers: [Answer] = []
                for (method, rest, body) in [
                    ("GET", "", ""), ("HEAD", "/%zz/../../rules?rule=slow&key=1", ""), ("POST", "?cost=0", "{}"),
                    ("PROPFIND", "/" + String(repeating: "a", count: 61_000), ""), ("HEAD", "/", ""), ("PUT", "", ""),
                ] {
                    answers.append(try await session.call(method, "/v1/\(path)/api\(rest)", body, headers: foreign))
                }
                return answers
            }
            #expect(answers.map(\.status) == [200, 200, 200, 200, refusal, refusal])
            #expect(answers[0].headers["ratelimit"] == #""api";r=3;t=1;a=3;w=1"#)
            #expect(answers[4].headers["retry-after"] == "1" && answers[5].body.contains(#""allowed":false"#))
            #expect(Set(keys(bench)) == ["192.0.2.7"])
            #expect(try await bench.acquire(#"{"rule":"api","key":"192.0.2.7"}"#).status == 429)
        }
    }

    @Test(arguments: ["check", "auth-request", "check-once", "auth-request-once"])
    func noAnswerMayBeCached(path: String) async throws {
        try await run { (bench) async throws in
            var answers: [Answer] = []
            for rule in ["unknown"] + repeatElement("api", count: 5) {
                answers.append(try await bench.call("GET", "/v1/\(path)/\(rule)"))
            }
            bench.handler.fail(.timeout)
            answers.append(try await bench.call("GET", "/v1/\(path)/keyed"))
            #expect(answers.map { $0.status / 100 } == [5, 2, 2, 2, 2, 4, 5])
            #expect(answers.allSatisfy { $0.headers["cache-control"] == "no-store" })
        }
    }

    @Test func theEventLoopAnswers() async throws {
        try await Bench.run { (bench) async throws in
            let answer = try await bench.call("GET", "/v1/check/api", headers: ["Origin: null", "Host: shop.example"])
            #expect(answer.status == 200)
            #expect(bench.handler.sinks.map { $0 is AcquireMailbox } == [true])
        }
    }

    @Test func combiningMarksDoNotHideTheAddress() async throws {
        let marks = "a" + String(repeating: "\u{301}", count: 100)
        try await run { (bench) async throws in
            _ = try await bench.call("GET", "/v1/check/api", headers: ["X-Forwarded-For: \(marks),192.0.2.7"])
            _ = try await bench.call("GET", "/v1/check/keyed", headers: ["X-Api-Key: é,\(marks)"])
            #expect(keys(bench) == ["192.0.2.7", "é"])
        }
    }

    @Test func missingLongAndRepeatedKeysAreCountedOrRefused() async throws {
        let long = "X-Api-Key: " + String(repeating: "k", count: 50_000)
        try await run { (bench) async throws in
            func statuses(_ fields: [String]) async throws -> [Int] {
                var found: [Int] = []
                for _ in 0..<5 {
                    found.append(
                        try await bench.call("GET", "/v1/check/keyed", headers: fields + [Self.visitor]).status)
                }
                return found
            }
            for fields in [[], [long + "1"], [long + "2"], ["X-Api-Key: a", "x-api-key: a"]] {
                #expect(try await statuses(fields) == [200, 200, 200, 200, 429])
            }
            #expect(try await statuses(["X-Api-Key: b", "X-Api-Key: c"]) == [429, 429, 429, 429, 429])
            #expect(keys(bench).first == "address:192.0.2.7")
            #expect(bench.handler.submitted.allSatisfy { $0.key.count <= Rule.maximumKeyBytes })
        }
    }

    @Test func aFullQueueRefusesAndALostOwnerIsAnError() async throws {
        try await run { (bench) async throws in
            for (cause, path, status) in [
                (Decision.Cause.overloaded, "check/api", 429), (.overloaded, "auth-request/api", 403),
                (.journalFull, "check/api", 429), (.journalFull, "check/shadow", 503),
                (.overloaded, "check/shadow", 503), (.isolated, "check/api", 503), (.timeout, "auth-request/api", 503),
            ] {
                bench.handler.fail(cause)
                let answer = try await bench.call("GET", "/v1/\(path)")
                let wait: String = cause == .journalFull ? "60" : "1"
                #expect(answer.status == status && answer.headers["retry-after"] == wait, "\(cause), \(path)")
            }
        }
    }

    @Test func aKeyWithoutRoomIsRefusedWithItsReason() async throws {
        try await run { (bench) async throws in
            bench.handler.runOutOfRoom()
            let answer = try await bench.call("GET", "/v1/check/api")
            #expect(answer.status == 429 && answer.headers["retry-after"] == "10")
            #expect(answer.body.contains(#""noRoom":true"#))
        }
    }

    @Test func aRuleWithADelayHoldsTheVisitor() async throws {
        try await run { (bench) async throws in
            for _ in 0..<5 { #expect(try await bench.call("GET", "/v1/check/slow").status == 200) }
            #expect(bench.sleeper.asked == [500_000_000])
        }
    }

    @Test func theTokenHasAFieldOfItsOwn() async throws {
        let tokens = ["decide", "read"].map { AccessToken(name: $0, secret: $0, scopes: [Scope($0)!]) }
        let list = try TokenList(tokens.map(TokenList.line(of:)).joined(separator: "\n"))
        try await run(.init(port: 0, access: PortAccess(tokens: ValidTokens(list)))) { (bench) async throws in
            for (fields, status) in [
                ([], 401), (["Authorization: Bearer decide"], 401), (["Millrace-Token: x"], 401),
                (["Millrace-Token: read"], 403), (["millrace-token: decide", "Authorization: Bearer x"], 200),
                (["Millrace-Token: x", "Millrace-Token: decide"], 200),
            ] {
                #expect(try await bench.call("GET", "/v1/check/api", headers: fields).status == status, "\(fields)")
            }
            #expect(bench.handler.submitted.count == 2)
            // No path that a visitor appends leads to another call with the proxy's token.
            #expect(try await bench.call("GET", "/v1/rules", headers: ["Millrace-Token: read"]).status == 401)
        }
    }

    @Test func anErrorForHEADHasNoBodyAndNamesNoOtherRule() async throws {
        try await run { (bench) async throws in
            try await Client.connect(port: bench.port) { session in
                for path in ["/v1/check/apu", "/v1/check/", "/v1/check/%61pi", "/v1/auth-request/apu"] {
                    #expect(try await session.call("HEAD", path).status == 500)
                }
                #expect(try await session.call("HEAD", "/nothing").status == 404)
                let answer = try await session.call("GET", "/v1/check/apu")
                #expect(answer.status == 500 && answer.body.contains(#""near":[]"#))
            }
        }
    }

    /// Otherwise the proxy would ask about its next visitor on a connection whose decoder has stopped.
    @Test(arguments: [
        "GET /v1/check/api HTTP/1.1\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n",
        "GET /v1/check/api HTTP/1.0\r\n\r\n",
    ])
    func theAnswerSaysThatTheConnectionEnds(request: String) async throws {
        try await run { (bench) async throws in
            try await Client.connect(port: bench.port) { session in
                try await session.send(request.utf8)
                let answer = try await session.answer()
                #expect(answer.status == 200 && answer.headers["connection"] == "close")
                await #expect(throws: Client.Session.Closed.self) { _ = try await session.answer() }
            }
        }
    }
}
