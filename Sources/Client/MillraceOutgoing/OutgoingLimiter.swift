public import HTTPTypes
public import MillraceClient
import Synchronization

/// Keeps calls to a third-party service within its quota, across all processes that share the quota.
///
/// Wrap it around your HTTP client: each call takes tokens first, and waits for its turn if necessary. If the service
/// still refuses a call with 429 or 503 and `Retry-After`, this process makes no further calls until that time has
/// passed.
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
        /// The limiter's decision; nil if the service itself asked for a pause, or if no slot was free in time.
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
    private let pause: any Pausing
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
        pause = Pause(clock)
    }

    /// Makes a call when its turn has come. Throws ``Refused`` if that would take too long, and whatever `call` throws.
    ///
    /// `cost` is the number of tokens that the service charges for this call. A call that fails is charged, too.
    public func send<Body>(
        _ request: HTTPRequest, cost: Int = 1, _ call: (HTTPRequest) async throws -> (HTTPResponse, Body)
    ) async throws -> (HTTPResponse, Body) {
        if let left = pause.left() {
            guard left <= maximumWait else { throw Refused(decision: nil, retryAfter: left) }
            try await clock.sleep(for: left)
        }
        let key = self.key.extract(request)
        // The slot comes first. Calls that waited for slots with their tokens would bunch up and exceed the rate.
        let (response, body) = try await work(key, for: self.key.client(request) ?? "") {
            () async throws -> (HTTPResponse, Body) in
            let decision = try await limiter.acquire(
                rule, key: key, plan: self.key.plan(request), cost: cost, priority: .normal, within: maximumWait)
            guard decision.isAllowed else { throw Refused(decision: decision, retryAfter: decision.retryAfter) }
            return try await call(request)
        }
        if response.status.code == 429 || response.status.code == 503, let after = Self.retryAfter(response) {
            pause.begin(for: after)
        }
        return (response, body)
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

/// A time during which no calls are made.
private protocol Pausing: Sendable {
    /// How much of the pause is left; nil if it is over.
    func left() -> Duration?
    func begin(for duration: Duration)
}

/// A pause measured with a specific clock.
private final class Pause<C: Clock>: Pausing where C.Duration == Duration {
    private let clock: C
    private let end = Mutex<C.Instant?>(nil)

    init(_ clock: C) { self.clock = clock }

    func left() -> Duration? {
        end.withLock { end in
            guard let instant = end else { return nil }
            let left = clock.now.duration(to: instant)
            if left <= .zero { end = nil }
            return left > .zero ? left : nil
        }
    }

    func begin(for duration: Duration) {
        let instant = clock.now.advanced(by: duration)
        end.withLock { $0 = max($0 ?? instant, instant) }
    }
}
