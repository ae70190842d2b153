import FrontendTestSupport
import MillraceLimiterCore
import MillraceRuleFiles
import TestSupport
import Testing

@testable import MillraceHTTPFrontend

/// `Millrace-Call`, and the release of such ids.
@Suite(.inRealTime) struct AutomaticIDTests {
    private static let ofGuard: String = #"{"rule":"api","key":"k"}"#

    private func post(_ path: String, _ body: String, _ till: Till, also: [String] = []) async throws -> Answer {
        try await till.bench.call("POST", "/v1/" + path, body, headers: ["Millrace-Call: a"] + also)
    }

    @Test(arguments: [
        ("acquire", Till.call(5, #","labels":{"model":"large"}"#)), ("reserve", Till.call(5, #","ttlMs":9000"#)),
        ("acquire", #"{"permits":[\#(Till.call(5)),\#(ofGuard)]}"#),
    ])
    func underAMeterACallCountsOnceAndCanBeUndone(path: String, body: String) async throws {
        try await Till.run { (till) async throws in
            let answers: [Answer] = try await [post(path, body, till), post(path, body, till)]
            #expect(answers.allSatisfy { $0.body.contains(#""remembered":true"#) }, "\(answers)")
            #expect(answers.map { $0.headers["idempotent-replayed"] } == [nil, "true"])
            #expect(try await till.used() == 5)
            #expect(try await post("undo", body, till).body == #"{"outcome":"undone"}"#)
            #expect(try await post(path, body, till).status == 422)
            #expect(try await till.used() == 0)
        }
    }

    @Test func aGuardIgnoresItUnlessItIsTheIdempotencyKeyToo() async throws {
        try await Till.run { (till) async throws in
            for _ in 0..<2 {
                let answer: Answer = try await post("acquire", Self.ofGuard, till)
                #expect(answer.status == 200 && answer.headers["idempotent-replayed"] == nil)
                #expect(!answer.body.contains("remembered"))
            }
            #expect(try await post("undo", Self.ofGuard, till).body == #"{"outcome":"unknown"}"#)
            #expect(till.bench.handler.home(ofRule: "api") == nil)
            let insisted: Answer = try await post("acquire", Self.ofGuard, till, also: ["Idempotency-Key: a"])
            #expect(insisted.body.contains(#""remembered":true"#) && till.bench.handler.home(ofRule: "api") != nil)
        }
    }

    @Test(arguments: [
        (#"{"rate":"1/day"}"#, true), (#"{"rate":"1/day","plans":{"pro":{"rate":"9/day"}}}"#, true),
        (#"{"rate":"1/day","plans":{"pro":{"rate":"9/s"}}}"#, false),
        (#"{"rate":"1/day","countedBy":"owners"}"#, false),
    ])
    func aRuleWithOnlyRareTokensUsesItToo(fields: String, usesIt: Bool) async throws {
        try await Till.run { (till) async throws in
            try till.bench.handler.put([RuleFile.parseOne(json: fields, file: "test", name: "rare")])
            let body: String = #"{"rule":"rare","key":"k"}"#
            let statuses: [Int] = try await [post("acquire", body, till).status, post("acquire", body, till).status]
            #expect(
                statuses == [200, usesIt ? 200 : 429] && (till.bench.handler.home(ofRule: "rare") != nil) == usesIt)
        }
    }

    @Test func aCallersOwnKeyWins() async throws {
        try await Till.run { (till) async throws in
            let first: Answer = try await post("acquire", Till.call(5), till, also: ["Idempotency-Key: job"])
            #expect(!first.body.contains("remembered"))
            #expect(try await till.post("acquire", Till.call(5), id: "job").headers["idempotent-replayed"] == "true")
        }
    }

    @Test func aWrongCallCountsNothingUnderAGuard() async throws {
        try await Till.run { (till) async throws in
            #expect(try await post("acquire", #"{"rule":"api","key":"k","plan":"none"}"#, till).status == 422)
            #expect(till.bench.handler.submitted.isEmpty)
        }
    }

    @Test func aBatchHasTheSameIDsAndReleasesThem() async throws {
        try await Till.run { (till) async throws in
            _ = try await post("acquire", Till.call(5), till)
            let call: String = Till.call(5, #","automaticId":"a""#)
            let joined: Answer = try await till.post("batch", #"{"release":["x"],"calls":[\#(call)]}"#)
            #expect(joined.body.contains("Idempotent-Replayed") && joined.body.contains(#""remembered":true"#))
            #expect(try await till.post("batch", #"{"release":["a"]}"#).body == #"{"answers":[]}"#)
            for wrong in [#"{"release":["b",""]}"#, #"{"release":"b"}"#, #"{"release":[7]}"#, "{}"] {
                #expect(try await till.post("batch", wrong).status == 400)
            }
            #expect(till.bench.path.takeReleasedIDs() == ["x", "a"].map { IdempotencyKey($0)!.automatic })
        }
    }

    @Test(arguments: ["check", "auth-request"])
    func onlyAProxyThatSaysSoGivesAnID(path: String) async throws {
        try await Till.run { (till) async throws in
            func check(_ path: String, visitor: String = "192.0.2.7", ids: [String] = ["a"]) async throws {
                let fields: [String] = ["X-Forwarded-For: " + visitor] + ids.map { "Millrace-Call: " + $0 }
                for _ in 0..<2 {
                    #expect(try await till.bench.call("GET", "/v1/\(path)/sold/page", headers: fields).status == 200)
                }
            }
            try await check(path)
            #expect(try await till.used("192.0.2.7") == 2)
            try await check(path + "-once")
            #expect(try await till.used("192.0.2.7") == 3)
            try await check(path + "-once", ids: ["a", "a"])
            #expect(try await till.used("192.0.2.7") == 5)
            try await check(path + "-once", visitor: "192.0.2.8")
            #expect(try await till.used("192.0.2.8") == 1)
        }
    }
}
