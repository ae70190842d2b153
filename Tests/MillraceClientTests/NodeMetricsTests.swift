import MillraceServer
import Testing

@testable import MillraceClient

extension MillraceClientTests {
    @Test("A node counts what its clients decide by themselves as decided in place")
    func clientsDecideInPlace() async throws {
        let rules = [try rule("api", 1_000, burst: 1_000), try rule("scarce", 1, per: 3_600 * second, burst: 1)]
        let series = [
            #"millrace_client_tokens_total{rule="api"}"#,
            #"millrace_decisions_total{rule="scarce",outcome="limited",by="node"}"#,
        ]
        try await TestCluster.with(nodes: 1, rules) { cluster in
            try await withClient(of: cluster) { client in
                let isCounted = try await eventually {
                    for i in 0..<20 { _ = try await client.tryAcquire(i == 0 ? "scarce" : "api", key: "k") }
                    let lines = await cluster.nodes[0].metricsText().split(separator: "\n")
                    return series.allSatisfy { name in lines.contains { $0.hasPrefix(name) && !$0.hasSuffix(" 0") } }
                }
                #expect(isCounted)
            }
        }
    }
}
