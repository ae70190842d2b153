import FrontendTestSupport
import MillraceLimiterCore
import TestSupport
import Testing

@testable import MillraceHTTPFrontend

/// A proxy names several rules for one request.
@Suite(.inRealTime, .timeLimit(.minutes(2))) struct ChainTests {
    /// Runs a test with and without the quick path. `api` counts by address, and has a burst of 4.
    private func run(_ body: (Bench) async throws -> Void) async throws {
        let rules: [String: String] = [
            "keyed": #"{"rate":"2/1h","key":{"header":"X-Key"}}"#, "posts": #"{"rate":"1/1h","methods":["POST"]}"#,
            "paid": #"{"quota":"100/month","key":{"header":"X-Key"}}"#, "slots": #"{"concurrency":2}"#,
        ]
        for hasQuickPath in [true, false] {
            try await Bench.run(.init(port: 0), hasQuickPath: hasQuickPath) { (bench) async throws in
                for (name, rule) in rules {
                    try #require(try await bench.call("PUT", "/v1/rules/\(name)", rule).status == 200)
                }
                try await body(bench)
            }
        }
    }

    private func check(_ path: String, key: String = "k", method: String = "GET", _ bench: Bench) async throws -> Answer
    {
        let fields = ["X-Forwarded-For: 192.0.2.7", "X-Key: \(key)", "X-Forwarded-Method: \(method)"]
        return try await bench.call("GET", "/v1/" + path, headers: fields)
    }

    @Test(arguments: [("check", 429), ("auth-request", 403), ("check-once", 429), ("auth-request-once", 403)])
    func inventedKeysMeetTheLimitOfTheirAddress(path: String, refusal: Int) async throws {
        try await run { (bench) async throws in
            var answers: [Answer] = []
            for key in 0..<6 { answers.append(try await check("\(path)/api,keyed/page?a,b", key: "\(key)", bench)) }
            #expect(answers.map(\.status) == [200, 200, 200, 200, refusal, refusal])
            #expect(answers[5].headers["ratelimit"]?.hasPrefix(#""api";r=0;"#) == true)
            #expect(try await bench.acquire(#"{"rule":"keyed","key":"5","cost":2}"#).status == 200)
        }
    }

    @Test func anAdmissionHasTheFieldsOfAllAndARefusalThoseOfItsRule() async throws {
        try await run { (bench) async throws in
            let first: Answer = try await check("check/keyed,api", bench)
            #expect(first.headers["ratelimit-policy"] == #""keyed";q=2;w=3600, "api";q=4;w=2"#)
            #expect(first.headers["ratelimit"] == #""keyed";r=1;t=1800;a=1;w=1800, "api";r=3;t=1;a=3;w=1"#)
            _ = try await check("check/api,keyed", bench)
            let refused: Answer = try await check("check/api,keyed", bench)
            #expect(refused.status == 429 && refused.headers["ratelimit-policy"] == #""keyed";q=2;w=3600"#)
            // The refused request has spent the earlier rule's token.
            #expect(try await check("check/api", bench).body.contains(#""remaining":0"#))
        }
    }

    @Test func aRefusedRequestIsNotBilled() async throws {
        try await run { (bench) async throws in
            var statuses: [Int] = []
            for _ in 0..<4 { statuses.append(try await check("check/keyed,paid", bench).status) }
            #expect(statuses == [200, 200, 429, 429])
            #expect(try await check("check/paid", bench).body.contains(#""remaining":97"#))
        }
    }

    @Test func aRuleThatDoesNotCountTheRequestOrIsAShadowRefusesNothing() async throws {
        try await run { (bench) async throws in
            for key in 0..<6 {
                #expect(try await check("check/shadow,posts,keyed", key: "\(key)", bench).status == 200)
            }
            #expect(try await check("check/posts,keyed", method: "POST", bench).status == 200)
            #expect(try await check("check/keyed,posts", method: "POST", bench).status == 429)
        }
    }

    @Test func laterRulesAreAskedWhenTheVisitorsTurnHasCome() async throws {
        try await run { (bench) async throws in
            for key in 0..<5 { #expect(try await check("check/slow,keyed", key: "\(key)", bench).status == 200) }
            #expect(bench.sleeper.asked.count == 1)
            #expect(try await check("check/keyed", key: "4", bench).body.contains(#""remaining":0"#))
        }
    }

    @Test(arguments: [
        ("keyed,nope", "unknown-rule"), ("keyed,", "unknown-rule"), ("keyed,slots", "only-slots"),
        ("keyed,paid,api", "invalid-chain"), ("keyed,api,keyed", "invalid-chain"),
        ("keyed,a,b,c,d,e,f,g,h", "invalid-chain"),
    ])
    func aWrongChainTakesNothing(chain: String, type: String) async throws {
        try await run { (bench) async throws in
            let answer: Answer = try await check("check/\(chain)", bench)
            #expect(answer.status == 500 && answer.body.contains("problem:\(type)"), "\(answer)")
            #expect(bench.handler.submitted.isEmpty)
        }
    }

    @Test func theEventLoopAsksEachRule() async throws {
        try await Bench.run { (bench) async throws in
            #expect(try await check("check/shadow,api", bench).status == 200)
            #expect(bench.handler.sinks.map { $0 is AcquireMailbox } == [true, true])
        }
    }
}
