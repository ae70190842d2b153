import InMemoryTracing
import MillraceLimiterCore
import Testing
import Tracing

@testable import MillraceClient

extension SystemTests {
    @Test("Each question to the cluster has a span below the caller's, without the key")
    func questionsHaveSpans() async throws {
        let tracer = InMemoryTracer()
        try await TestCluster.with(nodes: 1, [try rule("api", 1, per: 3_600 * second, burst: 3)]) { cluster in
            try await withClient(of: cluster) { client in
                try await withTracer(tracer) {
                    try await withSpan("caller") { _ in
                        _ = try await client.tryAcquire("api", key: "secret-1", cost: 3)
                        _ = try await client.acquire("api", key: "secret-1", within: .seconds(1))
                        _ = try await client.peek("api", key: "secret-2")
                        _ = try await client.charge("api", key: "secret-3", cost: 1)
                        _ = try await client.acquireAll([.init("api", key: "secret-4")])
                        _ = try? await client.takeSlot("api", key: "secret-5")
                    }
                }
            }
        }
        let caller = try #require(tracer.finishedSpans.last)
        let spans = tracer.finishedSpans.dropLast()
        let names = ["acquire", "acquire", "peek", "charge", "acquire", "slot"]
        #expect(spans.map(\.operationName) == names.map { "millrace." + $0 })
        for (span, outcome) in zip(spans, ["allowed", "limited", "allowed", "allowed", "allowed", "limited"]) {
            #expect(span.attributes.get("millrace.outcome") == SpanAttribute.string(outcome))
            #expect(span.attributes.get("millrace.rule") == SpanAttribute.string("api"))
            #expect(span.parentSpanID == caller.spanID && span.status == nil)
            #expect(!"\(span.attributes)".contains("secret"))
        }
        #expect(spans.first?.attributes.get("millrace.cost") == SpanAttribute.int64(3))
        #expect(tracer.activeSpans.isEmpty)
    }

    @Test("A decision from an allowance has no span")
    func allowancesHaveNoSpans() async throws {
        let client = try MillraceClient(.init(nodes: .list(["127.0.0.1:1"])), logger: quiet)
        let rules = [VersionedRule(rule: try rule("api", 1_000, burst: 1_000), version: 1)]
        client.preload(RuleDirectory(rules: rules, hash: KeyedHash(secret: (1, 2)), drift: .standard))
        try #require(client.preload("api", key: "k"))
        let tracer = InMemoryTracer()
        let decision = try await withTracer(tracer) { try await client.tryAcquire("api", key: "k") }
        #expect(decision.isAllowed && tracer.finishedSpans.isEmpty && tracer.activeSpans.isEmpty)
    }

    @Test("A span without an answer ends as an error")
    func unansweredSpansAreErrors() async {
        let tracer = InMemoryTracer()
        await withTracer(tracer) {
            ClientSpan(slotOf: "api").end(MillraceLimiterCore.Decision.unavailable(.timeout, limit: 1))
            _ = try? await ClientSpan(slotOf: "api").endingIfThrown { () throws -> Int in throw CancellationError() }
        }
        #expect(tracer.finishedSpans.map(\.status?.code) == [.error, .error])
        #expect(tracer.finishedSpans.map(\.errors.count) == [0, 1])
    }
}
