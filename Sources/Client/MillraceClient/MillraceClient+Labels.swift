import MillraceLimiterCore

// The calls with labels or `onExpiry`. They are overloads, because the others must keep their signatures.

extension MillraceClient {
    /// Does the same as ``tryAcquire(_:key:plan:cost:priority:idempotencyKey:)``, with labels for the journal.
    ///
    /// ```swift
    /// let decision = try await client.tryAcquire("api", key: customer.id, labels: ["model": "large"])
    /// ```
    ///
    /// A call can have 8 labels, with 512 bytes in all. A rule without a `journal` ignores them. Without an
    /// `idempotencyKey`, the client makes one.
    public func tryAcquire(
        _ rule: String, key: String, plan: String? = nil, cost: Int = 1, priority: Priority = .normal,
        idempotencyKey: String? = nil, labels: [String: String]
    ) async throws -> Decision {
        try await ask(
            rule, key: key, plan: plan, cost: Int64(cost), priority: priority, maximumWait: nil,
            id: CallIdentity(idempotencyKey, labels: labels))
    }

    /// Does the same as ``acquire(_:key:plan:cost:priority:within:idempotencyKey:)``, with labels.
    public func acquire(
        _ rule: String, key: String, plan: String? = nil, cost: Int = 1, priority: Priority = .normal,
        within time: Duration, idempotencyKey: String? = nil, labels: [String: String]
    ) async throws -> Decision {
        try await acquire(
            rule, key: key, plan: plan, cost: cost, priority: priority,
            wait: min(max(0, time.nanoseconds), Rule.maximumDelay), id: CallIdentity(idempotencyKey, labels: labels))
    }

    /// Does the same as ``acquireAll(_:priority:idempotencyKey:)``, with labels.
    public func acquireAll(
        _ permits: [Permit], priority: Priority = .normal, idempotencyKey: String? = nil, labels: [String: String]
    ) async throws -> Decision {
        try await acquireAll(
            permits, priority: priority, details: true, id: CallIdentity(idempotencyKey, labels: labels))
    }

    /// Does the same as ``reserve(_:key:plan:cost:priority:for:idempotencyKey:)``, with labels or ``OnExpiry``.
    ///
    /// Without an `idempotencyKey`, the client makes one.
    @_disfavoredOverload
    public func reserve(
        _ rule: String, key: String, plan: String? = nil, cost: Int, priority: Priority = .normal, for time: Duration,
        onExpiry: OnExpiry = .progress, idempotencyKey: String? = nil, labels: [String: String] = [:]
    ) async throws -> ReserveResult {
        try await reserve(
            [Permit(rule, key: key, plan: plan, cost: cost)], isList: false, priority: priority, life: .named(time),
            once: CallIdentity(idempotencyKey, labels: labels), onExpiry: onExpiry, labels: labels)
    }

    /// Does the same as ``reserveAll(_:priority:for:idempotencyKey:)``, with labels or ``OnExpiry``.
    @_disfavoredOverload
    public func reserveAll(
        _ permits: [Permit], priority: Priority = .normal, for time: Duration, onExpiry: OnExpiry = .progress,
        idempotencyKey: String? = nil, labels: [String: String] = [:]
    ) async throws -> ReserveResult {
        try await reserve(
            permits, isList: true, priority: priority, life: .named(time),
            once: CallIdentity(idempotencyKey, labels: labels),
            onExpiry: onExpiry, labels: labels)
    }

    /// Does the same as ``charge(_:key:plan:cost:idempotencyKey:)``, with labels.
    public func charge(
        _ rule: String, key: String, plan: String? = nil, cost: Int, idempotencyKey: String? = nil,
        labels: [String: String]
    ) async throws -> ChargeResult {
        try await charge(rule, key: key, plan: plan, cost: cost, id: CallIdentity(idempotencyKey, labels: labels))
    }

    /// Does the same as ``chargeAll(_:idempotencyKey:)``, with labels.
    public func chargeAll(_ permits: [Permit], idempotencyKey: String? = nil, labels: [String: String]) async throws
        -> ChargeResult
    {
        try await chargeAll(permits, id: CallIdentity(idempotencyKey, labels: labels))
    }
}
