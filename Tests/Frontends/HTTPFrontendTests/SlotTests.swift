import FrontendTestSupport
import MillraceLimiterCore
import MillraceSlots
import TestSupport
import Testing

@testable import MillraceHTTPFrontend

/// `/v1/slots`. The rule `render` has two slots.
@Suite(.inRealTime, .timeLimit(.minutes(2))) struct SlotTests {
    private func run(_ body: (Bench) async throws -> Void) async throws {
        try await Bench.run { bench in
            _ = try await bench.control.apply(
                [Rule(name: "render", limit: .unlimited).limiting(to: Concurrency(slots: 2))], by: "test")
            try await body(bench)
        }
    }

    private func take(_ bench: Bench, _ more: String = "") async throws -> Answer {
        try await bench.call("POST", "/v1/slots", "{\"rule\":\"render\",\"key\":\"gpu\"\(more)}")
    }

    private func id(_ answer: Answer) throws -> String {
        String(try #require(answer.body.firstMatch(of: #/"id":"([0-9a-f]{32})"/#)).1)
    }

    @Test("A caller takes a slot, renews it and gives it back, and the second time there is nothing to give back")
    func life() async throws {
        try await run { bench in
            let first = try await take(bench)
            // A lease is rounded down.
            #expect(first.status == 200 && first.body.contains(#/"slot":0,"generation":\d+,"leaseMs":29999\}$/#))
            let id = try id(first)
            #expect(try await take(bench, #","client":"web""#).status == 200)
            let refused = try await take(bench)
            #expect(refused.status == 429 && refused.body.contains("no-free-slot"))
            let renewed = try await bench.call("PUT", "/v1/slots/\(id)")
            #expect(renewed.status == 200 && renewed.body.contains(id))
            let ended = try await bench.call("DELETE", "/v1/slots/\(id)")
            #expect(ended.status == 200 && ended.body == #"{"givenBack":true}"#)
            for (method, path) in [("DELETE", id), ("PUT", id), ("PUT", "nothing")] {
                #expect(try await bench.call(method, "/v1/slots/\(path)").status == 404)
            }
            #expect(try await take(bench).status == 200)
        }
    }

    @Test func aCallForTokensIsAnErrorThatNamesSlots() async throws {
        try await run { bench in
            let permit: String = #"{"rule":"render","key":"gpu"}"#
            for (path, body, status) in [
                ("acquire", permit, 400), ("reserve", permit, 400), ("charge", permit, 400),
                ("acquire", #"{"permits":[\#(permit)]}"#, 400), ("check/render", "", 500),
            ] {
                let answer: Answer = try await bench.call("POST", "/v1/" + path, body)
                #expect(answer.status == status && answer.body.contains("/v1/slots"), "\(answer)")
            }
        }
    }

    @Test("A caller waits until somebody has finished")
    func waiting() async throws {
        try await run { bench in
            let id = try id(try await take(bench))
            _ = try await take(bench)
            async let next = take(bench, #","waitMs":60000"#)
            while bench.control.slots.waitingCount == 0 { try await Task.sleep(for: .milliseconds(5)) }
            _ = try await bench.call("DELETE", "/v1/slots/\(id)")
            #expect(try await next.status == 200)
        }
    }

    @Test("A caller that disconnects no longer waits")
    func disconnected() async throws {
        try await run { bench in
            let id = try id(try await take(bench))
            _ = try await take(bench)
            try await Client.connect(port: bench.port) { client in
                let body = #"{"rule":"render","key":"gpu","waitMs":60000}"#
                try await client.send(Client.Session.request("POST", "/v1/slots", Array(body.utf8)))
                while bench.control.slots.waitingCount == 0 { try await Task.sleep(for: .milliseconds(5)) }
            }
            while bench.control.slots.waitingCount > 0 { try await Task.sleep(for: .milliseconds(5)) }
            _ = try await bench.call("DELETE", "/v1/slots/\(id)")
            #expect(try await take(bench).status == 200)
        }
    }

    @Test("Callers that disconnect at once leave no claim behind")
    func disconnectedAtOnce() async throws {
        try await run { bench in
            let ids = [try id(try await take(bench)), try id(try await take(bench))]
            let body = #"{"rule":"render","key":"gpu","waitMs":3600000}"#
            for _ in 0..<30 {
                try await Client.connect(port: bench.port) { client in
                    try await client.send(Client.Session.request("POST", "/v1/slots", Array(body.utf8)))
                }
            }
            // Some may still be on their way, so this has to stay true for a moment.
            for _ in 0..<20 {
                while bench.control.slots.count > 2 { try await Task.sleep(for: .milliseconds(5)) }
                try await Task.sleep(for: .milliseconds(5))
            }
            for id in ids { _ = try await bench.call("DELETE", "/v1/slots/\(id)") }
            #expect(bench.control.slots.count == 0)
        }
    }

    @Test("Bad requests are refused with a reason")
    func badRequests() async throws {
        try await run { bench in
            for body in [
                "", "{}", "[]", #"{"rule":"render"}"#, #"{"rule":"render","key":""}"#,
                #"{"rule":"render","key":"k","cost":1}"#,
                #"{"rule":"render","key":"k","key":"k"}"#, #"{"rule":"render","key":"k","waitMs":-1}"#,
                #"{"rule":"render","key":"k"} x"#,
                #"{"rule":"render","key":"k","client":"\#(String(repeating: "c", count: 257))"}"#,
            ] {
                let answer = try await bench.call("POST", "/v1/slots", body)
                #expect(answer.status == 400, "\(body)")
            }
            #expect(try await bench.call("POST", "/v1/slots", #"{"rule":"api","key":"k"}"#).status == 404)
            #expect(try await bench.call("GET", "/v1/slots").status == 405)
            bench.control.slots.fail(.unavailable(.notUpgraded))
            #expect(try await take(bench).status == 503)
        }
    }

    @Test("A slot that the node has kept comes with its own id")
    func keptSlot() async throws {
        try await run { bench in
            let kept = SlotID(high: 1, low: 2)
            bench.control.slots.fail(.granted(slot: 0, generation: 1, lease: 1, id: kept))
            let answer = try await take(bench)
            #expect(try id(answer) == kept.description)
        }
    }
}
