import MillraceLimiterCore
import MillraceServer
import TestSupport
import Testing

@testable import MillraceClient

/// Calls under a meter, with default settings.
@Suite(.inRealTime, .timeLimit(.minutes(5))) struct MeterTests {
    private func ids(in cluster: TestCluster) async -> Substring? {
        await cluster.nodes[0].metricsText().split(separator: "\n").first {
            $0.hasPrefix("millrace_idempotency_keys ")
        }?
        .split(separator: " ").last
    }

    @Test func aDroppedDecisionReleasesItsIDAndAKeptOneCanBeUndone() async throws {
        try await TestCluster.with(nodes: 1, [rule("api", quota: 1_000)]) { cluster in
            try await withClient(of: cluster) { client in
                let kept = try await client.tryAcquire("api", key: "k", cost: 100)
                for _ in 0..<100 {
                    #expect(try await client.tryAcquire("api", key: "k").isAllowed)
                    #expect(try client.tryAcquireNow("api", key: "k") == nil)
                }
                _ = try await client.acquireAll([.init("api", key: "k"), .init("api", key: "team")])
                _ = try await client.charge("api", key: "k", cost: 2)
                #expect(try await eventually { await ids(in: cluster) == "1" })
                #expect(try await kept.undo() == .undone)
                #expect(try await client.keyState("api", key: "k").limits.last?.used == 103)
            }
        }
    }

    @Test func aRuleThatLendsIsDecidedInTheProcess() async throws {
        try await TestCluster.with(nodes: 1, [rule("api", quota: 1_000_000).lending()]) { cluster in
            try await withClient(of: cluster) { client in
                let isLent = try await eventually {
                    for _ in 0..<20 { _ = try await client.tryAcquire("api", key: "k") }
                    return try client.tryAcquireNow("api", key: "k")?.isAllowed == true
                }
                #expect(isLent)
                #expect(await ids(in: cluster) == "0")
            }
        }
    }
}
