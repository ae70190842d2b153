import MillraceLimiterCore
import Testing

@testable import MillraceClient

extension SystemTests {
    @Test func aRuleOfTheOwnersTakesOnlyCallsThatLeaveItThere() async throws {
        let kept: Rule = try rule("kept", 5, per: 3_600 * second, burst: 5)
            .with(plans: [Plan(name: "staff", isUnlimited: true)]).counted(by: .owners)
        try await TestCluster.with(nodes: 1, [kept]) { cluster in
            try await withClient(of: cluster) { client in
                let codes: [MillraceClientError.Code?] = [
                    await code { _ = try await client.tryAcquire("kept", key: "k", idempotencyKey: "a") },
                    await code { _ = try await client.charge("kept", key: "k", cost: 1, idempotencyKey: "a") },
                    await code { _ = try await client.reserve("kept", key: "k", cost: 1, for: .seconds(9)) },
                    await code { _ = try await client.acquireAll([.init("kept", key: "k"), .init("kept", key: "l")]) },
                ]
                #expect(codes.allSatisfy { $0 == .countedByOwners }, "\(codes)")
                _ = try await client.charge("kept", key: "k", cost: 2)
                #expect(try await client.peek("kept", key: "k").remaining == 3)
                try await client.reset("kept", key: "k", idempotencyKey: "r")
                #expect(try await client.peek("kept", key: "k").remaining == 5)
            }
        }
    }

    @Test func aMovedRuleAnswersAsBeforeAndIsLent() async throws {
        let rules: [Rule] = [
            try rule("slow", 2, per: 3_600 * second, burst: 2), try rule("fast", 100_000, burst: 100_000),
        ]
        try await TestCluster.with(nodes: 1, rules) { cluster in
            try await withClient(of: cluster) { client in
                #expect(try await client.tryAcquire("slow", key: "k").isAllowed)
                let decisions: [MillraceClient.Decision] = [
                    try await client.acquireAll([.init("slow", key: "k"), .init("fast", key: "k")]),
                    try await client.tryAcquire("slow", key: "k"), try await client.peek("slow", key: "k"),
                ]
                #expect(decisions.map(\.isAllowed) == [true, false, true])
                #expect(decisions.allSatisfy { $0.limit == 2 && $0.remaining == 0 && $0.limits == nil })
                var local: MillraceClient.Decision?
                let isLent: Bool = try await eventually {
                    _ = try await admissions { try await client.tryAcquire("fast", key: "k").isAllowed }
                    local = try client.tryAcquireNow("fast", key: "k")
                    return local?.isAllowed == true
                }
                #expect(isLent && local?.limit == 100_000 && local?.limits == nil)
            }
        }
    }
}
