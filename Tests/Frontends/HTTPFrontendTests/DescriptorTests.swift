import FrontendTestSupport
import MillraceConnections
import MillraceEnvoyRateLimit
import MillraceLimiterCore
import Synchronization
import TestSupport
import Testing

@testable import MillraceHTTPFrontend

/// `POST /json`, as envoyproxy/ratelimit takes it.
@Suite(.inRealTime) struct DescriptorTests {
    private static func body(_ entries: (String, String)..., hits: Int = 1) -> String {
        let descriptors = entries.map { #"{"entries":[{"key":"\#($0)","value":"\#($1)"}]}"# }.joined(separator: ",")
        return #"{"domain":"web","descriptors":[\#(descriptors)],"hitsAddend":\#(hits)}"#
    }

    private static func run(_ body: (Bench) async throws -> Void) async throws {
        try await Bench.run { (bench) async throws in
            // Five requests of a user in an hour.
            let file = DomainRouteTests.file.replacing("web,", with: "web, counting: buckets,")
            #expect(try await bench.call("PUT", "/v1/rules", file, headers: DomainRouteTests.yaml).status == 200)
            try await body(bench)
        }
    }

    @Test func theAnswerSaysWhatIsLeft() async throws {
        try await Self.run { (bench) async throws in
            let first = try await bench.call("POST", "/json", Self.body(("user", "ann"), hits: 4))
            #expect(first.status == 200 && first.headers["content-type"] == "application/json")
            let limit = #""currentLimit":{"requestsPerUnit":5,"unit":"HOUR"}"#
            #expect(first.body.contains(#""overallCode":"OK""#) && first.body.contains(limit), "\(first.body)")
            #expect(first.body.contains(#""limitRemaining":1"#))
            let second = try await bench.call("POST", "/json", Self.body(("user", "ann"), hits: 2))
            #expect(second.status == 429 && second.body.contains(#""overallCode":"OVER_LIMIT""#))
            // One limit is used up, so nothing is taken from the other.
            let both = Self.body(("user", "ann"), ("user", "bob"), hits: 2)
            #expect(try await bench.call("POST", "/json", both).status == 429)
            for (hits, status) in [(2, 200), (3, 200), (1, 429)] {
                #expect(try await bench.call("POST", "/json", Self.body(("user", "bob"), hits: hits)).status == status)
            }
            #expect(try await bench.call("POST", "/json", Self.body(("other", "1"))).status == 200)
        }
    }

    @Test func wrongRequestsGetAReason() async throws {
        try await Self.run { (bench) async throws in
            for (body, status) in [
                ("", 400), ("{", 400), (#"{"domain":1}"#, 400), (#"{"unknown":"1"}"#, 400), ("{}", 400),
                (#"{"domain":"web"}"#, 400), (#"{"domain":"\"#, 400),
            ] {
                let answer = try await bench.call("POST", "/json", body)
                #expect(answer.status == status, "\(body.prefix(20)): \(answer)")
            }
            bench.handler.fail(.isolated)
            let answer = try await bench.call("POST", "/json", Self.body(("user", "cid")))
            #expect(answer.status == 503 && answer.headers["retry-after"] == "1")
        }
    }

    /// Callers commonly let a request pass after an error.
    @Test func whatAVisitorCanCauseIsLimitedOrRefused() async throws {
        try await Self.run { (bench) async throws in
            // `~` stands for a byte that is not UTF-8.
            func status(_ body: String) async throws -> Int {
                let bytes = body.utf8.map { $0 == UInt8(ascii: "~") ? 0xE9 : $0 }
                return try await Client.connect(port: bench.port) { try await $0.call("POST", "/json", bytes).status }
            }
            let odd = ["~", #"\ud800"#, #"\udc00\ud83d\ude00\\ud800"#, String(repeating: "x", count: 70_000)]
            for (i, value) in odd.enumerated() {
                #expect(try await status(Self.body(("user", "é\(i)"), ("other", value), hits: 5)) == 200)
                #expect(try await status(Self.body(("user", "é\(i)"))) == 429)
            }
            #expect(try await status(Self.body(("user", String(repeating: "x", count: 70_000)))) == 200)
            #expect(bench.handler.keysMatchBuckets(in: try #require(bench.path.directory)))
            let descriptors = Array(repeating: #"{"entries":[{"key":"a"}]}"#, count: 257).joined(separator: ",")
            #expect(try await status(#"{"domain":"web","descriptors":[\#(descriptors)]}"#) == 429)
            let long = Self.body(("user", String(repeating: "x", count: RateLimitJSON.maximumBytes)))
            #expect(try await status(long) == 429)
            bench.handler.fail(.overloaded)
            let answer = try await bench.call("POST", "/json", Self.body(("user", "cid")))
            #expect(answer.status == 429 && answer.body == #"{"overallCode":"OVER_LIMIT"}"#)
        }
    }

    @Test func aBodyWithoutMemoryIsRefused() async throws {
        try await Bench.run(.init(port: 0, budget: BufferBudget(maximumBytes: 200 << 10))) { (bench) async throws in
            let body = Self.body(("user", String(repeating: "x", count: 300 << 10)))
            #expect(try await bench.call("POST", "/json", body).status == 429)
        }
    }

    @Test func changedBodiesNeverTrap() async throws {
        try await Self.run { (bench) async throws in
            let text =
                #"{"domain":"web","descriptors":[{"entries":[{"key":"user","value":"a"}],"#
                + #""limit":{"requestsPerUnit":3,"unit":"DAY"},"hitsAddend":"2"}],"hitsAddend":1}"#
            var mutator = Mutator(
                corpus: [text], words: ["null", "\"hitsAddend\":", "unit", "[", "{"], seed: 14, nests: true)
            var (accepted, refused) = (0, 0)
            for _ in FuzzRun("bodies of POST /json", usually: 2_000) {
                if (try? RateLimitJSON(mutator.nextChanged(), on: bench.path)) != nil {
                    accepted += 1
                } else {
                    refused += 1
                }
            }
            #expect(accepted > 0 && refused > 0)
        }
    }

    @Test func theHealthCheckFollowsTheNode() async throws {
        try await Bench.run { (bench) async throws in
            let healthy = try await bench.call("GET", "/healthcheck")
            #expect(healthy.status == 200 && healthy.body == "OK")
            bench.control.state.withLock { $0.readiness = .notReady("no leader") }
            #expect(try await bench.call("GET", "/healthcheck").status == 503)
        }
    }
}
