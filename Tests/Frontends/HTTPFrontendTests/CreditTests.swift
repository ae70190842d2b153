import FrontendTestSupport
import MillraceAdminAPI
import MillraceLimiterCore
import TestSupport
import Testing

@testable import MillraceHTTPFrontend

/// The limit that a key with credits is told. It is never below what the key has left.
@Suite(.inRealTime) struct CreditTests {
    private func run(quota: Int64, _ body: (Bench) async throws -> Void) async throws {
        let rule: Rule = try Rule(name: "sold", limit: .unlimited).with(quotas: [
            Quota(tokens: quota, per: .calendar(.month))
        ])
        for hasQuickPath in [true, false] {
            try await Bench.run(hasQuickPath: hasQuickPath) { (bench) async throws in
                _ = try await bench.control.apply([rule], by: "test")
                try bench.handler.apply(.credit(300), to: "k", of: "sold")
                try await body(bench)
            }
        }
    }

    private func call(_ cost: Int64) -> String { #"{"rule":"sold","key":"k","cost":\#(cost),"details":true}"# }

    @Test(arguments: [0, 10] as [Int64]) func theLimitIncludesTheCredits(quota: Int64) async throws {
        let limit: Int64 = quota + 300
        try await run(quota: quota) { (bench) async throws in
            let calls: [(Int64, Int64, Int)] = [
                (1, limit - 1, 200), (quota + 99, 200, 200), (0, 200, 200), (201, 200, 429),
            ]
            for (cost, left, status) in calls {
                let answer: Answer = try await bench.acquire(call(cost))
                #expect(answer.status == status, "\(answer)")
                #expect(answer.body.contains(#""limit":\#(limit),"remaining":\#(left),"#), "\(answer)")
                #expect(answer.body.contains(#""kind":"quota","limit":\#(limit),"#), "\(answer)")
                #expect(answer.headers["ratelimit-policy"] == #""sold";q=\#(limit);w=2592000"#)
                #expect(answer.headers["ratelimit"]?.hasPrefix(#""sold";r=\#(left);"#) == true)
                #expect(answer.headers["x-ratelimit-limit"] == "\(limit)")
            }
            let charged: Answer = try await bench.call("POST", "/v1/charge", #"{"rule":"sold","key":"k","cost":50}"#)
            #expect(charged.body.contains(#""limit":\#(limit),"remaining":150,"#), "\(charged)")
            let shown: KeyStatus.Limit = KeyStatus(try bench.handler.apply(.show, to: "k", of: "sold")).limits[0]
            #expect(shown.limit == limit && shown.remaining == 150 && shown.credits == 150 && shown.fromCredits == 150)
        }
    }

    @Test(arguments: [0, 10] as [Int64]) func onlyAPrepaidKeyHasNoRetryTime(quota: Int64) async throws {
        try await run(quota: quota) { (bench) async throws in
            #expect(try await bench.acquire(call(quota + 292)).status == 200)
            for path in ["/v1/acquire", "/v1/reserve"] {
                let answer: Answer = try await bench.call("POST", path, call(10))
                #expect(answer.status == 429 && answer.body.contains(#""refusedBy":"quota""#), "\(answer)")
                #expect((answer.headers["retry-after"] == nil) == (quota == 0), "\(answer)")
                #expect(!answer.body.contains(#""retryAfterMs":0,"#), "\(answer)")
                #expect(answer.body.contains(#""needsCredits":true"#) == (quota == 0), "\(answer)")
            }
        }
    }

    @Test func creditsThatAreSpentDoNotRaiseTheLargestCost() async throws {
        try await run(quota: 10) { (bench) async throws in
            #expect(try await bench.acquire(call(110)).status == 200)
            let never: Answer = try await bench.acquire(call(211))
            #expect(never.status == 422 && never.body.contains("above the 10 tokens"), "\(never)")
            #expect(never.body.contains("plus 200 credits"), "\(never)")
        }
    }
}
