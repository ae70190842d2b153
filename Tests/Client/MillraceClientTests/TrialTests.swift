import MillraceLimiterCore
import MillraceServer
import TestSupport
import Testing

@testable import MillraceClient

extension SystemTests {
    /// The numbers may be off by some tokens: allowances can expire before they are used up, and nobody asks again for
    /// a trial if the machine is too slow.
    @Test("What an embedded client decides counts for a rule that is tried")
    func aClientTriesRulesToo() async throws {
        let limit = try Limit(tokens: 1, per: 24 * 3_600 * second, burst: 30)
        let rules = [
            try rule("api", 1, per: 24 * 3_600 * second, burst: 100),
            try Rule(name: "next", limit: limit).trying(beside: "api"),
        ]
        try await TestCluster.with(nodes: 1, rules) { cluster in
            try await withClient(of: cluster) { client in
                for i in 0..<60 {
                    let key = i % 4 == 0 ? "modest" : "greedy"
                    let decision =
                        i % 2 == 0
                        ? try await client.tryAcquire("api", key: key)
                        : try await client.acquire("api", key: key, within: .seconds(1))
                    #expect(decision.isAllowed && !decision.isShadowed)
                }
                var refused = 0
                let isCounted = try await eventually {
                    refused = await cluster.nodes[0].metricsText().split(separator: "\n").filter {
                        $0.hasPrefix("millrace_decisions_total{rule=\"next\",outcome=\"shadowed\"")
                    }.compactMap { $0.split(separator: " ").last.flatMap { Int($0) } }.reduce(0, +)
                    return (12...25).contains(refused)
                }
                #expect(isCounted, "\(refused) requests refused")
                // A peek would miss the tokens that the node and the client hold, so spend what is left.
                var left = ["modest": 0, "greedy": 0]
                for key in ["modest", "greedy"] {
                    for _ in 0..<30 where try await !client.tryAcquire("next", key: key).isShadowed { left[key]! += 1 }
                }
                #expect((10...20).contains(left["modest"]!) && left["greedy"]! <= 5, "\(left) tokens were left")
            }
        }
    }
}
