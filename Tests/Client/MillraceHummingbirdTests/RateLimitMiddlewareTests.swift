import HTTPTypes
import Hummingbird
import Logging
import MillraceLimiterCore
import NIOCore
import NIOEmbedded
import Synchronization
import Testing

@testable import MillraceClient
@testable import MillraceHummingbird

/// A limited route with a stand-in for the cluster.
struct RateLimitMiddlewareTests {
    private struct StandIn: RateLimiting, SlotTaking {
        var onEnd: @Sendable () -> Void = {}
        var expectedClient = ""

        func takeSlot(
            _ rule: String, key: String, client: String, within time: Duration
        ) async throws -> MillraceClient.HeldSlot {
            #expect(client == expectedClient)
            if time == .seconds(7) { throw MillraceClientError.tooManySlotRequests }
            if time == .zero { throw MillraceClientError(.noFreeSlot, "all slots are taken") }
            return MillraceClient.HeldSlot(MillraceClient.Slot(number: 0, generation: 1), onEnd: onEnd)
        }

        func tryAcquire(
            _ rule: String, key: String, cost: Int, priority: MillraceClient.Priority
        ) async throws -> MillraceClient.Decision {
            switch key {
            case "rich": .allowed(by: rule, limit: 10, remaining: 10 - cost, resetAfter: .milliseconds(1_500 * cost))
            case "poor": .limited(by: rule, limit: 10, retryAfter: .milliseconds(2_100))
            case "flood": MillraceClient.Decision(rule: rule, core: .unavailable(.overloaded, limit: 10))
            default: throw MillraceClientError(.notConnected, "no node has been reached yet")
            }
        }

        func acquire(
            _ rule: String, key: String, cost: Int, priority: MillraceClient.Priority, within time: Duration
        ) async throws -> MillraceClient.Decision {
            try await tryAcquire(rule, key: time == .seconds(3) && priority == .critical ? "rich" : key, cost: cost)
        }
    }

    /// Has a rate of 10 and a quota of 100 a day. The plan says how it answers.
    private struct Plans: RateLimiting {
        func tryAcquire(
            _ rule: String, key: String, plan: String?, cost: Int, priority: MillraceClient.Priority
        ) async throws -> MillraceClient.Decision {
            func limits(used: Int) -> [MillraceClient.LimitState] {
                [
                    .init(kind: .rate, limit: 10, used: 2, resetAfter: .seconds(4), window: .seconds(20)),
                    .init(kind: .quota, limit: 100, used: used, resetAfter: .seconds(500), window: .seconds(86_400)),
                ]
            }
            let allowed: MillraceClient.Decision = .allowed(by: rule, limit: 10, remaining: 8)
            let limited: MillraceClient.Decision = .limited(by: rule, limit: 100, retryAfter: .seconds(500))
            return switch plan {
            case nil: allowed.with(limits: limits(used: 30))
            case "staff": allowed.with(limits: [], plan: plan)
            case "used-up": limited.with(limits: limits(used: 100), plan: plan)
            default: limited.with(limits: limits(used: 30), plan: plan, isBlocked: true)
            }
        }

        func tryAcquire(
            _ rule: String, key: String, cost: Int, priority: MillraceClient.Priority
        ) async throws -> MillraceClient.Decision { .unavailable(rule, limit: 10) }

        func acquire(
            _ rule: String, key: String, cost: Int, priority: MillraceClient.Priority, within time: Duration
        ) async throws -> MillraceClient.Decision { .unavailable(rule, limit: 10) }
    }

    @Test(
        arguments: [
            ("", #""api";r=8;t=2;a=8;w=2, "api/86400s";r=70;t=500;a=70;w=500"#, nil), ("staff", nil, nil),
            (
                "used-up", #""api";r=8;t=2;a=8;w=2, "api/86400s";r=0;t=500;a=0;w=500"#,
                #"["api/86400s"],"refusedBy":"quota","per":"86400s"}"#
            ),
            (
                "blocked", #""api";r=0;t=500;a=0;w=500, "api/86400s";r=0;t=500;a=0;w=500"#,
                #"["api"],"blocked":true,"refusedBy":"block"}"#
            ),
        ] as [(String, String?, String?)])
    func theFieldsListAllLimitsOfThePlan(plan: String, field: String?, problem: String?) async throws {
        let middleware = RateLimitMiddleware<BasicRequestContext>(
            Plans(), rule: "api", key: .shared("k").withPlan { request, _ in request.headers[.init("x-plan")!] })
        let context = BasicRequestContext(source: .init(channel: EmbeddedChannel(), logger: Logger(label: "test")))
        let head = HTTPRequest(
            method: .get, scheme: "http", authority: "test", path: "/", headerFields: [.init("x-plan")!: plan])
        let request = Request(head: head, body: .init(buffer: ByteBuffer()))
        let answer: Response = try await middleware.handle(request, context: context) { _, _ in Response(status: .ok) }
        #expect(answer.status == (problem == nil ? .ok : .tooManyRequests))
        #expect(answer.headers[.init("RateLimit")!] == field)
        let policy: String? = field == nil ? nil : #""api";q=10;w=20, "api/86400s";q=100;w=86400"#
        #expect(answer.headers[.init("RateLimit-Policy")!] == policy)
        if let problem { #expect(try await text(of: answer).hasSuffix(problem)) }
    }

    /// Four tokens of 100 seconds are missing.
    @Test(arguments: [false, true]) func theFieldTellsWhenTheNextTokenComes(listsLimits: Bool) {
        let second: Int64 = 1_000_000_000
        var core = Decision.admitted(limit: 5, remaining: 1, resetAfter: 400 * second)
        let rate = LimitStanding(kind: .rate, limit: 5, used: 4, resetAfter: 400 * second, window: 500 * second)
        if listsLimits { core.account = AccountDetails(limits: [rate]) }
        var headers = HTTPFields()
        LimitedResponse.addFields(of: MillraceClient.Decision(rule: "api", core: core), to: &headers, status: .ok)
        #expect(headers[.init("RateLimit")!] == #""api";r=1;t=100;a=1;w=100"#)
    }

    @Test func aQuotaWithUnlimitedOverageIsInNoField() {
        var core = Decision.admitted(limit: Quota.maximumTokens)
        var quota = LimitStanding(kind: .quota, limit: 5, used: 9, resetAfter: 400, window: 500)
        quota.overage = Overage(used: 4, allowed: Overage.unlimited)
        core.account = AccountDetails(limits: [quota])
        var headers = HTTPFields()
        LimitedResponse.addFields(of: MillraceClient.Decision(rule: "api", core: core), to: &headers, status: .ok)
        #expect(headers.isEmpty)
    }

    private static let user = HTTPField.Name("x-user")!

    /// The middleware's response, and whether the request reached the route.
    private func get(
        _ user: String, whenUnavailable: RateLimitMiddleware<BasicRequestContext>.WhenUnavailable = .refuse
    ) async throws -> (Response, isThrough: Bool) {
        let middleware = RateLimitMiddleware<BasicRequestContext>(
            StandIn(), rule: "api", key: .header(Self.user), cost: { _, _ in 4 }, whenUnavailable: whenUnavailable)
        var head = HTTPRequest(method: .get, scheme: "http", authority: "test", path: "/quotes")
        head.headerFields[Self.user] = user
        let context = BasicRequestContext(
            source: ApplicationRequestContextSource(channel: EmbeddedChannel(), logger: Logger(label: "test")))
        var isThrough = false
        let response = try await middleware.handle(
            Request(head: head, body: .init(buffer: ByteBuffer())), context: context
        ) { _, _ in
            isThrough = true
            return Response(status: .ok)
        }
        return (response, isThrough)
    }

    private func text(of response: Response) async throws -> String {
        let writer = Collector()
        try await response.body.write(writer)
        return writer.text.withLock { $0 }
    }

    private final class Collector: ResponseBodyWriter, Sendable {
        let text = Mutex("")
        func write(_ buffer: ByteBuffer) async throws { text.withLock { $0 += String(buffer: buffer) } }
        func finish(_ trailingHeaders: HTTPFields?) async throws {}
    }

    @Test func anAdmittedRequestLearnsHowMuchIsLeft() async throws {
        let (answer, isThrough) = try await get("rich")
        #expect(answer.status == .ok && isThrough)
        #expect(answer.headers[.init("RateLimit-Policy")!] == #""api";q=10"#)
        #expect(answer.headers[.init("RateLimit")!] == #""api";r=6;t=2;a=6;w=2"#)
    }

    @Test func aRefusedRequestLearnsWhenToComeBack() async throws {
        let (answer, isThrough) = try await get("poor")
        #expect(answer.status == .tooManyRequests && !isThrough)
        #expect(answer.headers[.retryAfter] == "3")
        #expect(answer.headers[.contentType] == "application/problem+json")
        #expect(
            try await text(of: answer)
                == #"{"type":"https://iana.org/assignments/http-problem-types#quota-exceeded","title":"Too many requests","#
                + #""status":429,"detail":"the limit of 'api' is reached: try again in 3 s","violated-policies":["api"],"#
                + #""refusedBy":"rate"}"#
        )
    }

    @Test func withoutTheClusterItRefusesOrPassesRequests() async throws {
        let (refused, _) = try await get("lost")
        #expect(refused.status == .serviceUnavailable && refused.headers[.retryAfter] == "1")
        #expect(try await get("lost", whenUnavailable: .pass).isThrough)
    }

    @Test func aFloodDoesNotOpenTheLimit() async throws {
        #expect(try await get("flood", whenUnavailable: .pass).0.status == .serviceUnavailable)
    }

    @Test(arguments: [("lost", HTTPResponse.Status.ok), ("rich", .serviceUnavailable)])
    func onlyAnOutageLetsARequestPassWithoutASlot(key: String, expected: HTTPResponse.Status) async throws {
        let middleware = RateLimitMiddleware<BasicRequestContext>(
            StandIn(), rule: "api", key: .shared(key), waitingForSlot: .seconds(7), whenUnavailable: .pass)
        #expect(try await status(through: middleware, middleware) == expected)
    }

    @Test func eachOfTwoMiddlewaresNamesItsRule() async throws {
        let outer = RateLimitMiddleware<BasicRequestContext>(StandIn(), rule: "address", key: .shared("rich"))
        let context = BasicRequestContext(source: .init(channel: EmbeddedChannel(), logger: Logger(label: "test")))
        let head = HTTPRequest(method: .get, scheme: "http", authority: "test", path: "/quotes")
        let answer = try await outer.handle(Request(head: head, body: .init(buffer: ByteBuffer())), context: context) {
            _, _ in try await get("poor").0
        }
        #expect(answer.status == .tooManyRequests)
        #expect(answer.headers[.init("RateLimit")!] == #""api";r=0;t=3;a=0;w=3, "address";r=9;t=2;a=9;w=2"#)
    }

    private func status(
        through outer: RateLimitMiddleware<BasicRequestContext>, _ inner: RateLimitMiddleware<BasicRequestContext>
    ) async throws -> HTTPResponse.Status {
        let context = BasicRequestContext(source: .init(channel: EmbeddedChannel(), logger: Logger(label: "test")))
        let head = HTTPRequest(method: .get, scheme: "http", authority: "test", path: "/quotes")
        return try await outer.handle(Request(head: head, body: .init(buffer: ByteBuffer())), context: context) {
            try await inner.handle($0, context: $1) { _, _ in Response(status: .ok) }
        }.status
    }

    @Test func theWaitAndThePriorityReachTheLimiter() async throws {
        let patient = RateLimitMiddleware<BasicRequestContext>(StandIn(), rule: "api", key: .shared("poor"))
            .waiting(upTo: .seconds(3)).withPriority(.critical)
        #expect(try await status(through: patient, patient) == .ok)
    }

    @Test func aMiddlewareThatIsMountedTwiceTakesOneSlot() async throws {
        let story = Collector()
        let middleware = RateLimitMiddleware<BasicRequestContext>(
            StandIn(onEnd: { story.text.withLock { $0 += "ended" } }), rule: "api", key: .shared("rich"),
            waitingForSlot: .seconds(1))
        #expect(try await status(through: middleware, middleware) == .ok)
        #expect(story.text.withLock { $0 } == "ended")
    }

    @Test func aRequestWaitsForASlot() async throws {
        for (maximumWait, status) in [(Duration.seconds(1), HTTPResponse.Status.ok), (.zero, .tooManyRequests)] {
            let middleware = RateLimitMiddleware<BasicRequestContext>(
                StandIn(expectedClient: "/quotes"), rule: "api",
                key: .shared("rich").withClient { request, _ in request.head.path }, waitingForSlot: maximumWait)
            let context = BasicRequestContext(
                source: ApplicationRequestContextSource(channel: EmbeddedChannel(), logger: Logger(label: "test")))
            let head = HTTPRequest(method: .get, scheme: "http", authority: "test", path: "/quotes")
            let response = try await middleware.handle(
                Request(head: head, body: .init(buffer: ByteBuffer())), context: context
            ) { _, _ in Response(status: .ok) }
            #expect(response.status == status)
        }
    }

    @Test(arguments: [true, false]) func aStreamedResponseKeepsItsSlot(isWritten: Bool) async throws {
        let story = Collector()
        let middleware = RateLimitMiddleware<BasicRequestContext>(
            StandIn(onEnd: { story.text.withLock { $0 += "ended" } }), rule: "api", key: .shared("rich"),
            waitingForSlot: .seconds(1))
        let context = BasicRequestContext(
            source: ApplicationRequestContextSource(channel: EmbeddedChannel(), logger: Logger(label: "test")))
        let head = HTTPRequest(method: .get, scheme: "http", authority: "test", path: "/quotes")
        let body = ResponseBody { writer in try await writer.write(ByteBuffer(string: "written, ")) }
        do {
            let response = try await middleware.handle(
                Request(head: head, body: .init(buffer: ByteBuffer())), context: context
            ) { _, _ in Response(status: .ok, body: body) }
            if isWritten { try await response.body.write(story) }
        }
        #expect(story.text.withLock { $0 } == (isWritten ? "written, ended" : "ended"))
    }
}
