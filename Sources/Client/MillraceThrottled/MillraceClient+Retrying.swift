public import MillraceClient

extension MillraceClient {
    /// Asks for `cost` tokens, with backoff between the attempts, until it gets them.
    ///
    /// If the caller can wait for its turn, prefer `acquire(_:key:cost:priority:within:)`, which asks once and waits
    /// exactly as long as necessary. Use this call for long waits, such as those for an hourly quota.
    ///
    /// ```swift
    /// let decision = try await client.tryAcquire("partner-api", key: "global", retrying: Backoff(), budget: budget)
    /// ```
    ///
    /// Throws a ``RetryFailure`` when it gives up. It also tries again if the cluster could not decide.
    public func tryAcquire(
        _ rule: String, key: String, cost: Int = 1, retrying backoff: Backoff, limits: RetryLimits = RetryLimits(),
        budget: RetryBudget? = nil
    ) async throws -> Decision {
        try await tryAcquire(rule, key: key, plan: nil, cost: cost, retrying: backoff, limits: limits, budget: budget)
    }

    /// Asks for `cost` tokens by the limits of a plan, with backoff between the attempts, until it gets them.
    public func tryAcquire(
        _ rule: String, key: String, plan: String?, cost: Int = 1, retrying backoff: Backoff,
        limits: RetryLimits = RetryLimits(), budget: RetryBudget? = nil
    ) async throws -> Decision {
        try await MillraceThrottled.retrying(backoff, limits: limits, budget: budget) { _ in
            let decision = try await self.tryAcquire(rule, key: key, plan: plan, cost: cost)
            return decision.isAllowed ? .done(decision) : .again(after: decision.retryAfter)
        }
    }

    /// Does `work` if there are enough tokens and `fallback` otherwise, such as a cached answer, a smaller model, or a
    /// queue for later.
    ///
    /// ```swift
    /// let html = try await client.limited("renders", key: user) {
    ///     try await render(page)
    /// } fallback: { decision in
    ///     cache.stalePage(for: page)
    /// }
    /// ```
    public func limited<Result>(
        _ rule: String, key: String, cost: Int = 1, _ work: () async throws -> Result,
        fallback: (Decision) async throws -> Result
    ) async throws -> Result {
        try await limited(rule, key: key, plan: nil, cost: cost, work, fallback: fallback)
    }

    /// Does `work` if a plan's limits have enough tokens, and `fallback` otherwise.
    public func limited<Result>(
        _ rule: String, key: String, plan: String?, cost: Int = 1, _ work: () async throws -> Result,
        fallback: (Decision) async throws -> Result
    ) async throws -> Result {
        let decision = try await tryAcquire(rule, key: key, plan: plan, cost: cost)
        return decision.isAllowed ? try await work() : try await fallback(decision)
    }
}
