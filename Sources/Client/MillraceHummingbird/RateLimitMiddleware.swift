public import HTTPTypes
public import Hummingbird
public import MillraceClient

/// A Hummingbird middleware that limits requests by a Millrace rule: per user, per tenant, or per anything else in the
/// request.
///
/// The response to a refused request is 429 with `Retry-After`, the `RateLimit` fields and a problem document. The
/// response to an admitted one has the `RateLimit` fields, too. Requests without a key are not limited.
///
/// ```swift
/// let router = Router()
/// router.group("api")
///     .add(middleware: RateLimitMiddleware(client, rule: "api", key: .header(.init("x-user")!)))
///     .get("quotes") { _, _ in "…" }
/// ```
public struct RateLimitMiddleware<Context: RequestContext>: RouterMiddleware {
    /// How to derive a request's key.
    public struct Key: Sendable {
        let extract: @Sendable (Request, Context) -> String?
        var client: @Sendable (Request, Context) -> String? = { _, _ in nil }
        var plan: @Sendable (Request, Context) -> String? = { _, _ in nil }

        /// Counts by whatever `extract` returns. If it returns nil, the request is not limited. An empty key gets 400.
        public init(_ extract: @escaping @Sendable (Request, Context) -> String?) { self.extract = extract }

        /// Counts by the value of a header field, such as the user's name that a gateway has checked.
        ///
        /// Never count by a value that callers can choose freely.
        public static func header(_ name: HTTPField.Name) -> Key { Key { request, _ in request.headers[name] } }

        /// Uses one bucket for all requests.
        public static func shared(_ key: String) -> Key { Key { _, _ in key } }

        /// Also names the client that asks. The clients of a key share its slots by the rule's `weights`.
        ///
        /// All requests for which `name` returns nil count as one client.
        public func withClient(_ name: @escaping @Sendable (Request, Context) -> String?) -> Key {
            var key = self
            key.client = name
            return key
        }

        /// Also names the plan of each request; nil or an empty name names none.
        ///
        /// Take it from the login, or from a header field that your gateway sets. Never let callers choose it. A plan
        /// that is stored for the key wins.
        public func withPlan(_ name: @escaping @Sendable (Request, Context) -> String?) -> Key {
            var key: Key = self
            key.plan = name
            return key
        }
    }

    /// What happens while the cluster cannot decide.
    public enum WhenUnavailable: Sendable, Hashable {
        /// Answer 503. The limit is kept.
        case refuse
        /// Let the request pass. The service stays available, and the limit may be exceeded.
        case pass
    }

    private let limiter: any RateLimiting
    private let rule: String
    private let key: Key
    private let cost: @Sendable (Request, Context) -> Int
    private let whenUnavailable: WhenUnavailable
    /// Takes a slot for each request; nil if only the rate is limited.
    private var slots: (any SlotTaking)?
    /// How long a request waits for a free slot.
    private var maximumWait = Duration.zero
    /// Which responses stay counted; nil if all do.
    private var counts: (@Sendable (HTTPResponse.Status) -> Bool)?

    /// Limits requests by `key` under `rule`. Each request takes `cost` tokens.
    public init(
        _ limiter: some RateLimiting, rule: String, key: Key,
        cost: @escaping @Sendable (Request, Context) -> Int = { _, _ in 1 },
        whenUnavailable: WhenUnavailable = .refuse
    ) {
        self.limiter = limiter
        self.rule = rule
        self.key = key
        self.cost = cost
        self.whenUnavailable = whenUnavailable
    }

    /// Also limits how many requests are in progress, as the rule's `concurrency` says. A request waits for a free slot
    /// for at most `maximumWait`, and is then refused with 429. A response of unknown length keeps the slot until it is
    /// written.
    public init(
        _ limiter: some RateLimiting & SlotTaking, rule: String, key: Key, waitingForSlot maximumWait: Duration,
        cost: @escaping @Sendable (Request, Context) -> Int = { _, _ in 1 },
        whenUnavailable: WhenUnavailable = .refuse
    ) {
        self.init(limiter, rule: rule, key: key, cost: cost, whenUnavailable: whenUnavailable)
        slots = limiter
        self.maximumWait = maximumWait
    }

    /// Bills a request only if `counts` accepts the status of its response. Others are undone in the background.
    ///
    /// ```swift
    /// router.add(middleware: RateLimitMiddleware(client, rule: "api", key: key).counting { $0.code < 500 })
    /// ```
    ///
    /// An error that a handler throws has its own status, or 500. A request that is cancelled while its handler runs
    /// stays counted, and one that gets no slot does not. Each request has an idempotency key, so it takes a round trip
    /// to the cluster.
    public func counting(if counts: @escaping @Sendable (HTTPResponse.Status) -> Bool) -> RateLimitMiddleware {
        var middleware: RateLimitMiddleware = self
        middleware.counts = counts
        return middleware
    }

    /// Passes the request on if there are enough tokens, and otherwise answers with a problem document (RFC 9457).
    ///
    /// - Throws: `MillraceClientError` for a mistake such as an unknown rule or plan.
    @concurrent
    public func handle(
        _ request: Request, context: Context, next: @concurrent (Request, Context) async throws -> Response
    ) async throws -> Response {
        guard let key = key.extract(request, context) else { return try await next(request, context) }
        guard !key.isEmpty else { throw HTTPError(.badRequest, message: "the key for the limit '\(rule)' is empty") }
        let plan: String? = self.key.plan(request, context).flatMap { $0.isEmpty ? nil : $0 }
        let decision: MillraceClient.Decision = try await acquire(key, plan: plan, cost: cost(request, context))
        switch decision.outcome {
        case .limited: return LimitedResponse.tooManyRequests(decision)
        case .unavailable:
            guard whenUnavailable == .pass else { return LimitedResponse.unavailable(decision.rule) }
            return try await next(request, context)
        case .allowed:
            var isCounted: Bool = false
            defer { if counts != nil, !isCounted { decision.undoInBackground() } }
            var response = try await work(key, for: self.key.client(request, context) ?? "") {
                do {
                    let response: Response = try await next(request, context)
                    isCounted = counts?(response.status) ?? true
                    return response
                } catch {
                    let status: HTTPResponse.Status = (error as? any HTTPResponseError)?.status ?? .internalServerError
                    isCounted = Task.isCancelled || counts?(status) ?? true
                    throw error
                }
            }
            LimitedResponse.addFields(of: decision, to: &response.headers)
            return response
        }
    }

    private func acquire(_ key: String, plan: String?, cost: Int) async throws -> MillraceClient.Decision {
        guard counts != nil else {
            return try await limiter.tryAcquire(rule, key: key, plan: plan, cost: cost, priority: .normal)
        }
        let id = String(UInt128.random(in: 0 ... .max), radix: 32)
        return try await limiter.tryAcquire(
            rule, key: key, plan: plan, cost: cost, priority: .normal, idempotencyKey: id)
    }

    /// Handles the request while holding a slot, if concurrency is limited.
    private func work(_ key: String, for client: String, _ body: () async throws -> Response) async throws -> Response {
        guard let slots else { return try await body() }
        let held: MillraceClient.HeldSlot
        do {
            held = try await slots.takeSlot(rule, key: key, client: client, within: maximumWait)
        } catch let error as MillraceClientError where error.code == .noFreeSlot {
            return LimitedResponse.tooManyInProgress(rule)
        } catch let error as MillraceClientError where error.code == .invalidKey {
            throw HTTPError(.badRequest, message: error.description)
        } catch let error as MillraceClientError where error.code == .notAvailable {
            guard whenUnavailable == .pass else { return LimitedResponse.unavailable(rule) }
            return try await body()
        }
        var isStreamed = false
        defer { if !isStreamed { held.end() } }
        do {
            var response = try await held.watch(body)
            isStreamed = response.body.contentLength == nil
            if isStreamed {
                // If this body is never written, the slot is released with its last reference.
                let stream = response.body
                response.body = ResponseBody { writer in
                    try await held.work { [writer] in try await stream.write(writer) }
                }
            }
            return response
        } catch let error as MillraceClientError where error.code == .slotLost {
            return LimitedResponse.unavailable(rule)
        }
    }
}
