import MillraceLimiterCore

/// A rate limiter: a ``MillraceClient``, or a stand-in in the tests of your application.
///
/// ```swift
/// struct Never: RateLimiting {
///     func tryAcquire(
///         _ rule: String, key: String, cost: Int, priority: MillraceClient.Priority
///     ) async throws -> MillraceClient.Decision {
///         .limited(by: rule, limit: 10, retryAfter: .seconds(1))
///     }
///     func acquire(
///         _ rule: String, key: String, cost: Int, priority: MillraceClient.Priority, within time: Duration
///     ) async throws -> MillraceClient.Decision {
///         .limited(by: rule, limit: 10, retryAfter: .seconds(1))
///     }
/// }
/// ```
public protocol RateLimiting: Sendable {
    /// Waits only if the rule has a delay; see ``MillraceClient/tryAcquire(_:key:cost:priority:)``.
    func tryAcquire(
        _ rule: String, key: String, cost: Int, priority: MillraceClient.Priority
    ) async throws -> MillraceClient.Decision

    /// Waits for its turn; see ``MillraceClient/acquire(_:key:cost:priority:within:)``.
    func acquire(
        _ rule: String, key: String, cost: Int, priority: MillraceClient.Priority, within time: Duration
    ) async throws -> MillraceClient.Decision

    /// Asks for tokens by the limits of a plan. A stand-in need not implement it.
    func tryAcquire(
        _ rule: String, key: String, plan: String?, cost: Int, priority: MillraceClient.Priority
    ) async throws -> MillraceClient.Decision

    /// Waits for its turn, by the limits of a plan. A stand-in need not implement it.
    func acquire(
        _ rule: String, key: String, plan: String?, cost: Int, priority: MillraceClient.Priority, within time: Duration
    ) async throws -> MillraceClient.Decision

    /// Asks for tokens in a call that counts once, and can be undone. A stand-in need not implement it.
    func tryAcquire(
        _ rule: String, key: String, plan: String?, cost: Int, priority: MillraceClient.Priority, idempotencyKey: String
    ) async throws -> MillraceClient.Decision
}

extension RateLimiting {
    /// Ignores the idempotency key.
    @_disfavoredOverload
    public func tryAcquire(
        _ rule: String, key: String, plan: String?, cost: Int, priority: MillraceClient.Priority, idempotencyKey: String
    ) async throws -> MillraceClient.Decision {
        try await tryAcquire(rule, key: key, plan: plan, cost: cost, priority: priority)
    }

    /// Ignores the plan.
    @_disfavoredOverload
    public func tryAcquire(
        _ rule: String, key: String, plan: String?, cost: Int, priority: MillraceClient.Priority
    ) async throws -> MillraceClient.Decision {
        try await tryAcquire(rule, key: key, cost: cost, priority: priority)
    }

    /// Ignores the plan.
    @_disfavoredOverload
    public func acquire(
        _ rule: String, key: String, plan: String?, cost: Int, priority: MillraceClient.Priority, within time: Duration
    ) async throws -> MillraceClient.Decision {
        try await acquire(rule, key: key, cost: cost, priority: priority, within: time)
    }

    /// Calls ``tryAcquire(_:key:cost:priority:)`` with normal priority.
    @_disfavoredOverload
    public func tryAcquire(_ rule: String, key: String, cost: Int) async throws -> MillraceClient.Decision {
        try await tryAcquire(rule, key: key, cost: cost, priority: .normal)
    }

    /// Calls ``acquire(_:key:cost:priority:within:)`` with normal priority.
    @_disfavoredOverload
    public func acquire(
        _ rule: String, key: String, cost: Int, within time: Duration
    ) async throws -> MillraceClient.Decision {
        try await acquire(rule, key: key, cost: cost, priority: .normal, within: time)
    }
}

extension MillraceClient: RateLimiting {}

/// A limiter of concurrent work: a ``MillraceClient``, or a stand-in in the tests of your application.
public protocol SlotTaking: Sendable {
    /// Takes a slot; see ``MillraceClient/takeSlot(_:key:client:within:)``.
    func takeSlot(
        _ rule: String, key: String, client: String, within time: Duration
    ) async throws -> MillraceClient.HeldSlot
}

extension MillraceClient: SlotTaking {}

extension MillraceClient.Decision {
    /// An admission, for stand-ins.
    public static func allowed(
        by rule: String, limit: Int, remaining: Int, resetAfter: Duration = .zero
    ) -> MillraceClient.Decision {
        MillraceClient.Decision(
            rule: rule,
            core: .admitted(limit: Int64(limit), remaining: Int64(remaining), resetAfter: resetAfter.nanoseconds)
        )
    }

    /// A refusal, for stand-ins.
    public static func limited(
        by rule: String, limit: Int, remaining: Int = 0, retryAfter: Duration
    ) -> MillraceClient.Decision {
        MillraceClient.Decision(
            rule: rule,
            core: .refused(
                by: .rate, wait: .nanoseconds(retryAfter.nanoseconds), limit: Int64(limit), remaining: Int64(remaining),
                resetAfter: retryAfter.nanoseconds))
    }

    /// The answer while the cluster cannot be reached, for stand-ins.
    public static func unavailable(_ rule: String, limit: Int) -> MillraceClient.Decision {
        MillraceClient.Decision(rule: rule, core: .unavailable(.isolated, limit: Int64(limit)))
    }

    /// The same decision for a key with quotas, a plan or a block, for stand-ins.
    public func with(
        limits: [MillraceClient.LimitState], plan: String? = nil, isBlocked: Bool = false
    ) -> MillraceClient.Decision {
        var decision: MillraceLimiterCore.Decision = core
        decision.account = AccountDetails(plan: plan, limits: limits.map(\.core), blockedUntil: isBlocked ? .max : nil)
        if core.refusedBy != nil {
            decision = decision.showing(.refused(by: CallResult.Limit(shownBy: decision.account)), wait: core.wait)
        }
        return MillraceClient.Decision(rule: rule, core: decision, undo: undoing)
    }

    /// The same admission, whose ``undo()`` calls `undo`, for stand-ins.
    public func with(undo: @escaping @Sendable () -> MillraceClient.UndoResult) -> MillraceClient.Decision {
        MillraceClient.Decision(rule: rule, core: core, undo: .standIn(undo))
    }
}
