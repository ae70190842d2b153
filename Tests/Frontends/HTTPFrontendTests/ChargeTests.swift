import FrontendTestSupport
import MillraceLimiterCore
import TestSupport
import Testing

@testable import MillraceHTTPFrontend

/// `POST /v1/charge`. The rule `api` has a burst of 4, and two tokens come back every second.
@Suite(.inRealTime) struct ChargeTests {
    private func charge(_ bench: Bench, _ fields: String) async throws -> Answer {
        try await bench.call("POST", "/v1/charge", "{\"rule\":\"api\",\"key\":\"k\"\(fields)}")
    }

    @Test("A bucket goes into debt, and refuses requests until the debt is paid")
    func debts() async throws {
        try await Bench.run { bench in
            let small = try await charge(bench, #","cost":3"#)
            #expect(small.body == #"{"charged":3,"limit":4,"remaining":1,"debtMs":0,"resetAfterMs":1500}"#)
            let large = try await charge(bench, #","cost":7"#)
            #expect(large.body == #"{"charged":7,"limit":4,"remaining":0,"debtMs":3000,"resetAfterMs":5000}"#)
            let refused = try await bench.acquire(#"{"rule":"api","key":"k"}"#)
            #expect(refused.status == 429 && refused.body.contains(#""retryAfterMs":3500"#))
            bench.clock.advance(3_500_000_000)
            #expect(try await bench.acquire(#"{"rule":"api","key":"k"}"#).status == 200)
            #expect(try await charge(bench, "").body.hasPrefix(#"{"charged":1,"#))
        }
    }

    @Test("An allowance pays at once")
    func allowances() async throws {
        try await Bench.run { bench in
            let directory = try #require(bench.path.directory)
            let found = directory.bucket(rule: Array("api".utf8).span.bytes, key: Array("k".utf8).span.bytes)
            let bucket = try #require(found)
            let scaled = directory.drift.longest(bench.clock.now.ns)
            bench.path.withTable(for: bucket.id) { table in
                let start = AxisTime(ns: scaled)
                _ = table.install(
                    bucket.id, span: (start, start + 2 * bucket.terms.emissionInterval), tat: start, base: 0, tag: 1,
                    scaled: scaled)
            }
            #expect(try await charge(bench, #","cost":2"#).status == 200)
            #expect(bench.handler.submitted.isEmpty)
            #expect(try await charge(bench, #","cost":1"#).status == 200)
            #expect(bench.handler.submitted.map(\.purpose) == [.charge])
        }
    }

    @Test("A bucket can owe at most one hour of refill")
    func limits() async throws {
        try await Bench.run { bench in
            #expect(try await charge(bench, #","cost":7205"#).status == 422)
            #expect(try await charge(bench, #","cost":7204"#).status == 200)
            let refused = try await charge(bench, #","cost":2"#)
            #expect(refused.status == 429 && refused.body.contains(#""retryAfterMs":1000,"#), "\(refused)")
            for fields in [#","cost":0"#, #","waitMs":1"#, #","ttlMs":1"#, #","priority":"critical""#] {
                #expect(try await charge(bench, fields).status == 400, "\(fields)")
            }
            let unknown = try await bench.call("POST", "/v1/charge", #"{"rule":"apo","key":"k"}"#)
            #expect(unknown.status == 404)
            bench.handler.fail(.notUpgraded)
            #expect(try await charge(bench, "").status == 503)
        }
    }
}
