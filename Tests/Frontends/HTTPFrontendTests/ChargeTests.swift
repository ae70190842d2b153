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
            let tooLarge = try await charge(bench, #","cost":7205"#)
            #expect(tooLarge.status == 422 && tooLarge.body.contains("above the 7204 tokens"), "\(tooLarge)")
            #expect(try await charge(bench, #","cost":7204"#).status == 200)
            let refused = try await charge(bench, #","cost":2"#)
            #expect(refused.status == 429 && refused.body.contains(#""retryAfterMs":1000,"#), "\(refused)")
            for fields in [#","cost":-1"#, #","waitMs":1"#, #","ttlMs":1"#, #","priority":"critical""#] {
                #expect(try await charge(bench, fields).status == 400, "\(fields)")
            }
            let unknown = try await bench.call("POST", "/v1/charge", #"{"rule":"apo","key":"k"}"#)
            #expect(unknown.status == 404)
            bench.handler.fail(.notUpgraded)
            #expect(try await charge(bench, "").status == 503)
        }
    }

    /// Gives `api` a plan with twice its rate and burst, and perhaps a quota.
    private func addPlan(_ bench: Bench, hasQuota: Bool = true) async throws {
        let pro = try Plan(name: "pro", limit: Limit(tokens: 4, per: 1_000_000_000, burst: 8))
        let rule: Rule = try Rule(name: "api", limit: Limit(tokens: 2, per: 1_000_000_000, burst: 4))
            .with(quotas: hasQuota ? [Quota(tokens: 1_000_000, per: .calendar(.month))] : [], plans: [pro])
        _ = try await bench.control.apply([rule], by: "test")
    }

    @Test(arguments: [("", 7_204), (#","plan":"pro""#, 14_408)])
    func aChargeThatIsTooLargeIsToldTheBoundOfItsPlan(plan: String, bound: Int) async throws {
        try await Bench.run { (bench) async throws in
            try await addPlan(bench, hasQuota: false)
            for cost in [bound + 1, 100_000, Int.max] {
                for headers in [[], ["Idempotency-Key: a"]] {
                    let answer: Answer = try await bench.call(
                        "POST", "/v1/charge", #"{"rule":"api","key":"k","cost":\#(cost)\#(plan)}"#, headers: headers)
                    #expect(answer.status == 422 && answer.body.contains("charge-too-large"), "\(answer)")
                    #expect(answer.body.contains("above the \(bound) tokens"), "\(answer)")
                }
            }
            #expect(try await charge(bench, #","cost":\#(bound)\#(plan)"#).status == 200)
            #expect(try await charge(bench, #","cost":\#(bound)\#(plan)"#).status == 429)
        }
    }

    @Test func aQuotaBillsAnyCharge() async throws {
        try await Bench.run { (bench) async throws in
            try await addPlan(bench)
            for _ in 0..<2 { #expect(try await charge(bench, #","cost":50000"#).status == 200) }
            let both: String =
                #"{"permits":[{"rule":"slow","key":"k","cost":50000},{"rule":"api","key":"k","cost":7}]}"#
            #expect(try await bench.call("POST", "/v1/charge", both).status == 200)
            let uncountable: Answer = try await charge(bench, #","cost":\#(Int64.max)"#)
            #expect(uncountable.status == 422 && uncountable.body.contains("charge-too-large"), "\(uncountable)")
            #expect(try bench.handler.apply(.show, to: "k", of: "api").limits.last?.used == 100_007)
        }
    }

    @Test(arguments: [false, true]) func aChargeOfNothingPassesAndCountsNothing(hasQuota: Bool) async throws {
        try await Bench.run { (bench) async throws in
            if hasQuota { try await addPlan(bench) }
            let fresh: Answer = try await charge(bench, #","cost":0"#)
            #expect(fresh.body == #"{"charged":0,"limit":4,"remaining":4,"debtMs":0,"resetAfterMs":0}"#)
            let large: Answer = try await charge(bench, #","cost":10"#)
            let debt: Substring = try #require(large.body.firstMatch(of: #/"remaining":0,"debtMs":(\d+),/#)).1
            // Six tokens take 3 s. The node's virtual clock runs on while the log counts a charge under a quota.
            #expect(hasQuota ? (2_500...3_000).contains(Int(debt) ?? 0) : debt == "3000", "\(large)")
            let inDebt: Answer = try await bench.call(
                "POST", "/v1/charge", #"{"rule":"api","key":"k","cost":0}"#, headers: ["Idempotency-Key: a"])
            #expect(
                inDebt.status == 200 && inDebt.body == large.body.replacing(#""charged":10"#, with: #""charged":0"#))
            #expect(try await charge(bench, #","cost":0,"plan":"gold""#).status == 422)
        }
    }

    @Test func aCommitOfNothingReturnsAllTokens() async throws {
        try await Bench.run { (bench) async throws in
            let held: Answer = try await bench.call("POST", "/v1/reserve", #"{"rule":"api","key":"k","cost":3}"#)
            let id = try #require(held.body.firstMatch(of: #/"id":"(\w+)"/#)).1
            let ended: Answer = try await bench.call("POST", "/v1/reserve/\(id)/commit", #"{"actual":0}"#)
            #expect(ended.body == #"{"committed":0,"returned":3}"#)
        }
    }
}
