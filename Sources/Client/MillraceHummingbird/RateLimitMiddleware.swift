public import HTTPTypes
public import Hummingbird
import Logging
public import MillraceClient
import Synchronization

/// A Hummingbird middleware that limits requests by a Millrace rule: per user, per tenant, or per anything else in the
/// request.
///
/// The response to a refused request is 429 with `Retry-After`, the `RateLimit` fields and a problem document. The
/// response to an admitted one has the `RateLimit` fields, too. A request without a key counts by its address: see
/// ``Key/orAddress(proxies:)``.
///
/// ```swift
/// let router = Router()
/// router.group("api")
///     .add(middleware: RateLimitMiddleware(client, rule: "api", key: .address(proxies: 1)))
///     .get("quotes") { _, _ in "…" }
/// ```
public struct RateLimitMiddleware<Context: RequestContext>: RouterMiddleware {
    /// What happens while the cluster cannot decide.
    public enum WhenUnavailable: Sendable, Hashable {
        /// Answer 503. The limit is kept.
        case refuse
        /// Let the request pass, unless the cause is a flood. The service stays available, and the limit may be
        /// exceeded.
        case pass
    }

    private enum Verdict {
        case admitted(Admission)
        /// An outer middleware has taken all its permits.
        case passesUncounted
        /// The cluster cannot decide, so it would hand out no slot either.
        case passesInOutage
        case rejected(Response)
    }

    private let permits: @Sendable (Request, Context) async throws -> [MillraceClient.Permit]
    private let take: @Sendable (PermitCall) async throws -> MillraceClient.Decision
    private let whenUnavailable: WhenUnavailable
    /// Nil if only tokens are limited.
    private var slots: SlotLimit?
    private var slotClient: @Sendable (Request, Context) -> String? = { _, _ in nil }
    private var isExempt: @Sendable (Request, Context) -> Bool = { _, _ in false }
    private var labels: @Sendable (Request, Context) -> [String: String?] = { _, _ in [:] }
    private var priority: MillraceClient.Priority = .normal
    /// How long a request waits for its turn; nil if the rule decides that.
    private var maximumWait: Duration?
    /// Which responses stay counted; nil if all do.
    private var counts: (@Sendable (HTTPResponse.Status) -> Bool)?

    /// Limits requests by `key` under `rule`. Each request takes `cost` tokens.
    public init(
        _ limiter: some RateLimiting, rule: String, key: Key,
        cost: @escaping @Sendable (Request, Context) -> Int = { _, _ in 1 },
        whenUnavailable: WhenUnavailable = .refuse
    ) {
        permits = { request, context in
            let (text, plan): (String, String?) = (
                try key.text(for: request, context: context), key.plan(request, context)
            )
            return [.init(rule, key: text, plan: plan == "" ? nil : plan, cost: cost(request, context))]
        }
        if let limiter = limiter as? any PermitTaking {
            take = { try await limiter.take($0) }
        } else {
            take = { try await limiter.take($0.permits[0], of: $0) }
        }
        self.whenUnavailable = whenUnavailable
        Admission.middlewareCount.add(1, ordering: .relaxed)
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
        slots = SlotLimit(slots: limiter, maximumWait: maximumWait, failsOpen: whenUnavailable == .pass)
        slotClient = key.client
    }

    /// Takes up to 16 permits for each request, all or none.
    ///
    /// A permit with an empty key counts by the visitor's address. `proxies` is that of ``Key/orAddress(proxies:)``.
    public init(
        _ limiter: some PermitTaking, proxies: Int? = nil, whenUnavailable: WhenUnavailable = .refuse,
        permits: @escaping @Sendable (Request, Context) async throws -> [MillraceClient.Permit]
    ) {
        self.permits = { request, context in
            let found: [MillraceClient.Permit] = try await permits(request, context)
            guard !found.isEmpty else {
                throw MillraceClientError(.tooManyPermits, "a request needs at least one permit: see exempting(if:)")
            }
            return try found.map { permit in
                let key: String = try Visitors(proxies: proxies).key(for: permit.key, of: request, context: context)
                return .init(permit.rule, key: key, plan: permit.plan == "" ? nil : permit.plan, cost: permit.cost)
            }
        }
        take = { try await limiter.take($0) }
        self.whenUnavailable = whenUnavailable
        Admission.middlewareCount.add(1, ordering: .relaxed)
    }

    /// Lets the requests for which `isExempt` is true pass without a limit.
    public func exempting(if isExempt: @escaping @Sendable (Request, Context) -> Bool) -> RateLimitMiddleware {
        with { $0.isExempt = isExempt }
    }

    /// Bills a request only if `counts` accepts the status of its response. Others are undone in the background.
    ///
    /// ```swift
    /// router.add(middleware: RateLimitMiddleware(client, rule: "api", key: key).counting { $0.code < 500 })
    /// ```
    ///
    /// An error that a handler throws has its own status, or 500. So has a stream that fails before its first chunk. A
    /// request that is cancelled, as by a timeout, has 504. One that a later middleware refuses, or that gets no slot,
    /// is never billed. Each request has an idempotency key, so it takes a round trip to the cluster.
    public func counting(if counts: @escaping @Sendable (HTTPResponse.Status) -> Bool) -> RateLimitMiddleware {
        with { $0.counts = counts }
    }

    /// Gives each call labels for the journal. Values that are nil are omitted, and the longest ones are cut to fit.
    public func labelling(with labels: @escaping @Sendable (Request, Context) -> [String: String?])
        -> RateLimitMiddleware
    {
        with { $0.labels = labels }
    }

    /// Lets a request that is over its rate wait for its turn. A request with several permits never waits.
    public func waiting(upTo time: Duration) -> RateLimitMiddleware { with { $0.maximumWait = time } }

    /// Gives the requests a priority, for a rule with `reserveForCritical`.
    public func withPriority(_ priority: MillraceClient.Priority) -> RateLimitMiddleware {
        with { $0.priority = priority }
    }

    /// Passes the request on if there are enough tokens, and otherwise answers with a problem document (RFC 9457).
    ///
    /// - Throws: `MillraceClientError` for a mistake such as an unknown rule or a missing address. It is logged, too.
    @concurrent
    public func handle(
        _ request: Request, context: Context, next: @concurrent (Request, Context) async throws -> Response
    ) async throws -> Response {
        if isExempt(request, context) { return try await next(request, context) }
        let wanted: [MillraceClient.Permit]
        let verdict: Verdict
        do {
            wanted = try await permits(request, context)
            verdict = try await decide(on: wanted, for: request, context: context)
        } catch {
            Admission.undoAll(of: request)
            // Hummingbird logs such an error only at the level "debug".
            if error is MillraceClientError { context.logger.error("a request cannot be limited: \(error)") }
            throw error
        }
        func work() async throws -> Response {
            guard let slots else { return try await next(request, context) }
            return try await slots.work(on: request, under: wanted[0], for: slotClient(request, context) ?? "") {
                try await next(request, context)
            }
        }
        switch verdict {
        case .admitted(let admission): return try await admission.serve { try await work() }
        case .passesUncounted: return try await work()
        case .passesInOutage: return try await next(request, context)
        case .rejected(let response):
            Admission.undoAll(of: request)
            return response
        }
    }

    private func decide(on wanted: [MillraceClient.Permit], for request: Request, context: Context) async throws
        -> Verdict
    {
        let taken: [MillraceClient.Permit] = Admission.all(of: request).flatMap(\.permits)
        let permits: [MillraceClient.Permit] = wanted.filter { !taken.contains($0) }
        guard let rule: String = permits.first?.rule else { return .passesUncounted }
        let call = PermitCall(
            permits: permits, priority: priority, maximumWait: maximumWait,
            idempotencyKey: counts == nil ? nil : String(UInt128.random(in: 0 ... .max), radix: 32),
            mayBeUndone: Admission.middlewareCount.load(ordering: .relaxed) > 1,
            labels: PermitCall.fitted(labels(request, context)))
        let decision: MillraceClient.Decision
        do {
            decision =
                whenUnavailable == .pass
                ? try await FailOpen.$isSet.withValue(true) { try await take(call) } : try await take(call)
        } catch let error as MillraceClientError where error.code == .invalidKey {
            return .rejected(LimitedResponse.invalidKey())
        } catch let error as MillraceClientError where error.code == .costAboveBurst {
            return .rejected(LimitedResponse.tooCostly(permits.count == 1 ? rule : nil))
        } catch let error as MillraceClientError where error.code == .notConnected {
            return whenUnavailable == .pass ? .passesInOutage : .rejected(LimitedResponse.unavailable(rule))
        }
        if case .unavailable(let reason) = decision.outcome {
            let passes: Bool = whenUnavailable == .pass && reason != .overloaded
            return passes ? .passesInOutage : .rejected(LimitedResponse.unavailable(decision.rule))
        }
        if let counts, decision.hasOnlyRates, !counts(.ok) {
            decision.undoInBackground()
            throw MillraceClientError(
                .invalidConfiguration,
                "counting(if:) leaves successes uncounted, but '\(rule)' has only a rate, which gets no tokens back: "
                    + "give the rule a quota in its place, such as 'quota: 5/15m'")
        }
        guard decision.isAllowed else { return .rejected(LimitedResponse.tooManyRequests(decision)) }
        return .admitted(Admission(permits, for: request, decision: decision, counts: counts))
    }

    private func with(_ change: (inout RateLimitMiddleware) -> Void) -> RateLimitMiddleware {
        var middleware: RateLimitMiddleware = self
        change(&middleware)
        return middleware
    }
}

extension MillraceClient.Decision {
    /// A rule that has only a rate lists no limits, and nor does a decision without the cluster.
    fileprivate var hasOnlyRates: Bool {
        !isIsolated && Set((permits ?? [self]).flatMap { $0.limits?.map(\.kind) ?? [.rate] }) == [.rate]
    }
}
