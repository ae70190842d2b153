import FrontendTestSupport
import MillraceAdminAPI
import MillraceLimiterCore
import MillraceRuleFiles
import TestSupport
import Testing

@testable import MillraceHTTPFrontend

/// What callers are told of a quota of 100 tokens that overage follows.
@Suite(.inRealTime) struct OverageTests {
    private func run(_ fields: String, _ body: (Till) async throws -> Void) async throws {
        let rule: Rule = try RuleFile.parse("rules: [{name: sold, \(fields)}]", file: "test")[0]
        for hasQuickPath in [true, false] {
            try await Bench.run(hasQuickPath: hasQuickPath) { (bench) async throws in
                _ = try await bench.control.apply([rule], by: "test")
                try await body(Till(bench: bench))
            }
        }
    }

    private func status(_ till: Till, after action: KeyRequest.Action = .show) throws -> KeyStatus {
        KeyStatus(try till.bench.handler.apply(action, to: "k", of: "sold"))
    }

    @Test func itMovesThePointOfRefusalAndNotThePercentage() async throws {
        try await run("quota: 100/month, overage: 5000") { (till) async throws in
            let answer: Answer = try await till.post("acquire", Till.call(150, #","details":true"#))
            #expect(answer.body.hasPrefix(#"{"allowed":true,"limit":5100,"remaining":4950,"#), "\(answer)")
            #expect(answer.body.contains(#""overage":50,"overageLimit":5000,"#), "\(answer)")
            #expect(answer.headers["ratelimit"]?.hasPrefix(#""sold";r=4950;"#) == true)
            let capped: KeyStatus = try status(till, after: .cap(60))
            #expect(capped.usedPercent == 150 && capped.overage == 50 && capped.cap == 60)
            #expect(capped.remaining == 10 && capped.limits[0].overageLimit == 60)
            #expect(try await till.post("acquire", Till.call(11)).status == 429)
            let never: Answer = try await till.post("acquire", Till.call(161))
            #expect(never.status == 422 && never.body.contains("plus 60 of overage"), "\(never)")
        }
    }

    @Test func unlimitedOverageShowsOnlyWhatIsPrepaid() async throws {
        try await run("quota: 100/month, overage: unlimited") { (till) async throws in
            for (path, remaining) in [("acquire", 40), ("reserve", 0), ("charge", 0)] {
                let answer: Answer = try await till.post(path, Till.call(60, #","details":true"#))
                #expect(
                    answer.status == 200 && answer.body.contains(#""limit":100,"remaining":\#(remaining),"#),
                    "\(answer)")
                #expect(!answer.body.contains("115292150") && !answer.body.contains("overageLimit"), "\(answer)")
                #expect(path == "charge" || answer.body.contains(#""unlimited":true"#), "\(answer)")
                #expect(!answer.headers.keys.contains { $0.contains("ratelimit") }, "\(answer)")
            }
            let shown: KeyStatus = try status(till)
            #expect(shown.remaining == nil && shown.overage == 80 && shown.limits[0].limit == 100)
            #expect(try status(till, after: .block(1_000_000_000)).remaining == 0)
        }
    }

    @Test func headerFieldsListOnlyTheLimitsThatCanRefuse() async throws {
        try await run("quota: [100/month, 900/day], overage: unlimited") { (till) async throws in
            let answer: Answer = try await till.post("acquire", Till.call(150))
            #expect(answer.body.contains(#""limit":900,"remaining":750,"#) && !answer.body.contains("unlimited"))
            #expect(answer.headers["ratelimit-policy"] == #""sold/day";q=900;w=86400"#)
            #expect(answer.headers["ratelimit"]?.hasPrefix(#""sold/day";r=750;"#) == true)
        }
    }

    @Test func aPercentageLeavesOutWhatTakesNothingOfTheQuota() {
        var quota = LimitStanding(kind: .quota, limit: 100, used: 5_030, resetAfter: 0, window: 1)
        quota.exempt = 5_000
        #expect(KeyStatus(KeyState(limits: [quota])).usedPercent == 30)
    }
}
