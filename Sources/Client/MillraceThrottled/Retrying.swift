/// Makes attempts until one is done, with exponential backoff and full jitter between them.
///
/// It waits at least as long as the limiter asks. It gives up with a ``RetryFailure`` as soon as the next attempt would
/// come too late or the budget is used up. It also throws whatever `attempt` throws, and `CancellationError` when the
/// task is cancelled.
///
/// ```swift
/// let answer = try await retrying(budget: budget) { _ -> Attempt<String> in
///     let decision = try await client.tryAcquire("partner-api", key: "global")
///     guard decision.isAllowed else { return .again(after: decision.retryAfter) }
///     return .done(try await partner.call())
/// }
/// ```
///
/// Tests can pass a manual clock and a seeded generator, so that they know every wait.
public func retrying<Success: Sendable, C: Clock>(
    _ backoff: Backoff = Backoff(), limits: RetryLimits = RetryLimits(), budget: RetryBudget? = nil,
    clock: C = ContinuousClock(), generator: inout some RandomNumberGenerator & Sendable,
    _ attempt: (Int) async throws -> Attempt<Success>
) async throws -> Success where C.Duration == Duration {
    let start = clock.now
    budget?.deposit()
    var number = 0
    while true {
        try Task.checkCancellation()
        let after: Duration?
        switch try await attempt(number) {
        case .done(let success): return success
        case .again(let retryAfter): after = retryAfter
        }
        number += 1
        guard number < limits.attempts else {
            throw RetryFailure.attemptsExhausted(attempts: number, retryAfter: after)
        }
        let delay = backoff.delay(attempt: number - 1, retryAfter: after, using: &generator)
        guard start.duration(to: clock.now) + delay <= limits.time else {
            throw RetryFailure.outOfTime(attempts: number, retryAfter: after)
        }
        if let budget, !budget.withdraw() {
            throw RetryFailure.budgetExhausted(attempts: number, retryAfter: after)
        }
        try await clock.sleep(until: clock.now.advanced(by: delay), tolerance: nil)
    }
}

/// Does the same as ``retrying(_:limits:budget:clock:generator:_:)`` with the system's clock and random numbers.
public func retrying<Success: Sendable>(
    _ backoff: Backoff = Backoff(), limits: RetryLimits = RetryLimits(), budget: RetryBudget? = nil,
    _ attempt: (Int) async throws -> Attempt<Success>
) async throws -> Success {
    var generator = SystemRandomNumberGenerator()
    return try await retrying(
        backoff, limits: limits, budget: budget, clock: ContinuousClock(), generator: &generator, attempt)
}
