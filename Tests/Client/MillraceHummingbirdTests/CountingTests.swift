import HTTPTypes
import Hummingbird
import Logging
import MillraceClient
import MillraceHummingbird
import NIOCore
import NIOEmbedded
import Synchronization
import Testing

/// The middleware bills by the response's status.
struct CountingTests {
    /// Keeps the calls with an id that are not undone. It never has a free slot.
    private final class Bill: RateLimiting, SlotTaking {
        let ids = Mutex<Set<String>>([])

        func tryAcquire(
            _ rule: String, key: String, plan: String?, cost: Int, priority: MillraceClient.Priority,
            idempotencyKey: String
        ) async throws -> MillraceClient.Decision {
            ids.withLock { _ = $0.insert(idempotencyKey) }
            return .allowed(by: rule, limit: 9, remaining: 1).with(undo: {
                self.ids.withLock { $0.remove(idempotencyKey) == nil ? .unknown : .undone }
            })
        }

        func tryAcquire(_ rule: String, key: String, cost: Int, priority: MillraceClient.Priority) async throws
            -> MillraceClient.Decision
        { .unavailable(rule, limit: 9) }

        func acquire(_ rule: String, key: String, cost: Int, priority: MillraceClient.Priority, within time: Duration)
            async throws -> MillraceClient.Decision
        { .unavailable(rule, limit: 9) }

        func takeSlot(_ rule: String, key: String, client: String, within time: Duration) async throws
            -> MillraceClient.HeldSlot
        {
            throw MillraceClientError(.noFreeSlot, "all slots are taken")
        }
    }

    /// How many of two requests are billed.
    private func billed(needsSlot: Bool = false, _ handler: @escaping @Sendable () throws -> Response) async -> Int {
        let bill = Bill()
        let plain: RateLimitMiddleware<BasicRequestContext> =
            needsSlot
            ? RateLimitMiddleware(bill, rule: "api", key: .shared("k"), waitingForSlot: .zero)
            : RateLimitMiddleware(bill, rule: "api", key: .shared("k"))
        for _ in 0..<2 {
            _ = await Task {
                let context = BasicRequestContext(
                    source: .init(channel: EmbeddedChannel(), logger: Logger(label: "test")))
                let head = HTTPRequest(method: .get, scheme: "http", authority: "test", path: "/")
                _ = try await plain.counting { $0.code < 500 }
                    .handle(Request(head: head, body: .init(buffer: ByteBuffer())), context: context) { _, _ in
                        try handler()
                    }
            }.result
        }
        return bill.ids.withLock { $0.count }
    }

    private struct Gone: HTTPResponseError {
        let status: HTTPResponse.Status

        func response(from request: Request, context: some RequestContext) -> Response { Response(status: status) }
    }

    @Test(arguments: [(404, 2), (502, 0)]) func anErrorsOwnStatusDecides(code: Int, count: Int) async {
        #expect(await billed { throw HTTPError(.init(code: code)) } == count)
        #expect(await billed { throw Gone(status: .init(code: code)) } == count)
    }

    @Test func anErrorOfTheApplicationsOwnTypeGetsTheFields() async throws {
        let router = Router()
        router.add(middleware: RateLimitMiddleware(Bill(), rule: "api", key: .shared("k")).counting { _ in true })
        router.get { _, context -> String in throw Gone(status: context.rateLimit?.remaining == 1 ? .gone : .conflict) }
        let context = BasicRequestContext(source: .init(channel: EmbeddedChannel(), logger: Logger(label: "test")))
        let head = HTTPRequest(method: .get, scheme: "http", authority: "test", path: "/")
        let response: Response = try await router.buildResponder()
            .respond(to: Request(head: head, body: .init(buffer: ByteBuffer())), context: context)
        #expect(response.status == .gone && response.headers[.init("RateLimit-Policy")!] == #""api";q=9"#)
    }

    @Test func aRequestWithoutASlotIsNotBilled() async {
        #expect(await billed(needsSlot: true) { Response(status: .ok) } == 0)
    }
}
