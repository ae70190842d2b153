import InMemoryTracing
import MillraceLimiterCore
import MillraceServer
import Testing
import Tracing

@testable import MillraceClient

extension SystemTests {
    @Test("A new key of a limit that has no room is limited, with a reason of its own")
    func noRoom() async throws {
        let rules = [try rule("flood", 1, per: 86_400 * second, burst: 1), try rule("api", 5, burst: 5)]
        try await TestCluster.with(nodes: 1, rules, options: { $0.keyMemory = 2 << 20 }) { cluster in
            try await withClient(of: cluster) { client in
                var refused: String?
                for batch in 0..<100 where refused == nil {
                    refused = try await firstRefused(of: (0..<200).map { "\(batch)-\($0)" }, by: client)
                }
                let key = try #require(refused)
                let tracer = InMemoryTracer()
                let decision = try await withTracer(tracer) { try await client.tryAcquire("flood", key: key) }
                #expect(decision.outcome == .limited && decision.hasNoRoom && decision.retryAfter == .seconds(10))
                #expect(decision.description.contains("no room"))
                let span = try #require(tracer.finishedSpans.last)
                #expect(span.attributes.get("millrace.no_room") == SpanAttribute.bool(true) && span.status == nil)

                let used = try await client.tryAcquire("flood", key: "0-0")
                #expect(used.outcome == .limited && !used.hasNoRoom)
                #expect(try await client.tryAcquire("api", key: key).isAllowed)
            }
        }
    }

    private func firstRefused(of keys: [String], by client: MillraceClient) async throws -> String? {
        try await withThrowingTaskGroup(of: String?.self) { group in
            for key in keys {
                group.addTask { try await client.tryAcquire("flood", key: key).outcome == .limited ? key : nil }
            }
            return try await group.reduce(nil) { $0 ?? $1 }
        }
    }
}
