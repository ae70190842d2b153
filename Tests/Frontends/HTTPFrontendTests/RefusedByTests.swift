import FrontendTestSupport
import MillraceLimiterCore
import TestSupport
import Testing

@testable import MillraceHTTPFrontend

/// A refusal names its limit, on the event loop and through Hummingbird.
@Suite(.inRealTime) struct RefusedByTests {
    private static let hour: Int64 = 3_600_000_000_000

    /// Returns the end of the answer to each call, from `refusedBy` on. The rule has a rate of one token an hour.
    private func refusals(
        burst: Int64, quotas: [Quota], overage: Int64? = nil, blockFor: Int64? = nil,
        calls: [(path: String, cost: Int)], hasQuickPath: Bool
    ) async throws -> [String] {
        let rule: Rule = try Rule(name: "sold", limit: Limit(tokens: 1, per: Self.hour, burst: burst))
            .with(quotas: quotas, overage: overage, blockFor: blockFor)
        return try await Bench.run(hasQuickPath: hasQuickPath) { (bench) async throws -> [String] in
            _ = try await bench.control.apply([rule], by: "test")
            var ends: [String] = []
            for (path, cost) in calls {
                let answer = try await bench.call("POST", "/v1/" + path, #"{"rule":"sold","key":"k","cost":\#(cost)}"#)
                ends.append(String(answer.body.firstMatch(of: #/"refusedBy":(.*)\}/#)?.1 ?? "\(answer.status)"))
            }
            return ends
        }
    }

    /// The second refusal comes from the node's memory.
    private static let calls: [(path: String, cost: Int)] = [
        ("acquire", 5), ("acquire", 1), ("acquire", 1), ("reserve", 1), ("acquire", 0),
    ]

    @Test(
        arguments: [
            (5, 9, 9, #""rate""#), (9, 5, 9, #""quota","per":"15m""#), (9, 9, 5, #""quota","per":"2h""#),
            // The figures of the three limits are the same here.
            (5, 5, 5, #""quota","per":"2h""#),
        ] as [(Int64, Int64, Int64, String)], [true, false])
    func aQuotaComesBeforeTheRate(limits: (Int64, Int64, Int64, String), hasQuickPath: Bool) async throws {
        let (burst, short, long, named) = limits
        let quotas: [Quota] = [
            try Quota(tokens: long, per: .duration(2 * Self.hour)),
            try Quota(tokens: short, per: .duration(Self.hour / 4)),
        ]
        let ends: [String] = try await refusals(
            burst: burst, quotas: quotas, calls: Self.calls, hasQuickPath: hasQuickPath)
        #expect(ends == ["200", named, named, named, "200"])
    }

    @Test(arguments: [true, false]) func aBlockComesBeforeAllButDoesNotRefuseACharge(hasQuickPath: Bool) async throws {
        let ends: [String] = try await refusals(
            burst: 5, quotas: [Quota(tokens: 5, per: .calendar(.year))], blockFor: Self.hour,
            calls: Self.calls + [("charge", 4), ("charge", 4)], hasQuickPath: hasQuickPath)
        #expect(ends == ["200", #""block""#, #""block""#, #""block""#, "200", "200", "200"])
    }

    @Test(arguments: [true, false]) func aLackOfOverageIsNamed(hasQuickPath: Bool) async throws {
        let ends: [String] = try await refusals(
            burst: 9, quotas: [Quota(tokens: 3, per: .calendar(.year))], overage: 2, calls: Self.calls,
            hasQuickPath: hasQuickPath)
        let capped: String = #""quota","per":"year","capped":true"#
        #expect(ends == ["200", capped, capped, capped, "200"])
    }

    @Test func aShadowRuleRefusesNobody() async throws {
        try await Bench.run { (bench) async throws in
            _ = try await bench.acquire(#"{"rule":"shadow","key":"k","cost":4}"#)
            #expect(try await bench.acquire(#"{"rule":"shadow","key":"k"}"#).body.hasSuffix(#""shadow":true}"#))
        }
    }
}
