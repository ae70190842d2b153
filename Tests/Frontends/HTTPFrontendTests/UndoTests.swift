import FrontendTestSupport
import MillraceLimiterCore
import TestSupport
import Testing

@testable import MillraceHTTPFrontend

/// `POST /v1/undo`, and the field `Millrace-Attempt`.
@Suite(.inRealTime) struct UndoTests {
    private static let undone: String = #"{"outcome":"undone"}"#

    @Test(arguments: [
        ("acquire", Till.call(5)), ("acquire", Till.call(5, #","waitMs":100,"details":true"#)),
        ("acquire", #"{"permits":[\#(Till.call(5)),{"rule":"api","key":"k"}]}"#),
        ("reserve", Till.call(5, #","ttlMs":9000,"onExpiry":"progress""#)),
        ("reserve", #"{"permits":[\#(Till.call(5)),{"rule":"api","key":"k"}]}"#),
    ])
    func aCallIsTakenBackWithItsOwnBody(path: String, body: String) async throws {
        try await Till.run { (till) async throws in
            try await till.post("charge", Till.call(10))
            #expect(try await till.post(path, body, id: "a", attempt: "1").status == 200)
            #expect(try await till.used() == 15)
            for _ in 0..<2 { #expect(try await till.post("undo", body, id: "a", attempt: "1").body == Self.undone) }
            let late: Answer = try await till.post(path, body, id: "a", attempt: "1")
            #expect(late.status == 422 && late.body.contains("idempotency-key-reused"), "\(late)")
            #expect(try await till.used() == 10)
            // The id is free for another invocation.
            #expect(try await till.post(path, body, id: "a", attempt: "2").headers["idempotent-replayed"] == nil)
            #expect(try await till.used() == 15)
        }
    }

    @Test func anUndoThatOvertakesItsCallKeepsItFromCounting() async throws {
        try await Till.run { (till) async throws in
            #expect(try await till.post("undo", Till.call(5), id: "a", attempt: "1").body == #"{"outcome":"unknown"}"#)
            #expect(try await till.post("acquire", Till.call(5), id: "a", attempt: "1").status == 422)
            #expect(try await till.used() == 0)
        }
    }

    @Test func aKeptCallSaysWhy() async throws {
        try await Till.run { (till) async throws in
            for attempt in ["1", "2"] { try await till.post("acquire", Till.call(5), id: "a", attempt: attempt) }
            let first: Answer = try await till.post("undo", Till.call(5), id: "a", attempt: "1")
            #expect(first.body == #"{"outcome":"kept","reason":"replayed"}"#)
            #expect(try await till.post("undo", Till.call(5), id: "a", attempt: "2").body == Self.undone)

            let path: String = try await till.reserve(Till.call(9), id: "b", attempt: "1")
            try await till.post(path + "/commit", #"{"actual":4}"#)
            let second: Answer = try await till.post("undo", Till.call(9), id: "b", attempt: "1")
            #expect(second.body == #"{"outcome":"kept","reason":"committed"}"#)
            #expect(try await till.used() == 4)
        }
    }

    @Test func aCostOrPlanThatTheRuleNowRejectsDoesNotStopIt() async throws {
        try await Till.run { (till) async throws in
            func put(_ rule: String) async throws {
                #expect(try await till.bench.call("PUT", "/v1/rules/sold", rule).status == 200)
            }
            let body: String = Till.call(60, #","plan":"pro""#)
            try await put(#"{"quota":"100/month","plans":{"pro":{"quota":"200/month"}}}"#)
            #expect(try await till.post("acquire", body, id: "a", attempt: "1").status == 200)
            try await put(#"{"quota":"100/month","rate":"10/s"}"#)
            #expect(try await till.post("undo", body, id: "a", attempt: "1").body == Self.undone)
        }
    }

    @Test func itMovesNoRule() async throws {
        try await Till.run { (till) async throws in
            let answer: Answer = try await till.post("undo", #"{"rule":"api","key":"k"}"#, id: "a", attempt: "1")
            #expect(answer.body == #"{"outcome":"unknown"}"# && till.bench.handler.home(ofRule: "api") == nil)
        }
    }

    @Test func badInputChangesNothing() async throws {
        let long = String(repeating: "x", count: 65)
        try await Till.run { (till) async throws in
            try await till.post("acquire", Till.call(5), id: "a", attempt: "1")
            for (path, body, id, attempt, status, text): (String, String, String?, String?, Int, String) in [
                ("undo", Till.call(5), nil, "1", 400, "lacks 'Idempotency-Key'"),
                ("undo", Till.call(5), "a", nil, 400, "lacks 'Millrace-Attempt'"),
                ("undo", Till.call(0), "a", "1", 400, "a cost of 0"),
                ("undo", Till.call(5, #","ttlMs":3600001"#), "a", "1", 400, "'ttlMs' is 3600001"),
                ("undo", Till.call(6), "a", "1", 422, "idempotency-key-reused"),
                ("undo", #"{"rule":"sol","key":"k"}"#, "a", "1", 404, "did you mean 'sold'"),
                ("undo", "{", "a", "1", 400, "body, byte 1"), ("undo", Till.call(5), "a", long, 400, "1 to 64 bytes"),
                ("acquire", Till.call(5), "b", long, 400, "1 to 64 bytes"),
                ("acquire", Till.call(5), "b", "", 400, "1 to 64 bytes"),
                ("reserve", Till.call(5), "b", "1\r\nMillrace-Attempt: 2", 400, "given twice"),
            ] {
                let answer: Answer = try await till.post(path, body, id: id, attempt: attempt)
                #expect(answer.status == status && answer.body.contains(text), "\(path) \(body): \(answer)")
            }
            #expect(try await till.used() == 5)
            #expect(try await till.post("undo", Till.call(5), id: "a", attempt: "1").body == Self.undone)
            // Nothing else looks at the field.
            #expect(try await till.post("acquire", Till.call(1), attempt: long).status == 200)
            #expect(try await till.post("charge", Till.call(1), id: "c", attempt: long).status == 200)
            till.bench.handler.fail(.isolated)
            #expect(try await till.post("undo", Till.call(5), id: "d", attempt: "1").status == 503)
        }
    }

    @Test func aReplayOfAReservationSaysThatItHasEnded() async throws {
        try await Till.run { (till) async throws in
            let path: String = try await till.reserve(Till.call(9), id: "job", attempt: "1")
            #expect(try await !till.post("reserve", Till.call(9), id: "job", attempt: "1").body.contains("ended"))
            try await till.post(path + "/cancel")
            #expect(try await till.post("reserve", Till.call(9), id: "job").body.contains(#""ended":"cancelled""#))

            let again: String = try await till.reserve(Till.call(9), id: "job", attempt: "2")
            #expect(try await till.used() == 9 && again != path)
            try await till.post(again + "/commit", #"{"actual":4}"#)
            #expect(try await till.post("reserve", Till.call(9), id: "job").body.contains(#""ended":"committed""#))
        }
    }
}
