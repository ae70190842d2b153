import FrontendTestSupport
import Foundation
import LimiterCore
import Synchronization
import TestSupport
import Testing

@testable import HTTPFrontend

/// `/v1/GetRateLimits` as gubernator's clients see it.
@Suite(.inRealTime) struct GubernatorTests {
    private struct Limits: Decodable {
        struct Item: Decodable, Equatable {
            var status: String
            var limit: String
            var remaining: String
            var reset_time: String
            var error: String
        }
        var responses: [Item]
    }

    private func ask(_ bench: Bench, _ requests: String...) async throws -> [Limits.Item] {
        let body = "{\"requests\":[\(requests.joined(separator: ","))]}"
        let answer = try await bench.call("POST", "/v1/GetRateLimits", body)
        #expect(answer.status == 200, "\(answer)")
        return try JSONDecoder().decode(Limits.self, from: Data(answer.body.utf8)).responses
    }

    private func request(_ key: String, hits: Int, more: String = "") -> String {
        #"{"name":"api","uniqueKey":"\#(key)","hits":"\#(hits)","limit":"10","duration":"10000"\#(more)}"#
    }

    @Test func waitingRequestsUpToTheLimit() async throws {
        try await Bench.run { bench in
            _ = bench.pending.reserve(GubernatorRoutes.maximumWaiting - 1, of: GubernatorRoutes.maximumWaiting)
            let requests = (0..<AcquireBody.maximumPermits + 2).map { request("k\($0)", hits: 1) }
            for _ in 0..<2 {
                let errors = try await ask(bench, requests.joined(separator: ",")).map(\.error).filter { !$0.isEmpty }
                #expect(errors == ["too many requests are waiting at this node"])
            }
        }
    }

    @Test("Each request of a call is decided by itself, in the order of the call")
    func usualCall() async throws {
        try await Bench.run { bench in
            let before = HTTPDate.milliseconds
            let first = try await ask(bench, request("a", hits: 7), request("b", hits: 1), request("c", hits: 0))
            #expect(first.map(\.status) == ["UNDER_LIMIT", "UNDER_LIMIT", "UNDER_LIMIT"])
            #expect(first.map(\.remaining) == ["3", "9", "10"])
            #expect(first.allSatisfy { $0.limit == "10" && $0.error == "" })
            // Seven tokens come back in seven seconds.
            let reset = try #require(Int64(first[0].reset_time))
            #expect(reset >= before + 7_000)
            let second = try await ask(bench, request("a", hits: 4), request("a", hits: 3))
            #expect(Set(second.map(\.status)) == ["OVER_LIMIT", "UNDER_LIMIT"])
        }
    }

    @Test("Fields may be written as protobuf allows")
    func spellings() async throws {
        try await Bench.run { bench in
            let spellings = [
                #"{"name":"n","unique_key":"k","hits":1,"limit":5,"duration":1000,"algorithm":"LEAKY_BUCKET","burst":7}"#,
                #"{"burst":"7","metadata":{"a":[1.5e3,true,null]},"createdAt":"12","duration":"1000","limit":"5","#
                    + #""uniqueKey":"k","name":"n","behavior":"GLOBAL","hits":"1"}"#,
            ]
            var remaining: [String] = []
            for spelling in spellings { remaining += try await ask(bench, spelling).map(\.remaining) }
            #expect(remaining == ["6", "5"])
            for empty in ["{}", #"{"requests":null}"#, #"{"requests":[],"x":{}}"#] {
                #expect(try await bench.call("POST", "/v1/GetRateLimits", empty).body == #"{"responses":[]}"#)
            }
        }
    }

    @Test("A request that cannot be decided says so in its own answer")
    func errors() async throws {
        try await Bench.run { bench in
            let answers = try await ask(
                bench, request("", hits: 1), #"{"uniqueKey":"k","limit":1}"#,
                request("a", hits: 1, more: #","behavior":8"#),
                request("a", hits: 1, more: #","behavior":4"#), request("a", hits: 1))
            #expect(
                answers.map(\.error) == [
                    "field 'unique_key' cannot be empty", "field 'namespace' cannot be empty",
                    "RESET_REMAINING is not possible: a bucket is never refilled before its time",
                    "behavior DURATION_IS_GREGORIAN is set; but `duration` is not a valid gregorian interval", "",
                ])
            bench.handler.fail(.isolated)
            let undecided = try await ask(bench, request("z", hits: 1))[0]
            #expect(undecided.error.contains("cannot reach the owner") && undecided.status == "OVER_LIMIT")
        }
    }

    @Test("Behaviors: calendar units, taking what is left, and a limit of 0")
    func behaviors() async throws {
        try await Bench.run { bench in
            let hourly = #"{"name":"n","uniqueKey":"k","hits":1,"limit":5,"duration":1,"behavior":4}"#
            #expect(try await ask(bench, hourly)[0].remaining == "4")
            #expect(bench.handler.submitted.last?.bucket.terms.emissionInterval == 720_000_000_000)
            _ = try await ask(bench, request("d", hits: 7))
            let drained = try await ask(bench, request("d", hits: 5, more: #","behavior":"DRAIN_OVER_LIMIT""#))
            #expect(drained[0].status == "OVER_LIMIT" && drained[0].remaining == "0")
            #expect(try await ask(bench, request("d", hits: -2))[0].remaining == "2")
            #expect(try await ask(bench, request("d", hits: 2))[0].remaining == "0")
            #expect(try await ask(bench, request("d", hits: 1))[0].status == "OVER_LIMIT")
            let banned = #"{"name":"n","uniqueKey":"k","hits":"1","limit":"0","duration":"1000"}"#
            #expect(try await ask(bench, banned)[0].status == "OVER_LIMIT")
        }
    }

    @Test("A call may have 1,000 requests, and not one more")
    func longCalls() async throws {
        try await Bench.run { bench in
            func body(_ count: Int) -> String {
                "{\"requests\":[\((0..<count).map { request("k\($0)", hits: 1) }.joined(separator: ","))]}"
            }
            #expect(try await bench.call("POST", "/v1/GetRateLimits", body(1_000)).status == 200)
            let answer = try await bench.call("POST", "/v1/GetRateLimits", body(1_001))
            #expect(answer.status == 400)
            #expect(
                answer.body.contains(#""code":11,"message":"Requests.RateLimits list too large; max size is '1000'""#))
        }
    }

    @Test(
        "Malformed bodies are refused",
        arguments: [
            "", "[]", "{", #"{"requests":[{]}"#, #"{"requests":[{"hits":"x"}]}"#, #"{"requests":[{"hits":"1}]}"#,
            #"{"requests":[{"hits":1.5}]}"#, #"{"requests":[{"behavior":"SOME"}]}"#, #"{"x":01}"#, #"{"x":tru}"#,
            #"{"x":-}"#, #"{"x":1.}"#, #"{"x":1e}"#, #"{"x":[1,]}"#, #"{"x":{"a"}}"#, #"{} x"#,
            "{\"x\":" + String(repeating: "[", count: 40) + String(repeating: "]", count: 40) + "}",
        ])
    func malformed(body: String) {
        #expect(throws: ScanError.self) { _ = try GubernatorScanner.scan(Array(body.utf8).span) }
    }

    @Test("Changed and cut bodies are parsed or refused, and nothing else happens")
    func fuzzed() {
        let text = "{\"requests\":[\(request("é😀\\u00e9", hits: 3, more: #","x":{"a":[1.5e-3,null]}"#))]}"
        var mutator = Mutator(
            corpus: [text], words: ["null", "\"hits\":", "behavior", "[", "{"], seed: 14, nests: true)
        var (parsed, refused) = (0, 0)
        for _ in FuzzRun("Gubernator's bodies", usually: 2_000) {
            let bytes = mutator.nextChanged()
            if (try? GubernatorScanner.scan(bytes.span)) != nil { parsed += 1 } else { refused += 1 }
        }
        #expect(parsed > 0 && refused > 0)
    }

    @Test("A new key without room is over the limit, with that reason")
    func noRoom() async throws {
        try await Bench.run { bench in
            bench.handler.runOutOfRoom()
            let body = #"{"requests":[{"name":"\u00e9","uniqueKey":"a\n","hits":1,"limit":3,"duration":1000}]}"#
            let answer = try await bench.call("POST", "/v1/GetRateLimits", body).body
            #expect(answer.contains(#""OVER_LIMIT""#) && answer.contains(#""error":"","metadata":{"noRoom":"true"}"#))
            let (directory, limit) = (
                try #require(bench.path.directory), try Limit(tokens: 3, per: 1_000_000_000, burst: 3)
            )
            #expect(bench.handler.keysMatchBuckets(in: directory, adHocLimit: limit))
        }
    }

    @Test("The health checks")
    func health() async throws {
        try await Bench.run { bench in
            let healthy = try await bench.call("GET", "/v1/HealthCheck")
            #expect(healthy.status == 200)
            #expect(healthy.body.hasPrefix(#"{"status":"healthy","message":"","peer_count":1,"#))
            #expect(healthy.body.hasSuffix(#""local_peers":[],"region_peers":[]}"#))
            bench.control.state.withLock { $0.readiness = .notReady("no leader") }
            let ill = try await bench.call("GET", "/v1/HealthCheck")
            #expect(ill.status == 503 && ill.body.contains(#""unhealthy","message":"no leader","code":14"#))
            let live = try await bench.call("GET", "/v1/LiveCheck").body
            #expect(live == "{}")
        }
    }
}
