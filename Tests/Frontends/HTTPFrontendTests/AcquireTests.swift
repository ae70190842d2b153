import FrontendTestSupport
import MillraceLimiterCore
import NIOCore
import TestSupport
import Testing

@testable import MillraceHTTPFrontend

/// `POST /v1/acquire` as a client sees it.
@Suite(.inRealTime) struct AcquireTests {
    static let call = #"{"rule":"api","key":"user:42","cost":1}"#

    @Test func theFifthRequestIsRefused() async throws {
        try await Bench.run { bench in
            var remaining: [String] = []
            for _ in 0..<4 {
                let answer = try await bench.acquire(Self.call)
                #expect(answer.status == 200)
                remaining.append(answer.body)
            }
            #expect(
                remaining == [
                    #"{"allowed":true,"limit":4,"remaining":3,"retryAfterMs":0,"resetAfterMs":500}"#,
                    #"{"allowed":true,"limit":4,"remaining":2,"retryAfterMs":0,"resetAfterMs":1000}"#,
                    #"{"allowed":true,"limit":4,"remaining":1,"retryAfterMs":0,"resetAfterMs":1500}"#,
                    #"{"allowed":true,"limit":4,"remaining":0,"retryAfterMs":0,"resetAfterMs":2000}"#,
                ])
            let fifth = try await bench.acquire(Self.call)
            #expect(fifth.status == 429)
            #expect(
                fifth.body == #"{"allowed":false,"limit":4,"remaining":0,"retryAfterMs":500,"resetAfterMs":2000,"#
                    + #""refusedBy":"rate"}"#)
            #expect(fifth.headers["content-type"] == "application/json")
            #expect(fifth.headers["ratelimit-policy"] == #""api";q=4;w=2"#)
            #expect(fifth.headers["ratelimit"] == #""api";r=0;t=1;a=0;w=1"#)
            #expect(fifth.headers["retry-after"] == "1")
            #expect(fifth.headers["x-ratelimit-limit"] == "4")
            #expect(fifth.headers["x-ratelimit-remaining"] == "0")
            #expect(fifth.headers["x-ratelimit-reset"] == "2")
            bench.clock.advance(500_000_000)
            let sixth = try await bench.acquire(Self.call)
            #expect(sixth.status == 200)
            #expect(sixth.headers["ratelimit"] == #""api";r=0;t=1;a=0;w=1"#)
            #expect(sixth.headers["retry-after"] == nil)
            #expect(sixth.headers["date"]?.hasSuffix(" GMT") == true)
        }
    }

    @Test func theRateLimitFieldSaysWhenThereIsOneTokenMore() async throws {
        try await Bench.run { bench in
            let limit = try Limit(tokens: 10, per: 3_600_000_000_000, burst: 10)
            let waiting = try Rule(name: "hour", limit: limit, onLimit: .delay(Rule.maximumDelay))
            _ = try await bench.control.apply([waiting], by: "test")
            for (seconds, cost, expected): (Int64, Int, String) in [
                (0, 0, "r=10;t=0;a=10;w=0"), (0, 1, "r=9;t=360;a=9;w=360"), (100, 9, "r=0;t=260;a=0;w=260"),
                (300, 0, "r=1;t=320;a=1;w=320"),
                (0, 2, "r=0;t=360;a=0;w=360"),
            ] {
                bench.clock.advance(seconds * 1_000_000_000)
                let answer = try await bench.acquire(#"{"rule":"hour","key":"k","cost":\#(cost)}"#)
                #expect(answer.headers["ratelimit"] == #""hour";"# + expected)
            }
        }
    }

    @Test func anAllowanceIsSpentWithoutTheRuntime() async throws {
        try await Bench.run { bench in
            let directory = try #require(bench.path.directory)
            let names = (rule: Array("api".utf8), key: Array("user:42".utf8))
            let found = directory.bucket(rule: names.rule.span.bytes, key: names.key.span.bytes)
            let bucket = try #require(found)
            let scaled = directory.drift.longest(bench.clock.now.ns)
            bench.path.withTable(for: bucket.id) { table in
                let start = AxisTime(ns: scaled)
                let isInstalled = table.install(
                    bucket.id, span: (start, start + 2 * bucket.terms.emissionInterval),
                    tat: start + bucket.terms.tolerance, base: 0, tag: 1, scaled: scaled)
                #expect(isInstalled)
            }
            #expect(try await bench.acquire(Self.call).status == 200)
            #expect(try await bench.acquire(Self.call).status == 200)
            #expect(try await bench.acquire(Self.call).status == 429)
            #expect(bench.handler.submitted.isEmpty)
            // The table cannot refuse a request that may wait: only the owner knows when its turn comes.
            _ = try await bench.acquire(#"{"rule":"api","key":"user:42","waitMs":1}"#)
            #expect(bench.handler.submitted.map(\.maximumWait) == [1_000_000])
        }
    }

    @Test func aCostOfZeroSpendsNothing() async throws {
        try await Bench.run { bench in
            for _ in 0..<3 {
                let answer = try await bench.acquire(#"{"rule":"api","key":"k","cost":0}"#)
                #expect(answer.body == #"{"allowed":true,"limit":4,"remaining":4,"retryAfterMs":0,"resetAfterMs":0}"#)
            }
        }
    }

    @Test func keysMayHaveEscapes() async throws {
        try await Bench.run { bench in
            _ = try await bench.acquire(#"{"rule":"api","key":"é😀","cost":4}"#)
            let answer = try await bench.acquire(#" { "\u006bey" : "\u00e9\uD83D\ude00" , "r\u0075le" : "\u0061pi" } "#)
            #expect(answer.status == 429)
            #expect(bench.handler.submitted.map(\.key) == [Array("é😀".utf8), Array("é😀".utf8)])
        }
    }

    @Test func aShadowRuleRefusesNothing() async throws {
        try await Bench.run { bench in
            let first = try await bench.acquire(#"{"rule":"shadow","key":"k","cost":4}"#)
            #expect(!first.body.contains("shadow"))
            let second = try await bench.acquire(#"{"rule":"shadow","key":"k","cost":4}"#)
            #expect(second.status == 200)
            #expect(
                second.body
                    == #"{"allowed":true,"limit":4,"remaining":0,"retryAfterMs":0,"resetAfterMs":2000,"shadow":true}"#)
        }
    }

    // MARK: Waiting

    @Test func aRequestWaitsForItsTurn() async throws {
        try await Bench.run { bench in
            _ = try await bench.acquire(#"{"rule":"api","key":"k","cost":4}"#)
            let late = try await bench.acquire(#"{"rule":"api","key":"k","waitMs":499}"#)
            #expect(late.status == 429)
            let answer = try await bench.acquire(#"{"rule":"api","key":"k","waitMs":500}"#)
            #expect(answer.status == 200)
            #expect(answer.body.hasSuffix(#","resetAfterMs":2000,"waitedMs":500}"#))
            #expect(bench.sleeper.asked == [500_000_000])
        }
    }

    @Test func allTimesOfAnAnswerCountFromItsTurn() async throws {
        let rule = try Rule(name: "both", limit: Limit(tokens: 1, per: 10_000_000_000, burst: 1))
            .with(quotas: [Quota(tokens: 2, per: .duration(600_000_000_000))])
        try await Bench.run { bench in
            _ = try await bench.control.apply([rule], by: "test")
            _ = try await bench.acquire(#"{"rule":"both","key":"k"}"#)
            let answer = try await bench.acquire(#"{"rule":"both","key":"k","waitMs":60000,"details":true}"#)
            let seconds = answer.body.matches(of: #/"resetAfterMs":(\d+)/#).map { (Int($0.1)! + 500) / 1_000 }
            #expect(seconds == [10, 10, 590])
        }
    }

    @Test func aRepeatThatAsksForNoWaitStillWaitsForTheTurnOfItsCall() async throws {
        try await Bench.run(hasQuickPath: true) { bench in
            _ = try await bench.acquire(#"{"rule":"api","key":"k","cost":4}"#)
            let permit = #""rule":"api","key":"k","cost":4"#
            for body in [#"{\#(permit),"waitMs":5000}"#, "{\(permit)}", #"{"permits":[{\#(permit)}]}"#] {
                #expect(
                    try await bench.call("POST", "/v1/acquire", body, headers: ["Idempotency-Key: a"]).status == 200)
            }
            #expect(bench.sleeper.asked.map { ($0 + 50_000_000) / 100_000_000 } == [20, 20, 20])
        }
    }

    @Test func requestsForZeroTokensAreNeverDelayed() async throws {
        try await Bench.run { bench in
            _ = try await bench.acquire(#"{"rule":"slow","key":"k","cost":4}"#)
            _ = try await bench.acquire(#"{"rule":"slow","key":"k","cost":4}"#)
            #expect(bench.sleeper.asked == [2_000_000_000])
            #expect(try await bench.acquire(#"{"rule":"slow","key":"k","cost":0}"#).status == 200)
            #expect(bench.sleeper.asked == [2_000_000_000])
        }
    }

    @Test(arguments: [true, false]) func aRepeatedDecisionIsIgnored(isQuick: Bool) async throws {
        try await Bench.run(hasQuickPath: isQuick) { bench in
            bench.handler.hold()
            async let answer = bench.acquire(Self.call)
            while bench.handler.submitted.isEmpty { try await Task.sleep(nanoseconds: 1_000_000) }
            let number = bench.handler.submitted[0].number
            let stray = Decision.unavailable(.timeout, limit: 4)
            bench.handler.sinks[0].deliver([(number &+ 1, stray), (number, stray), (number, stray)])
            #expect(try await answer.status == 503)
            bench.handler.release()
            #expect(try await bench.acquire(Self.call).status == 200)
        }
    }

    @Test(arguments: [true, false]) func anImpatientCallerIsToldTheDelayOfTheRule(isQuick: Bool) async throws {
        try await Bench.run(hasQuickPath: isQuick) { (bench) async throws in
            func acquire(_ fields: String, patience: String) async throws -> Answer {
                try await bench.call(
                    "POST", "/v1/acquire", #"{"key":"k",\#(fields)}"#, headers: ["Millrace-Patience: \(patience)"])
            }
            let told: Answer = try await acquire(#""rule":"slow""#, patience: "1999")
            #expect(told.status == 422 && told.body.contains(#""delayMs":2000"#))
            #expect(try await acquire(#""rule":"api""#, patience: "soon").status == 400)
            #expect(bench.handler.submitted.isEmpty)
            #expect(try await acquire(#""rule":"slow""#, patience: "2000").status == 200)
            for fields in [#""rule":"api""#, #""rule":"slow","cost":0"#, #""rule":"slow","waitMs":2000"#] {
                #expect(try await acquire(fields, patience: "0").status == 200)
            }
        }
    }

    @Test func anyTextCanBeAnIdempotencyKey() {
        func key(_ field: String) -> IdempotencyKey? { Invocation(field: field)?.key }
        #expect(key("\"\"" + #";text=%"f%c3%bcr+""#) == IdempotencyKey("für+"))
        #expect(key("\"\"" + #";text=%"%22a%22""#) == IdempotencyKey("\"\"a\"\""))
        #expect(key("\"\"" + #";text=%"%22a%22""#) != key("a"))
        for wrong in ["", "\"", "a", "%f\"", "%ff\"", String(repeating: "a", count: 256) + "\""] {
            #expect(key("\"\"" + #";text=%""# + wrong) == nil)
        }
    }

    @Test func waitMsReplacesTheDelayOfTheRule() async throws {
        try await Bench.run { bench in
            for body in [
                #"{"rule":"slow","key":"k"}"#, #"{"rule":"slow","key":"k","waitMs":0}"#,
                #"{"rule":"slow","key":"k","waitMs":7}"#, #"{"rule":"slow","key":"k","waitMs":9223372036854775807}"#,
                #"{"rule":"api","key":"k"}"#,
            ] {
                _ = try await bench.acquire(body)
            }
            #expect(
                bench.handler.submitted.map(\.maximumWait) == [2_000_000_000, 0, 7_000_000, 3_600_000_000_000, 0])
        }
    }

    @Test func aRequestStopsWaitingWhenItsClientDisconnects() async throws {
        try await Bench.run { bench in
            bench.sleeper.sleepForEver()
            _ = try await bench.acquire(#"{"rule":"api","key":"k","cost":4}"#)
            try await Client.connect(port: bench.port) { session in
                try await session.send(
                    Client.Session.request(
                        "POST", "/v1/acquire", Array(#"{"rule":"api","key":"k","waitMs":5000}"#.utf8)))
                try await bench.sleeper.wait(for: 1)
            }
            try await bench.sleeper.wait(forWoken: 1)
            #expect(bench.pending.count == 0)
        }
    }

    @Test func onlyAShortWaitEndsWellOnceTheNodeHasGivenUpItsTurns() async throws {
        try await Bench.run { bench in
            _ = try await bench.acquire(#"{"rule":"api","key":"k","cost":4}"#)
            bench.path.endTurns()
            for status in [200, 503] {
                #expect(try await bench.acquire(#"{"rule":"api","key":"k","waitMs":5000}"#).status == status)
            }
        }
    }

    @Test func aTurnThatIsGivenUpIsAnsweredBeforeTheServerStops() async throws {
        try await Bench.run { bench in
            bench.sleeper.sleepForEver()
            _ = try await bench.acquire(#"{"rule":"api","key":"k","cost":4}"#)
            bench.path.endTurns()
            let ticks = Task {
                while (try? await Task.sleep(for: .milliseconds(10))) != nil { bench.path.wakeGivenUpTurns() }
            }
            defer { ticks.cancel() }
            #expect(try await bench.acquire(#"{"rule":"api","key":"k","cost":4,"waitMs":5000}"#).status == 503)
        }
    }

    @Test func requestsStopWaitingWhenTheServerStops() async throws {
        try await Bench.run { bench in
            bench.sleeper.sleepForEver()
            _ = try await bench.acquire(#"{"rule":"api","key":"k","cost":4}"#)
            let answer = try await Client.connect(port: bench.port) { session in
                try await session.send(
                    Client.Session.request(
                        "POST", "/v1/acquire", Array(#"{"rule":"api","key":"k","cost":4,"waitMs":5000}"#.utf8)))
                try await bench.sleeper.wait(for: 1)
                async let stopped: Void = bench.shutDown()
                let answer = try await session.answer()
                await stopped
                return answer
            }
            #expect(answer.status == 503)
            #expect(answer.body.contains("the node is stopping"))
        }
    }

    @Test(arguments: [true, false]) func aDecisionForADisconnectedClientIsDropped(isQuick: Bool) async throws {
        try await Bench.run(hasQuickPath: isQuick) { bench in
            bench.handler.hold()
            try await Client.connect(port: bench.port) { session in
                try await session.send(
                    Client.Session.request("POST", "/v1/acquire", Array(Self.call.utf8)))
                while bench.handler.submitted.isEmpty { try await Task.sleep(nanoseconds: 1_000_000) }
            }
            #expect(bench.pending.count == (isQuick ? 0 : 1))
            bench.handler.release()
            #expect(bench.pending.count == 0)
            #expect(try await bench.acquire(Self.call).status == 200)
        }
    }

    @Test func pipelinedRequestsAreAnsweredInTheirOrder() async throws {
        try await Bench.run { bench in
            let limits = try await Client.connect(port: bench.port) { session in
                var bytes: [UInt8] = []
                for i in 0..<20 {
                    bytes += Client.Session.request(
                        "POST", "/v1/acquire", Array(#"{"rule":"api","key":"k\#(i)","cost":\#(i % 5)}"#.utf8))
                }
                try await session.send(bytes)
                var remaining: [String] = []
                for _ in 0..<20 { remaining.append(try await session.answer().headers["x-ratelimit-remaining"] ?? "") }
                return remaining
            }
            #expect(limits == (0..<20).map { "\(4 - $0 % 5)" })
        }
    }

    // MARK: Errors

    @Test(arguments: [true, false], [true, false])
    func a503EndsItsConnectionIfTheNodeIsNotReady(isReady: Bool, hasQuickPath: Bool) async throws {
        var configuration = HTTPServer.Configuration(port: 0)
        configuration.isReady = { isReady }
        try await Bench.run(configuration, hasQuickPath: hasQuickPath) { (bench) async throws in
            bench.handler.fail(.isolated)
            // The second kind of request never takes the quick path.
            for fields in [[], ["Expect: nothing"]] {
                let before: Int = bench.handler.submitted.count
                try await Client.connect(port: bench.port) { (session) async throws in
                    #expect(try await session.call("GET", "/healthz").headers["connection"] == nil)
                    let body = Array(Self.call.utf8)
                    try await session.send(
                        Client.Session.request("POST", "/v1/acquire", body, headers: fields)
                            + Client.Session.request("POST", "/v1/acquire", body))
                    let answer = try await session.answer()
                    #expect(answer.status == 503 && answer.headers["connection"] == (isReady ? nil : "close"))
                    #expect((try? await session.answer())?.status == (isReady ? 503 : nil))
                }
                #expect(bench.handler.submitted.count - before == (isReady ? 2 : 1))
            }
        }
    }

    @Test(arguments: [
        (Decision.Cause.isolated, "cannot reach the owner"), (.timeout, "the cluster did not answer in time"),
        (.paused, "has stood still"),
        (.overloaded, "too many requests are waiting"), (.starting, "does not know the rules yet"),
    ]) func requestsWithoutADecisionGet503(cause: Decision.Cause, detail: String) async throws {
        try await Bench.run { bench in
            bench.handler.fail(cause)
            let answer = try await bench.acquire(Self.call)
            #expect(answer.status == 503)
            #expect(answer.headers["retry-after"] == "1")
            #expect(answer.headers["content-type"] == "application/problem+json")
            let type =
                cause == .overloaded
                ? "urn:millrace:problem:overloaded"
                : "https://iana.org/assignments/http-problem-types#temporary-reduced-capacity"
            #expect(answer.body.hasPrefix(#"{"type":"\#(type)","#))
            #expect(answer.body.contains(detail))
        }
    }

    @Test func requestsAreRefusedBeforeTheRulesAreKnown() async throws {
        let path = SharedAllowances(capacity: 8, shards: 1) { ClockTime(ns: 1) }
        let acquirer = Acquirer(
            path: path, handler: TestRuntime(clock: ManualClock(), path: path), pending: PendingDecisions(),
            turn: .real,
            hasLegacyHeaders: true)
        #expect(throws: Problem.self) { try acquirer.step(ByteBuffer(string: Self.call)) }
    }

    @Test func anUnknownRuleGetsSuggestions() async throws {
        try await Bench.run { bench in
            let answer = try await bench.acquire(#"{"rule":"apu","key":"k"}"#)
            #expect(answer.status == 404)
            #expect(answer.body.contains(#""detail":"no rule is called 'apu'; did you mean 'api'?""#))
            #expect(answer.body.hasSuffix(#","near":["api"]}"#))
            #expect(try await bench.acquire(#"{"rule":"","key":"k"}"#).status == 404)
        }
    }

    @Test func costsAtTheBurstAndAboveIt() async throws {
        try await Bench.run { bench in
            #expect(try await bench.acquire(#"{"rule":"api","key":"k","cost":4}"#).status == 200)
            let answer = try await bench.acquire(#"{"rule":"api","key":"k","cost":5}"#)
            #expect(answer.status == 422)
            #expect(answer.body.contains("a cost of 5 is above the burst of 4 tokens"))
        }
    }

    @Test func keysAtTheirLimitsAndPastThem() async throws {
        try await Bench.run { bench in
            let longest = String(repeating: "k", count: 4096)
            let escaped = String(repeating: "\\u006b", count: 4096)
            for (key, expected) in [
                ("", 400), (longest, 200), (longest + "k", 400), (escaped, 200), (escaped + "k", 400),
            ] {
                let status = try await bench.acquire(#"{"rule":"api","key":"\#(key)"}"#).status
                #expect(status == expected)
            }
        }
    }

    @Test func bodiesAtTheirLimitAndPastIt() async throws {
        try await Bench.run { bench in
            let padding = AcquireBody.maximumBytes - Self.call.utf8.count
            let most = Self.call + String(repeating: " ", count: padding)
            #expect(try await bench.acquire(most).status == 200)
            let answer = try await bench.acquire(most + " ")
            #expect(answer.status == 413)
            #expect(answer.body.contains("the body may have at most 65536 bytes"))
            let reservation = try await bench.call("POST", "/v1/reserve", most + " ")
            #expect(reservation.status == 413)
            #expect(reservation.body.contains("the body may have at most 65536 bytes"))
            // The same without a content length.
            let chunk = String(most.utf8.count, radix: 16) + "\r\n" + most + "\r\n"
            for (end, status) in [("0\r\n\r\n", 200), ("1\r\n \r\n0\r\n\r\n", 413)] {
                let answer = try await Client.connect(port: bench.port) { session in
                    let head = "POST /v1/acquire HTTP/1.1\r\nHost: localhost\r\nTransfer-Encoding: chunked\r\n\r\n"
                    try await session.send(Array((head + chunk + end).utf8))
                    return try await session.answer()
                }
                #expect(answer.status == status)
            }
        }
    }

    @Test func anInvalidBodyIsReportedWithItsPosition() async throws {
        try await Bench.run { bench in
            let answer = try await bench.acquire(#"{"rule":"api","key":7}"#)
            #expect(answer.status == 400)
            #expect(
                answer.body
                    == #"{"type":"urn:millrace:problem:malformed-request","title":"The request cannot be read","status":400,"#
                    + #""detail":"body, byte 20: field 'key': expected a string in double quotes","#
                    + #""remedy":"send JSON such as {\"rule\":\"api\",\"key\":\"user:42\",\"cost\":1}"}"#)
        }
    }
}
