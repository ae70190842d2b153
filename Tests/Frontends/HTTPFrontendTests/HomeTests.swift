import Foundation
import FrontendTestSupport
import MillraceLimiterCore
import TestSupport
import Testing

@testable import MillraceHTTPFrontend

/// Rules that move to the log, and rules that must not.
@Suite(.inRealTime) struct HomeTests {
    private let id: [String] = ["Idempotency-Key: a"]

    @Test(arguments: [true, false]) func aMovedRuleAnswersAsBefore(hasQuickPath: Bool) async throws {
        try await Bench.run(hasQuickPath: hasQuickPath) { (bench) async throws in
            func answers(for key: String) async throws -> [String] {
                var answers: [String] = []
                for (path, more) in [
                    ("acquire", #""cost":0"#), ("acquire", #""cost":3,"details":true"#), ("acquire", #""cost":2"#),
                    ("acquire", #""cost":2,"details":true"#), ("acquire", #""cost":5"#), ("acquire", #""cost":1"#),
                    ("acquire", #""waitMs":900"#), ("charge", #""cost":6"#), ("charge", #""cost":0"#),
                    ("charge", #""cost":9999"#),
                ] {
                    let answer = try await bench.call(
                        "POST", "/v1/\(path)", #"{"rule":"api","key":"\#(key)",\#(more)}"#)
                    let fields: [String] = answer.headers.filter { $0.key != "date" }.map { "\($0.key): \($0.value)" }
                    // That time is by the wall clock.
                    let body: [Substring] = answer.body.split(separator: ",").filter { !$0.contains("resetsAt") }
                    answers.append("\(answer.status) \(fields.sorted()) \(body)")
                }
                return answers
            }
            let before: [String] = try await answers(for: "before")
            #expect(
                try await bench.call("POST", "/v1/acquire", #"{"rule":"api","key":"k"}"#, headers: id).status == 200)
            #expect(bench.handler.home(ofRule: "api") != nil)
            for (after, before) in zip(try await answers(for: "after"), before) { #expect(after == before) }
        }
    }

    @Test(arguments: ["acquire", "reserve", "charge"]) func anInvalidCallMovesNoRule(path: String) async throws {
        try await Bench.run { (bench) async throws in
            let rule: String = #"{"rate":"2/h","plans":{"pro":{"rate":"50/h"}}}"#
            #expect(try await bench.call("PUT", "/v1/rules/tiers", rule).status == 200)
            let fitting: String = #"{"rule":"api","key":"k"}"#
            for permit in [
                #"{"rule":"api","key":"k","cost":999999999}"#, #"{"rule":"api","key":"k","plan":"gold"}"#,
                #"{"rule":"tiers","key":"k","plan":"gold"}"#,
            ] {
                for body in [permit, #"{"permits":[\#(fitting),\#(permit)]}"#] {
                    let answer = try await bench.call("POST", "/v1/\(path)", body, headers: id)
                    #expect(answer.status == 422, "\(body): \(answer)")
                    #expect(["api", "tiers"].compactMap(bench.handler.home) == [], "\(body)")
                }
            }
        }
    }

    @Test func theListShowsHomesOnRequest() async throws {
        try await Bench.run { (bench) async throws in
            #expect(try await bench.call("POST", "/v1/reserve", #"{"rule":"api","key":"k"}"#).status == 200)
            #expect(try await bench.call("GET", "/v1/rules").body.contains("home") == false)
            #expect(try await bench.call("GET", "/v1/rules?homes=yes").status == 400)
            let list: String = try await bench.call("GET", "/v1/rules?homes=true").body
            #expect(list.contains(#""home":"log","homeReason":"a reservation"},{"name":"shadow""#))
            #expect(list.hasSuffix(#""home":"owners"}]}"#))
            #expect(try await bench.call("PUT", "/v1/rules", list).status == 200)

            let rule: String = #"{"name":"api","rate":"1000/s","burst":1,"countedBy":"owners"}"#
            for (path, body) in [("/v1/rules/api", rule), ("/v1/rules", #"{"rules":[\#(rule)]}"#)] {
                let answer: String = try await bench.call("PUT", path, body).body
                #expect(answer.contains("does not move it back") && answer.contains("raise the burst to 20"))
            }
            #expect(try await bench.call("POST", "/v1/reserve", #"{"rule":"api","key":"new"}"#).status == 200)
        }
    }

    @Test(arguments: [true, false]) func callsThatWouldMoveARuleOfTheOwnersTakeNothing(hasQuickPath: Bool) async throws
    {
        try await Bench.run(hasQuickPath: hasQuickPath) { (bench) async throws in
            let rule: String = #"{"rate":"2/h","countedBy":"owners"}"#
            #expect(try await bench.call("PUT", "/v1/rules/kept", rule).status == 200)
            let permit: String = #"{"rule":"kept","key":"k"}"#
            for (path, body, headers, cause) in [
                ("acquire", permit, id, "an idempotency key"), ("charge", permit, id, "an idempotency key"),
                ("acquire", #"{"permits":[\#(permit)]}"#, id, "an idempotency key"),
                ("reserve", permit, [], "a reservation"),
                ("acquire", #"{"permits":[{"rule":"api","key":"k"},\#(permit)]}"#, [], "several permits"),
            ] {
                let answer = try await bench.call("POST", "/v1/\(path)", body, headers: headers)
                #expect(answer.status == 400 && answer.body.contains("problem:counted-by-owners"), "\(answer)")
                #expect(answer.body.contains("rule 'kept'") && answer.body.contains(cause), "\(answer)")
            }
            #expect(bench.handler.submitted.isEmpty)
            let look: String = #"{"rule":"kept","key":"k","cost":0}"#
            #expect(try await bench.call("POST", "/v1/acquire", look, headers: id).status == 200)
            #expect(try await bench.acquire(#"{"permits":[{"rule":"shadow","key":"k"},\#(permit)]}"#).status == 200)
            #expect(try await bench.call("POST", "/v1/charge", permit).status == 200)
            #expect(try await bench.acquire(permit).status == 429)
            #expect(bench.handler.home(ofRule: "kept") == nil && bench.handler.home(ofRule: "api") == nil)
        }
    }

    @Test func noCallMovesARuleThatWouldMissItsRateInTheLog() async throws {
        try await Bench.run { (bench) async throws in
            let permit: String = #"{"rule":"tight","key":"k"}"#
            for (burst, status) in [(5, 400), (20, 200)] {
                let rule: String = #"{"rate":"1000/s","burst":\#(burst)}"#
                #expect(try await bench.call("PUT", "/v1/rules/tight", rule).status == 200)
                let answer = try await bench.call("POST", "/v1/acquire", permit, headers: id)
                #expect(answer.status == status && answer.body.contains("raise the burst to 20") == (status == 400))
                #expect((bench.handler.home(ofRule: "tight") == nil) == (status == 400))
            }
        }
    }
}
