import Foundation
import FrontendTestSupport
import MillraceGubernator
import MillraceLimiterCore
import MillraceRuleFiles
import Synchronization
import TestSupport
import Testing

@testable import MillraceHTTPFrontend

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

    private static let leaky: String = #","algorithm":"LEAKY_BUCKET""#

    @Test func waitingRequestsUpToTheLimit() async throws {
        try await Bench.run { bench in
            let service = GubernatorService(path: bench.path, handler: bench.handler, places: 1)
            var request = GubernatorRequest()
            (request.name, request.uniqueKey, request.limit, request.duration) = ([1], [1], 1, 1)
            for _ in 0..<2 {
                let answers = await service.answers(
                    to: Array(repeating: request, count: GubernatorService.freePlaces + 2))
                let errors = answers?.map(\.error).filter { !$0.isEmpty }
                #expect(errors == ["too many requests are waiting at this node; nothing was counted"])
            }
        }
    }

    @Test("TOKEN_BUCKET is a window that begins with the first request, and ends at a fixed time")
    func window() async throws {
        try await Bench.run { bench in
            // Each operation takes a nanosecond of the cluster's time, and ends are rounded up.
            bench.clock.advance(500_000)
            let end: Int64 = bench.clock.now.ns / 1_000_000 + 10_001
            let first = try await ask(bench, request("a", hits: 7), request("b", hits: 1), request("c", hits: 0))
            #expect(first.map(\.remaining) == ["3", "9", "10"])
            #expect(first.allSatisfy { $0.status == "UNDER_LIMIT" && $0.limit == "10" && $0.error == "" })
            bench.clock.advance(9_999_000_000)
            let second = try await ask(bench, request("a", hits: 4), request("a", hits: 3), request("c", hits: 1))
            #expect(second.map(\.status) == ["OVER_LIMIT", "UNDER_LIMIT", "UNDER_LIMIT"])
            #expect(second.map(\.remaining) == ["3", "0", "9"])
            #expect(Set((first + second).map(\.reset_time)) == ["\(end)"])
            bench.clock.advance(1_001_000)
            let next = try await ask(bench, request("a", hits: 1))[0]
            #expect(next.remaining == "9" && next.reset_time == "\(end + 10_000)")
        }
    }

    @Test("LEAKY_BUCKET refills evenly, and its reset time counts whole tokens")
    func leakyBucket() async throws {
        try await Bench.run { bench in
            _ = try await ask(bench, request("a", hits: 10, more: Self.leaky))
            bench.clock.advance(2_900_000_000)
            let before: Int64 = HTTPDate.milliseconds
            let answer = try await ask(bench, request("a", hits: 0, more: Self.leaky))[0]
            #expect(answer.remaining == "2")
            #expect((before...HTTPDate.milliseconds).contains(try #require(Int64(answer.reset_time)) - 8_000))
        }
    }

    @Test("RESET_REMAINING acts between its neighbours, and a window that it closes ignores its hits")
    func reset() async throws {
        try await Bench.run { bench in
            for (algorithm, remaining) in [("", ["9", "2", "10", "8"]), (Self.leaky, ["9", "2", "9", "7"])] {
                let reset: String = request("a", hits: 1, more: algorithm + #","behavior":"RESET_REMAINING""#)
                let answers = try await ask(
                    bench, reset, request("a", hits: 7, more: algorithm), reset, request("a", hits: 2, more: algorithm))
                #expect(answers.map(\.remaining) == remaining && answers.allSatisfy { $0.status == "UNDER_LIMIT" })
                #expect((answers[2].reset_time == "0") == algorithm.isEmpty)
            }
        }
    }

    @Test("Extreme numbers are decided or refused", arguments: [0, 1])
    func extremes(algorithm: Int64) async throws {
        try await Bench.run { bench in
            let numbers: [Int64] = [.min, -1, 1, 1 << 40, .max]
            let requests: [GubernatorRequest] = (0..<125).map { i in
                var request = GubernatorRequest()
                (request.name, request.uniqueKey, request.algorithm.rawValue) = ([1], [UInt8(i)], algorithm)
                (request.hits, request.limit, request.duration) = (numbers[i % 5], numbers[i / 5 % 5], numbers[i / 25])
                return request
            }
            let answers = await GubernatorService(path: bench.path, handler: bench.handler).answers(to: requests) ?? []
            #expect(answers.count == requests.count && answers.contains { !$0.isOverLimit })
            for (request, answer) in zip(requests, answers) where !answer.isOverLimit {
                #expect(request.hits <= request.limit && request.limit > 0 && request.duration > 0, "\(request)")
            }
        }
    }

    @Test("Fields may be written as protobuf allows")
    func spellings() async throws {
        try await Bench.run { bench in
            let spellings = [
                #"{"name":"n","unique_key":"k","hits":1,"limit":5,"duration":1000,"algorithm":"LEAKY_BUCKET","burst":7}"#,
                #"{"burst":"7","metadata":{"a":[1.5e3,true,null]},"createdAt":"12","duration":"1000","limit":"5","#
                    + #""uniqueKey":"k","name":"n","behavior":"GLOBAL","hits":"1","algorithm":1}"#,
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
                #"{"name":"n","uniqueKey":"k","limit":1}"#,
                request("a", hits: 1, more: #","behavior":4"#), request("a", hits: 1))
            #expect(
                answers.map(\.error) == [
                    "field 'unique_key' cannot be empty", "field 'namespace' cannot be empty",
                    "field 'duration' must be at least 1 ms, not 0",
                    "behavior DURATION_IS_GREGORIAN is set; but `duration` is not a valid gregorian interval", "",
                ])
            bench.handler.fail(.isolated)
            let undecided = try await ask(bench, request("z", hits: 1))[0]
            #expect(undecided.error.contains("cannot reach the owner") && undecided.status == "OVER_LIMIT")
        }
    }

    /// The clock is in the first hour of 1970.
    @Test(arguments: [(1, 3_600), (2, 86_400), (3, 345_600), (4, 2_678_400), (5, 31_536_000)] as [(Int, Int64)])
    func calendarUnits(unit: Int, end: Int64) async throws {
        try await Bench.run { bench in
            let request: String = #"{"name":"n","uniqueKey":"k","hits":1,"limit":5,"duration":\#(unit),"behavior":4"#
            let answers = try await ask(bench, request + "}", request + Self.leaky + "}")
            #expect(answers.map(\.remaining) == ["4", "4"] && answers[0].reset_time == "\(end * 1_000 - 1)")
            guard unit == 1 else { return }
            #expect(bench.handler.submitted.last?.bucket.terms.emissionInterval == 720_000_000_000)
        }
    }

    @Test("Taking what is left, giving back, and a limit of 0", arguments: ["", leaky])
    func behaviors(algorithm: String) async throws {
        try await Bench.run { bench in
            let answers = try await ask(
                bench, request("d", hits: 9, more: algorithm), request("d", hits: -2, more: algorithm),
                request("d", hits: 5, more: algorithm + #","behavior":"DRAIN_OVER_LIMIT""#),
                request("d", hits: 1, more: algorithm))
            #expect(answers.map(\.status) == ["UNDER_LIMIT", "UNDER_LIMIT", "OVER_LIMIT", "OVER_LIMIT"])
            #expect(answers.map(\.remaining) == ["1", "3", "0", "0"])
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
            let body =
                #"{"requests":[{"algorithm":1,"name":"\u00e9","uniqueKey":"a\n","hits":1,"limit":3,"duration":1000}]}"#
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
