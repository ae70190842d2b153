import MillraceServer
import Testing

@testable import MillraceClient

extension SystemTests {
    @Test("A node counts each request of a client once, whatever it costs and whoever decides it")
    func clientsDecideInPlace() async throws {
        let rules = [try rule("api", 10_000, burst: 10_000), try rule("scarce", 7, per: 3_600 * second, burst: 7)]
        try await TestCluster.with(nodes: 1, rules) { cluster in
            try await withClient(of: cluster) { client in
                func sum(_ series: String) async -> Int {
                    let lines = await cluster.nodes[0].metricsText().split(separator: "\n")
                    let values = lines.filter { $0.hasPrefix(series) }.compactMap { $0.split(separator: " ").last }
                    return values.reduce(0) { $0 + (Int($1) ?? 0) }
                }
                var rounds = 0
                let hasSpent = try await eventually {
                    rounds += 1
                    for i in 0..<20 { _ = try await client.tryAcquire(i < 5 ? "scarce" : "api", key: "k", cost: 7) }
                    return await sum(#"millrace_client_tokens_total{rule="api"}"#) > 0
                }
                #expect(hasSpent)
                let expected = [15 * rounds, 5 * rounds - 1]
                var counted: [Int] = []
                _ = try await eventually {
                    counted = [
                        await sum(#"millrace_decisions_total{rule="api""#),
                        await sum(#"millrace_decisions_total{rule="scarce",outcome="limited""#),
                    ]
                    return counted == expected
                }
                #expect(counted == expected)
                #expect(await sum(#"millrace_decisions_total{rule="scarce",outcome="limited",by="node"}"#) > 0)
                #expect(await sum("millrace_miss_duration_seconds_count") >= 2)
            }
        }
    }
}
