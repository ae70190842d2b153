public import HTTPTypes
public import MillraceClient

/// Keeps calls to a third-party service within its quota, across all processes that share the quota.
///
/// Wrap it around your HTTP client: each call takes tokens first, and waits for its turn if necessary. If the service
/// still refuses a call with 429 or 503 and `Retry-After`, this limiter makes no further calls until that time has
/// passed. It also blocks the call's key for that time, so that all other processes pause too. That takes a
/// `MillraceClient` whose token has the scope `keys:PREFIX` for the rule, if the nodes ask for tokens.
///
/// ```swift
/// let partner = OutgoingLimiter(client, rule: "partner-api", key: .host, maximumWait: .seconds(5))
/// let (response, body) = try await partner.send(request) { request in
///     try await http.execute(request)  // any HTTP client that uses HTTPTypes
/// }
/// ```
public final class OutgoingLimiter: Sendable {
    /// How to derive a call's key.
    public struct Key: Sendable {
        let extract: @Sendable (HTTPRequest) -> String
        var client: @Sendable (HTTPRequest) -> String? = { _ in nil }
        var plan: @Sendable (HTTPRequest) -> String? = { _ in nil }

        /// Counts by whatever `extract` returns.
        public init(_ extract: @escaping @Sendable (HTTPRequest) -> String) { self.extract = extract }

        /// Counts by the host that is called.
        public static var host: Key { Key { $0.authority ?? "" } }

        /// Uses one quota for all calls, for instance that of an API key.
        public static func shared(_ key: String) -> Key { Key { _ in key } }

        /// Also names the client that asks. The clients of a key share its slots by the rule's `weights`.
        ///
        /// All requests for which `name` returns nil count as one client.
        public func withClient(_ name: @escaping @Sendable (HTTPRequest) -> String?) -> Key {
            var key = self
            key.client = name
            return key
        }

        /// Also names the plan of each call; nil names none.
        public func withPlan(_ name: @escaping @Sendable (HTTPRequest) -> String?) -> Key {
            var key: Key = self
            key.plan = name
            return key
        }
    }

    /// A call that was not made.
    public struct Refused: Error, Sendable, Equatable, CustomStringConvertible {
        /// The limiter's decision; nil if the service has asked this limiter to pause, or if no slot was free in time.
        public var decision: MillraceClient.Decision?
        /// How long until the call can be tried again, if that is known.
        public var retryAfter: Duration?

        public var description: String {
            decision.map { "the call was not made: \($0)" }
                ?? retryAfter.map { "the call was not made: the service asked for a pause, which ends in \($0)" }
                ?? "the call was not made: too many others are in progress"
        }
    }

    private let limiter: any RateLimiting
    private let rule: String
    private let key: Key
    private let maximumWait: Duration
    private let clock: any Clock<Duration>
    private let pause: any Countdown
    /// Shares pauses with the other processes; nil for a stand-in.
    private var cluster: MillraceClient? { limiter as? MillraceClient }
    /// Takes a slot for each call; nil if only the rate is limited.
    private let slots: (any SlotTaking)?

    /// Counts calls by `key` under `rule`. A call waits for its turn for at most `maximumWait`.
    public convenience init(_ limiter: some RateLimiting, rule: String, key: Key, maximumWait: Duration = .seconds(5)) {
        self.init(limiter, rule: rule, key: key, maximumWait: maximumWait, clock: ContinuousClock())
    }

    /// Also limits how many calls are in progress, as the rule's `concurrency` says. A call waits for a free slot for
    /// at most `maximumWait`, too.
    public convenience init(
        _ limiter: some RateLimiting & SlotTaking, rule: String, key: Key, maximumWait: Duration = .seconds(5),
        takingSlots: Bool
    ) {
        self.init(
            limiter, slots: takingSlots ? limiter : nil, rule: rule, key: key, maximumWait: maximumWait,
            clock: ContinuousClock())
    }

    /// Does the same with another clock, for tests.
    public convenience init<C: Clock>(
        _ limiter: some RateLimiting, rule: String, key: Key, maximumWait: Duration, clock: C
    ) where C.Duration == Duration {
        self.init(limiter, slots: nil, rule: rule, key: key, maximumWait: maximumWait, clock: clock)
    }

    private init<C: Clock>(
        _ limiter: any RateLimiting, slots: (any SlotTaking)?, rule: String, key: Key, maximumWait: Duration, clock: C
    ) where C.Duration == Duration {
        self.limiter = limiter
        self.slots = slots
        self.rule = rule
        self.key = key
        self.maximumWait = maximumWait
        self.clock = clock
        pause = clock.countdown(from: .zero)
    }

    /// Makes a call when its turn has come. Throws ``Refused`` if that would take too long, and whatever `call` throws.
    ///
    /// `cost` is the number of tokens that the service charges for this call. A call that fails is charged, too.
    public func send<Body>(
        _ request: HTTPRequest, cost: Int = 1, _ call: (HTTPRequest) async throws -> (HTTPResponse, Body)
    ) async throws -> (HTTPResponse, Body) {
        try await waitForEndOfPause(within: maximumWait)
        let key = self.key.extract(request)
        // The slot comes first. Calls that waited for slots with their tokens would bunch up and exceed the rate.
        let (response, body) = try await work(key, for: self.key.client(request) ?? "") {
            () async throws -> (HTTPResponse, Body) in
            try await waitForTurn(of: key, plan: self.key.plan(request), cost: cost)
            return try await call(request)
        }
        if response.status.code == 429 || response.status.code == 503, let after = Self.retryAfter(response) {
            pause.extend(to: after)
            if after > .zero { await cluster?.pause(rule, key: key, for: after) }
        }
        return (response, body)
    }

    private func waitForEndOfPause(within time: Duration) async throws {
        guard let left = pause.left() else { return }
        guard left <= time else { throw Refused(decision: nil, retryAfter: left) }
        try await clock.sleep(for: left)
    }

    /// Takes the tokens of a call. A turn that comes during a pause is given up for a later one. If such calls only
    /// waited for the pause's end, they would all be made at once.
    private func waitForTurn(of key: String, plan: String?, cost: Int) async throws {
        // No turn is later than an hour, and a clock cannot add every duration.
        let patience: any Countdown = clock.countdown(from: min(maximumWait, Self.maximumPause))
        var time: Duration = maximumWait
        while true {
            let decision: MillraceClient.Decision = try await limiter.acquire(
                rule, key: key, plan: plan, cost: cost, priority: .normal, within: time)
            guard decision.isAllowed else { throw Refused(decision: decision, retryAfter: decision.retryAfter) }
            guard decision.waited > .zero, await isPaused(key, plan: plan) else { return }
            // A meter's quota gets the tokens back.
            decision.undoInBackground()
            try await waitForEndOfPause(within: patience.left() ?? .zero)
            time = patience.left() ?? .zero
        }
    }

    /// If the cluster does not answer, only this limiter's own pause counts.
    private func isPaused(_ key: String, plan: String?) async -> Bool {
        guard pause.left() == nil else { return true }
        return (try? await cluster?.peek(rule, key: key, plan: plan))?.isBlocked == true
    }

    /// Makes a call while holding a slot, if concurrency is limited.
    private func work<Answer>(_ key: String, for client: String, _ call: () async throws -> Answer) async throws
        -> Answer
    {
        guard let slots else { return try await call() }
        return try await take(slots, key, for: client).work(call)
    }

    private func take(_ slots: any SlotTaking, _ key: String, for client: String) async throws
        -> MillraceClient.HeldSlot
    {
        do {
            return try await slots.takeSlot(rule, key: key, client: client, within: maximumWait)
        } catch let error as MillraceClientError where error.code == .noFreeSlot {
            throw Refused(decision: nil, retryAfter: nil)
        }
    }

    /// The longest pause that a service can ask for.
    public static let maximumPause: Duration = .seconds(3_600)

    /// `Retry-After` in seconds (RFC 9110, section 10.2.3). Dates are not supported and count as one second.
    static func retryAfter(_ response: HTTPResponse) -> Duration? {
        guard let text = response.headerFields[.retryAfter] else { return nil }
        guard let seconds = Int64(text), seconds >= 0 else { return .seconds(1) }
        return min(.seconds(seconds), maximumPause)
    }
}
