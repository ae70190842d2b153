import Foundation
import HTTPTypes
import Hummingbird
import Logging
import MillraceClient
import MillraceHummingbird
import NIOCore
import NIOEmbedded
import Synchronization
import Testing

/// The cases that the middlewares for Python and JavaScript pass too, behind Hummingbird's router.
struct SharedCaseTests {
    private struct Caller: RemoteAddressRequestContext {
        var coreContext: CoreRequestContextStorage
        var remoteAddress: SocketAddress?
        var visit: SharedCase.Visit?

        init(source: ApplicationRequestContextSource) { coreContext = .init(source: source) }
    }

    private final class Record: ResponseBodyWriter, Sendable {
        let served = Mutex(0)
        let text = Mutex("")
        func write(_ buffer: ByteBuffer) async throws { text.withLock { $0 += String(buffer: buffer) } }
        func finish(_ trailingHeaders: HTTPFields?) async throws {}
    }

    private struct Failure: Error {}

    private static let keyField = HTTPField.Name("X-Api-Key")!

    /// A case that does not start has no spelling in Swift: the middleware needs a key, and `.address` needs `proxies`.
    @Test(arguments: SharedCase.table.cases.filter { $0.startError == nil })
    func theCaseHolds(_ shared: SharedCase) async throws {
        let (ledger, record) = (Ledger(isAway: shared.isClusterAway == true), Record())
        let router = Router(context: Caller.self)
        for limiter in shared.limiters {
            let middleware = try Self.middleware(limiter, ledger)
            for _ in 0..<(shared.mounts ?? 1) { router.add(middleware: middleware) }
        }
        for method in [HTTPRequest.Method.get, .options] {
            router.on("/", method: method) { _, context in
                record.served.withLock { $0 += 1 }
                return try Self.response(to: context.visit!)
            }
        }
        let responder = router.buildResponder()
        for visit in try #require(shared.requests) {
            for _ in 0..<(visit.times ?? 1) { try await Self.check(visit, at: responder) }
        }
        #expect(record.served.withLock { $0 } == shared.served)
        #expect(ledger.bill == shared.billed)
        #expect(ledger.labels.withLock { $0 } == (shared.labels ?? [:]).mapValues(SharedCase.expanded))
    }

    private static func middleware(_ limiter: SharedCase.Limiter, _ ledger: Ledger) throws
        -> RateLimitMiddleware<Caller>
    {
        typealias Middleware = RateLimitMiddleware<Caller>
        let outage: Middleware.WhenUnavailable = limiter.failOpen == true ? .pass : .refuse
        var middleware: Middleware
        if let permits = limiter.permits {
            middleware = Middleware(ledger, proxies: limiter.proxies, whenUnavailable: outage) { request, _ in
                permits.map { .init($0.rule, key: request.headers[keyField] ?? "", cost: $0.cost) }
            }
        } else {
            let header: Middleware.Key = .header(keyField)
            let key: Middleware.Key =
                limiter.hasKey == true
                ? limiter.proxies.map(header.orAddress) ?? header : .address(proxies: limiter.proxies!)
            middleware = Middleware(
                ledger, rule: try #require(limiter.rule), key: key, cost: { _, _ in limiter.cost ?? 1 },
                whenUnavailable: outage)
        }
        if let name = limiter.countIf {
            middleware = middleware.counting { name == "only401" ? $0.code == 401 : $0.code < 500 }
        }
        return middleware.exempting { request, _ in request.headers[keyField] == "staff" }
            .labelling { _, _ in (limiter.labels ?? [:]).mapValues { $0.map(SharedCase.expanded) } }
    }

    private static func response(to visit: SharedCase.Visit) throws -> Response {
        switch visit.handler {
        case nil: return Response(status: .init(code: visit.answers ?? 200))
        case "throws": throw Failure()
        case "throws404": throw HTTPError(.notFound)
        case "outlastsTimeout":
            withUnsafeCurrentTask { $0?.cancel() }
            throw CancellationError()
        default:
            let body = ResponseBody { writer in
                if visit.handler != "failsBeforeFirstChunk" { try await writer.write(ByteBuffer(string: "chunk")) }
                if visit.handler != "streams" { throw Failure() }
            }
            return Response(status: .ok, body: body)
        }
    }

    private static func send(_ visit: SharedCase.Visit, to responder: RouterResponder<Caller>) async throws -> Response
    {
        var context = Caller(source: .init(channel: EmbeddedChannel(), logger: Logger(label: "test")))
        context.logger.logLevel = .critical
        context.visit = visit
        context.remoteAddress =
            visit.from == "unix"
            ? try SocketAddress(unixDomainSocketPath: "socket")
            : try SocketAddress(ipAddress: visit.from ?? "127.0.0.2", port: 50_000)
        var head = HTTPRequest(method: .init(visit.method ?? "GET")!, scheme: "http", authority: "test", path: "/")
        for (name, value) in visit.headers ?? [:] { head.headerFields[.init(name)!] = SharedCase.expanded(value) }
        return try await responder.respond(to: Request(head: head, body: .init(buffer: ByteBuffer())), context: context)
    }

    private static func check(_ visit: SharedCase.Visit, at responder: RouterResponder<Caller>) async throws {
        let response: Response
        do {
            response = try await Task { try await send(visit, to: responder) }.value
        } catch {
            #expect(visit.status == (error is CancellationError ? 504 : 500), "\(error)")
            #expect(visit.error.map("\(error)".contains) ?? !(error is MillraceClientError), "\(error)")
            return
        }
        let body = Record()
        try? await response.body.write(body)
        #expect(visit.error == nil && response.status.code == visit.status ?? 200)
        for (name, value) in visit.fields ?? [:] { #expect(response.headers[.init(name)!] == value) }
        if let isThere = visit.retryAfter { #expect(response.headers.contains(.retryAfter) == isThere) }
        if let policies = visit.policies {
            let items: String = response.headers[.init("RateLimit")!] ?? ""
            #expect(items.matches(of: /"(\w+)"/).map { String($0.1) }.sorted() == policies)
        }
        if let expected = visit.problem {
            let found = try JSONDecoder().decode(SharedCase.Problem.self, from: Data(body.text.withLock { $0 }.utf8))
            #expect(found.refusedBy == expected.refusedBy ?? found.refusedBy)
            #expect(found.policies == expected.policies ?? found.policies)
        }
    }
}
