import MillraceBasics
import MillraceHolders
import MillraceLimiterCore
import TestSupport
import Testing

@testable import MillraceClient

/// Calls that real nodes decide for a client.
@Suite(.inRealTime, .timeLimit(.minutes(5))) struct PassedCallTests {
    @Test func aReservationOutlivesItsNodeAndEndsBeforeItsClient() async throws {
        let rate = try Limit(tokens: 1, per: 3_600 * second, burst: 100)
        let rules: [Rule] = [
            try rule("llm", quota: 100, rate: rate), try rule("login", quota: 1, blockFor: 600 * second),
        ]
        try await TestCluster.with(rules) { cluster in
            try await withClient(of: cluster) { client in
                try await blocksOnlyTheKeyThatIsOver(client)
                let result = try await client.reserve("llm", key: "k", cost: 80, for: .seconds(600))
                guard case .reserved(let reservation) = result else { throw CancellationError() }
                #expect(reservation.decision.limits?.map(\.used) == [80, 80])
                let node: NodeProcessID = try #require(try await client.driver.withRuntime { $0.currentNode })
                await cluster.stopNode(Int(node.node.rawValue) - 1)
                try reservation.commit(30)
            }
            try await withClient(of: cluster) { client in
                let isBack: Bool = try await eventually {
                    try await client.keyState("llm", key: "k").limits.map(\.used) == [30, 30]
                }
                #expect(isBack)
            }
        }
    }

    private func blocksOnlyTheKeyThatIsOver(_ client: MillraceClient) async throws {
        let permits: [MillraceClient.Permit] = [.init("llm", key: "p"), .init("login", key: "p")]
        #expect(try await client.acquireAll(permits).isAllowed)
        let refusal: MillraceClient.Decision = try await client.acquireAll(permits)
        #expect(refusal.rule == "login" && refusal.isBlocked)
        #expect(try await client.peek("llm", key: "p").limits?.map(\.used) == [1, 1])
    }
}
