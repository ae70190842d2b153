import FrontendTestSupport
import HTTPTypes
import HummingbirdCore
import MillraceLimiterCore
import NIOCore
import TestSupport
import Testing

@testable import MillraceHTTPFrontend

/// Requests that name a plan, and the answers about keys with several limits.
@Suite(.inRealTime) struct PlanTests {
    private static let second: Int64 = 1_000_000_000

    private static func rule() throws -> Rule {
        try Rule(name: "sold", limit: Limit(tokens: 10, per: second, burst: 10)).with(
            quotas: [Quota(tokens: 100, per: .calendar(.month))],
            plans: [Plan(name: "free"), Plan(name: "pro", quotas: [])], planHeader: "X-Plan")
    }

    private func run(_ body: (Bench) async throws -> Void) async throws {
        for hasQuickPath in [true, false] {
            try await Bench.run(hasQuickPath: hasQuickPath) { (bench) async throws in
                _ = try await bench.control.apply([Self.rule()], by: "test")
                try await body(bench)
            }
        }
    }

    @Test func everyKindOfRequestCanNameAPlan() async throws {
        let (plain, named) = (#"{"rule":"sold","key":"k","plan":null}"#, #"{"rule":"sold","key":"k","plan":"pro"}"#)
        try await run { (bench) async throws in
            for (path, body) in [
                ("acquire", plain), ("acquire", named), ("acquire", #"{"permits":[\#(named)]}"#), ("reserve", named),
                ("charge", named),
            ] {
                #expect(try await bench.call("POST", "/v1/" + path, body).status == 200)
            }
            #expect(
                bench.handler.submitted.map(\.bucket.plan) == [.none] + Array(repeating: PlanID(name: "pro"), count: 4))
            #expect(bench.handler.submitted.allSatisfy { $0.bucket.listsLimits })
            for (body, status, text) in [
                (#"{"rule":"sold","key":"k","plan":"gold"}"#, 422, "use one of: free, pro"),
                (#"{"rule":"api","key":"k","plan":"pro"}"#, 422, "the rule 'api' has no plan 'pro'"),
                (#"{"permits":[\#(named),{"rule":"sold","key":"k","plan":""}]}"#, 422, "unknown-plan"),
                (#"{"permits":[\#(plain)],"plan":"pro"}"#, 400, "belongs in each of the permits"),
                (#"{"rule":"sold","key":"k","plan":null,"plan":"pro"}"#, 400, "given twice"),
                (#"{"rule":"sold","key":"k","cost":11}"#, 422, "above the 10 tokens"),
            ] {
                let answer: Answer = try await bench.acquire(body)
                #expect(answer.status == status && answer.body.contains(text), "\(answer)")
            }
            #expect(bench.handler.submitted.count == 5)
        }
    }

    @Test func theDebtOfAQuotaLastsUntilItsWindowEnds() async throws {
        try await Bench.run { (bench) async throws in
            let quota = try Quota(tokens: 5, per: .duration(60 * Self.second))
            _ = try await bench.control.apply([Self.rule().with(quotas: [quota])], by: "test")
            for debt in [0, 60_000] {
                let answer: Answer = try await bench.call("POST", "/v1/charge", #"{"rule":"sold","key":"k","cost":5}"#)
                #expect(answer.body.contains(#""debtMs":\#(debt),"#), "\(answer)")
            }
        }
    }

    @Test func aVisitorsPlanNeverCausesAnError() async throws {
        try await run { (bench) async throws in
            for (values, plan): ([String], PlanID) in [
                (["pro"], PlanID(name: "pro")), (["pro, pro", "", "pro"], PlanID(name: "pro")), ([], .none),
                ([""], .none),
                (["gold"], .none), ([String(repeating: "\u{301}", count: 999)], .none),
            ] {
                let answer: Answer = try await bench.call(
                    "GET", "/v1/check/sold", headers: values.map { "X-Plan: " + $0 })
                #expect(answer.status == 200 && bench.handler.submitted.last?.bucket.plan == plan, "\(values)")
            }
            for headers in [["X-Plan: pro", "X-Plan: free"], ["X-Plan: pro,free"]] {
                let answer: Answer = try await bench.call("GET", "/v1/auth-request/sold", headers: headers)
                #expect(answer.status == 403 && answer.headers["retry-after"] == "1")
            }
            #expect(bench.handler.submitted.count == 6)
        }
    }

    // MARK: Answers

    /// 10 a second, 100 a month with an hour to go, and 50 in 15 minutes with a minute to go.
    private func limits(used: (rate: Int64, month: Int64)) -> [LimitStanding] {
        let second: Int64 = Self.second
        var month = LimitStanding(
            kind: .quota, limit: 100, used: used.month, resetAfter: 3_600 * second, window: 2_592_000 * second)
        month.unit = .month
        return [
            LimitStanding(kind: .rate, limit: 10, used: used.rate, resetAfter: used.rate * second / 10, window: second),
            month, LimitStanding(kind: .quota, limit: 50, used: 1, resetAfter: 60 * second, window: 900 * second),
        ]
    }

    /// The lines of the answer. Both ways to answer must agree.
    private func lines(_ decision: Decision, _ account: AccountDetails?) throws -> [String] {
        var decision: Decision = decision
        decision.account = account
        let directory = RuleDirectory(
            rules: [VersionedRule(rule: try Self.rule(), version: 1)], hash: KeyedHash(secret: (1, 2)),
            drift: DriftBound(partsPerBillion: 0))
        let name: [UInt8] = Array("sold".utf8)
        let bucket: RequestedBucket? = directory.bucket(rule: name.span.bytes, key: name.span.bytes)
        let answer = DecisionAnswer(rule: "sold", bucket: try #require(bucket), hasLegacyHeaders: true)
        let text: ByteBuffer = answer.text(decision, form: .init(accept: Problem.contentType, hasBody: true), date: "")
        let lines: [String] = String(buffer: text).split(separator: "\r\n").map(String.init)
        let head = HTTPRequest(
            method: .post, scheme: nil, authority: nil, path: "/", headerFields: [.accept: Problem.contentType])
        let response: Response = answer.response(decision, to: head)
        #expect(lines[0].contains(" \(response.status.code) "))
        #expect(response.headers.allSatisfy { lines.contains("\($0.name): \($0.value)") })
        return lines
    }

    @Test func theFieldsListAllLimits() throws {
        let all: [String] = try lines(
            Decision.admitted(limit: 100, remaining: 2), .init(plan: "free", limits: limits(used: (3, 98))))
        #expect(
            all.contains(#"RateLimit-Policy: "sold";q=10;w=1, "sold/month";q=100;w=2592000, "sold/900s";q=50;w=900"#))
        #expect(
            all.contains(
                #"RateLimit: "sold";r=7;t=1;a=7;w=1, "sold/month";r=2;t=3600;a=2;w=3600, "#
                    + #""sold/900s";r=49;t=60;a=49;w=60"#))
        #expect(all.contains("X-RateLimit-Remaining: 2") && all.last?.hasSuffix(#","plan":"free"}"#) == true)
        let huge = LimitStanding(kind: .quota, limit: 1 << 60, used: 0, resetAfter: 0, window: 1)
        let one: [String] = try lines(Decision.admitted(limit: 1 << 60), .init(limits: [huge]))
        #expect(one.contains(#"RateLimit-Policy: "sold";q=999999999999999;w=1"#))
    }

    @Test func aRefusalNamesItsReason() throws {
        let hour: Int64 = 3_600 * Self.second
        let refusal = Decision.refused(by: .quota, wait: .nanoseconds(hour), limit: 100, resetAfter: hour)
        let spent: [String] = try lines(refusal, .init(limits: limits(used: (0, 100))))
        #expect(
            spent.contains(
                #"RateLimit: "sold";r=10;t=0;a=10;w=0, "sold/month";r=0;t=3600;a=0;w=3600, "#
                    + #""sold/900s";r=49;t=60;a=49;w=60"#))
        #expect(spent.last?.contains(#""violated-policies":["sold/month"]"#) == true)
        #expect(spent.last?.contains("blocked") == false)
        let blocked: [String] = try lines(
            refusal.showing(.refused(by: .block), wait: refusal.wait),
            .init(limits: limits(used: (0, 0)), blockedUntil: 1))
        #expect(
            blocked.contains(
                #"RateLimit: "sold";r=0;t=3600;a=0;w=3600, "sold/month";r=0;t=3600;a=0;w=3600, "#
                    + #""sold/900s";r=0;t=3600;a=0;w=3600"#))
        #expect(
            blocked.contains("Retry-After: 3600")
                && blocked.last?.hasSuffix(#","blocked":true,"refusedBy":"block"}"#) == true)
        let never: [String] = try lines(
            Decision.refused(by: .quota, wait: .forever, limit: 100, remaining: 100),
            .init(plan: "free", limits: limits(used: (0, 0))))
        #expect(never[0].contains("422") && never.last?.contains("the 100 tokens that the plan 'free' gets") == true)
    }

    @Test func noFieldDescribesALimitThatIsNotKnown() throws {
        let free = Decision.admitted(limit: Quota.maximumTokens, remaining: Quota.maximumTokens)
        let unlimited: [String] = try lines(free, .init(plan: "office", limits: []))
        #expect(!unlimited.contains { $0.contains("RateLimit") })
        #expect(unlimited.last?.hasSuffix(#","plan":"office","unlimited":true}"#) == true)
        let isolated: [String] = try lines(Decision.admitted(limit: 10, remaining: 4), nil)
        #expect(isolated.filter { $0.hasPrefix("RateLimit") } == [#"RateLimit: "sold";r=4;t=0;a=4;w=0"#])
    }
}
