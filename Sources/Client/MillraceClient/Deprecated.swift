// Names of earlier releases. `.ci/releases` fails if one of them is removed.

extension MillraceClient.Configuration {
    /// The former name of ``requestTimeout``.
    @available(*, deprecated, renamed: "requestTimeout")
    public var patience: Duration {
        get { requestTimeout }
        set { requestTimeout = newValue }
    }

    /// The former name of ``maximumReservations``.
    @available(*, deprecated, renamed: "maximumReservations")
    public var mostReservations: Int {
        get { maximumReservations }
        set { maximumReservations = newValue }
    }
}

// Calls choose the methods with a default priority. Those below serve references to a method, and
// an application's own protocols, which need the exact name.

extension MillraceClient {
    /// The former name of ``maximumPermits``.
    @available(*, deprecated, renamed: "maximumPermits")
    public static var mostPermits: Int { maximumPermits }

    /// The same as ``tryAcquireNow(_:key:cost:priority:)`` with normal priority.
    @available(*, deprecated, message: "use tryAcquireNow(_:key:cost:priority:)")
    @_disfavoredOverload
    public func tryAcquireNow(_ rule: String, key: String, cost: Int = 1) throws(MillraceClientError) -> Decision? {
        try tryAcquireNow(rule, key: key, cost: cost, priority: .normal)
    }

    /// The same as ``tryAcquire(_:key:cost:priority:)`` with normal priority.
    @available(*, deprecated, message: "use tryAcquire(_:key:cost:priority:)")
    @_disfavoredOverload
    public func tryAcquire(_ rule: String, key: String, cost: Int = 1) async throws -> Decision {
        try await tryAcquire(rule, key: key, cost: cost, priority: .normal)
    }

    /// The same as ``acquire(_:key:cost:priority:within:)`` with normal priority.
    @available(*, deprecated, message: "use acquire(_:key:cost:priority:within:)")
    @_disfavoredOverload
    public func acquire(_ rule: String, key: String, cost: Int = 1, within time: Duration) async throws -> Decision {
        try await acquire(rule, key: key, cost: cost, priority: .normal, within: time)
    }
}

extension MillraceClient.Bucket {
    /// The same as ``tryAcquireNow(cost:priority:)`` with normal priority.
    @available(*, deprecated, message: "use tryAcquireNow(cost:priority:)")
    @_disfavoredOverload
    public func tryAcquireNow(cost: Int = 1) throws(MillraceClientError) -> MillraceClient.Decision? {
        try tryAcquireNow(cost: cost, priority: .normal)
    }

    /// The same as ``tryAcquire(cost:priority:)`` with normal priority.
    @available(*, deprecated, message: "use tryAcquire(cost:priority:)")
    @_disfavoredOverload
    public func tryAcquire(cost: Int = 1) async throws -> MillraceClient.Decision {
        try await tryAcquire(cost: cost, priority: .normal)
    }

    /// The same as ``acquire(cost:priority:within:)`` with normal priority.
    @available(*, deprecated, message: "use acquire(cost:priority:within:)")
    @_disfavoredOverload
    public func acquire(cost: Int = 1, within time: Duration) async throws -> MillraceClient.Decision {
        try await acquire(cost: cost, priority: .normal, within: time)
    }
}

// Earlier stand-ins implement only the methods without a priority. The two pairs of default implementations call each
// other, so this pair is deprecated: the compiler then warns about a type that implements neither.

extension RateLimiting {
    /// Ignores the priority.
    @available(*, deprecated, message: "implement tryAcquire(_:key:cost:priority:)")
    public func tryAcquire(
        _ rule: String, key: String, cost: Int, priority: MillraceClient.Priority
    ) async throws -> MillraceClient.Decision {
        try await tryAcquire(rule, key: key, cost: cost)
    }

    /// Ignores the priority.
    @available(*, deprecated, message: "implement acquire(_:key:cost:priority:within:)")
    public func acquire(
        _ rule: String, key: String, cost: Int, priority: MillraceClient.Priority, within time: Duration
    ) async throws -> MillraceClient.Decision {
        try await acquire(rule, key: key, cost: cost, within: time)
    }
}
