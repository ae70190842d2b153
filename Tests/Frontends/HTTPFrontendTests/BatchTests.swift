import Foundation
import FrontendTestSupport
import TestSupport
import Testing

@testable import MillraceHTTPFrontend

/// `POST /v1/batch`.
@Suite(.inRealTime) struct BatchTests {
    private typealias Object = [String: Any]

    private func answers(_ calls: [String], _ till: Till, headers: [String] = []) async throws -> [Object] {
        let body: String = #"{"calls":[\#(calls.joined(separator: ","))]}"#
        let answer: Answer = try await till.bench.call("POST", "/v1/batch", body, headers: headers)
        try #require(answer.status == 200, "\(answer)")
        let json = try JSONSerialization.jsonObject(with: Data(answer.body.utf8)) as? [String: [Object]]
        return try #require(json?["answers"])
    }

    private func statuses(_ calls: [String], _ till: Till) async throws -> [Int?] {
        try await answers(calls, till).map { $0["status"] as? Int }
    }

    @Test(
        arguments: [
            ("acquire", #""rule":"sold","key":"KEY","cost":5,"details":true"#),
            ("acquire", #""rule":"sold","key":"KEY","cost":101"#), ("acquire", #""rule":"api","key":"KEY""#),
            ("acquire", #""rule":"sould","key":"KEY""#), ("charge", #""rule":"sold","key":"KEY","cost":500"#),
            ("acquire", #""permits":[{"rule":"sold","key":"KEY","cost":60},{"rule":"api","key":"KEY"}]"#),
        ], [[], ["Accept: application/problem+json"]])
    func aCallGetsWhatItsOwnRequestGets(call: (kind: String, members: String), headers: [String]) async throws {
        try await Till.run { (till) async throws in
            // The second time, some are refused.
            for _ in 0..<2 {
                let own: String = "{" + call.members.replacing("KEY", with: "alone") + "}"
                let alone: Answer = try await till.bench.call("POST", "/v1/" + call.kind, own, headers: headers)
                let entry: String = #"{"do":"\#(call.kind)",\#(call.members.replacing("KEY", with: "joined"))}"#
                var joined: Object = try await answers([entry], till, headers: headers)[0]
                let fields = try #require(joined.removeValue(forKey: "headers") as? [String: String])
                var expected = try #require(try JSONSerialization.jsonObject(with: Data(alone.body.utf8)) as? Object)
                expected["status"] = alone.status
                let texts: [Data] = try [joined, expected].map {
                    try JSONSerialization.data(withJSONObject: $0, options: .sortedKeys)
                }
                #expect(String(decoding: texts[0], as: UTF8.self) == String(decoding: texts[1], as: UTF8.self))
                let usual: Set<String> = ["content-type", "content-length", "date"]
                #expect(
                    Dictionary(uniqueKeysWithValues: fields.map { ($0.key.lowercased(), $0.value) })
                        == alone.headers.filter { !usual.contains($0.key) })
            }
        }
    }

    @Test func aWrongCallHarmsNoOther() async throws {
        try await Till.run { (till) async throws in
            let wrong: [String] = [
                "7", "{}", Till.call(1, #","do":"steal""#), Till.call(1, #","id":"1f""#), #"{"do":"cancel"}"#,
                Till.call(1, #","idempotencyKey":"""#), Till.call(1, #","idempotencyKey":7"#),
                Till.call(1, #","idempotencyKey":"a","idempotencyKey":"b""#), Till.call(1, #","colour":{"a":[1]}"#),
                Till.call(1, #","idempotencyKey":"a","attempt":"""#), Till.call(-1),
                #"{"rule":"sold","key":"\ud800"}"#, #"{"permits":[{"rule":"sold","key":"\ud800\u0041"}]}"#,
                Till.call(1, #","idempotencyKey":"\udc00""#),
            ]
            let found: [Int?] = try await statuses(wrong.flatMap { [$0, Till.call(2)] }, till)
            #expect(found == wrong.flatMap { _ in [400, 200] })
            #expect(try await till.used() == 2 * wrong.count)
        }
    }

    @Test(arguments: [
        #"{"do":"acquire","idempotencyKey":"für","rule":"sold","key":"k"}"#,
        #"{ "rule":"sold" , "idempotencyKey" : "f\u00fcr" , "key":"k" , "do":null }"#,
        #"{"attempt":"1","rule":"sold","key":"k","\u0064o":"acquire","idempotencyKey":"für"}"#,
    ])
    func anIdIsTheSameInABatchAndAlone(call: String) async throws {
        try await Till.run { (till) async throws in
            let both: [Object] = try await answers([call, call], till)
            #expect(both.map { ($0["headers"] as? [String: String])?["Idempotent-Replayed"] } == [nil, "true"])
            let alone: Answer = try await till.post("acquire", Till.call(1), id: #""";text=%"f%c3%bcr""#)
            #expect(alone.headers["idempotent-replayed"] == "true")
            #expect(try await till.used() == 1)
        }
    }

    @Test func reservationsAndUndosTravelWithAcquires() async throws {
        try await Till.run { (till) async throws in
            let (undoable, reserve) = (#","idempotencyKey":"a","attempt":"1""#, Till.call(20, #","do":"reserve""#))
            let first: [Object] = try await answers([reserve, Till.call(7, undoable), reserve, reserve], till)
            let ids: [String] = first.compactMap { $0["id"] as? String }
            try #require(ids.count == 3)
            #expect(try await till.used() == 67)
            let second: [String] = [
                #"{"do":"commit","id":"\#(ids[0])","actual":4}"#, Till.call(1), #"{"id":"\#(ids[1])","do":"cancel"}"#,
                #"{"do":"progress","id":"\#(ids[2])","used":3}"#, Till.call(7, undoable + #","do":"undo""#),
                #"{"do":"cancel","id":"abc"}"#,
            ]
            let lists: Int = till.bench.handler.sinks.count
            #expect(try await statuses(second, till) == [200, 200, 200, 200, 200, 404])
            #expect(till.bench.handler.sinks.count == lists + 1, "all go to the runtime as one list")
            #expect(try await till.used() == 25)
        }
    }

    @Test func similarRulesAreLookedForOnce() async throws {
        try await Till.run { (till) async throws in
            let found: [Object] = try await answers(Array(repeating: #"{"rule":"sould","key":"k"}"#, count: 3), till)
            #expect(found.map { $0["status"] as? Int } == [404, 404, 404])
            #expect(found.map { $0["near"] as? [String] } == [["sold"], [], []])
        }
    }

    @Test func noCallWaitsForItsTurn() async throws {
        try await Till.run { (till) async throws in
            let rule: String = #"{"rate":"1/min","burst":1,"onLimit":{"delay":"1h"}}"#
            #expect(try await till.bench.call("PUT", "/v1/rules/queued", rule).status == 200)
            let (patient, hasty) = (#"{"rule":"queued","key":"k"}"#, #"{"rule":"queued","key":"k","waitMs":0}"#)
            let found: [Object] = try await answers([patient, hasty, hasty], till)
            #expect(found.map { $0["status"] as? Int } == [422, 200, 429] && found[0]["delayMs"] as? Int == 3_600_000)
        }
    }

    @Test(arguments: ["Idempotency-Key", "Millrace-Call"])
    func anIdForTheWholeBatchIsRefusedSinceItsRepeatWouldCount(field: String) async throws {
        try await Till.run { (till) async throws in
            let body: String = #"{"calls":[\#(Till.call(5))]}"#
            let answer: Answer = try await till.bench.call("POST", "/v1/batch", body, headers: ["\(field): a"])
            #expect(answer.status == 400 && answer.body.contains("idempotencyKey"))
            #expect(try await till.used() == 0)
        }
    }

    @Test func aBatchBeyondItsLimitsCountsNothing() async throws {
        try await Till.run { (till) async throws in
            func calls(_ count: Int) -> String { Array(repeating: Till.call(1), count: count).joined(separator: ",") }
            let bodies: [(text: String, status: Int)] = [
                (#"{"calls":[\#(calls(1_025))]}"#, 413), (#"{"calls":[\#(calls(2))]"#, 400), ("{}", 400),
                (#"{"calls":[\#(calls(2))],"calls":[]}"#, 400), ("[\(calls(2))]", 400), (#"{"calls":[]}"#, 200),
            ]
            for (text, status) in bodies { #expect(try await till.post("batch", text).status == status) }
            #expect(try await till.used() == 0)
            #expect(try await statuses([calls(1_024)], till).count { $0 == 200 } == 100)
        }
    }
}
