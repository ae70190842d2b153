import MillraceLimiterCore

// The calls that name a plan. They are overloads, because the calls without one must keep their signatures.

extension MillraceClient {
    /// Does the same as ``tryAcquireNow(_:key:cost:priority:)``, by the limits of a plan.
    public func tryAcquireNow(
        _ rule: String, key: String, plan: String?, cost: Int = 1, priority: Priority = .normal
    ) throws(MillraceClientError) -> Decision? {
        try acquireNow(rule, key: key, plan: plan, cost: cost, priority: priority, within: nil)
    }

    /// Does the same as ``tryAcquire(_:key:cost:priority:)``, by the limits of a plan.
    ///
    /// ```swift
    /// let decision = try await client.tryAcquire("api", key: customer.id, plan: customer.plan)
    /// ```
    ///
    /// A plan that is stored for the key wins over `plan`. Nil names none. Throws
    /// ``MillraceClientError/Code/unknownPlan`` if the rule has no such plan.
    public func tryAcquire(
        _ rule: String, key: String, plan: String?, cost: Int = 1, priority: Priority = .normal
    ) async throws -> Decision {
        if let now: Decision = try tryAcquireNow(rule, key: key, plan: plan, cost: cost, priority: priority) {
            return now
        }
        return try await ask(rule, key: key, plan: plan, cost: Int64(cost), priority: priority, maximumWait: nil)
    }

    /// Does the same as ``acquire(_:key:cost:priority:within:)``, by the limits of a plan.
    public func acquire(
        _ rule: String, key: String, plan: String?, cost: Int = 1, priority: Priority = .normal, within time: Duration
    ) async throws -> Decision {
        let wait: Int64 = min(max(0, time.nanoseconds), Rule.maximumDelay)
        let now: Decision? = try acquireNow(rule, key: key, plan: plan, cost: cost, priority: priority, within: wait)
        if let now, now.isAllowed { return now }
        return try await acquire(rule, key: key, plan: plan, cost: cost, priority: priority, wait: wait, id: nil)
    }

    /// Asks the cluster, and waits for at most `wait` nanoseconds.
    func acquire(
        _ rule: String, key: String, plan: String?, cost: Int, priority: Priority, wait: Int64, id: CallIdentity?
    ) async throws -> Decision {
        let start: ClockTime = path.clock()
        var waited: Int64 = 0
        while true {
            let answer: Decision = try await ask(
                rule, key: key, plan: plan, cost: Int64(cost), priority: priority, maximumWait: max(0, wait - waited),
                id: id
            )
            var decision: MillraceLimiterCore.Decision = answer.core
            if let pause: Int64 = decision.pauseForAccount(cost: Int64(cost)), path.clock() - start + pause <= wait {
                try await Task.sleep(for: .nanoseconds(pause))
                waited = path.clock() - start
                continue
            }
            decision = try await waitForTurn(decision, or: answer.undoing)
            decision.dueIn += waited
            return Decision(rule: rule, core: decision, undo: answer.undoing)
        }
    }

    /// Does the same as ``peek(_:key:)``, by the limits of a plan.
    public func peek(_ rule: String, key: String, plan: String?) async throws -> Decision {
        try await ask(rule, key: key, plan: plan, cost: 0, maximumWait: 0)
    }
}

extension Decision {
    /// The shortest time between two requests of a caller that waits for a window, in nanoseconds.
    private static let shortestPause: Int64 = 5_000_000

    /// How long until the quotas and the block that have refused a request let it pass. Nil if they did not refuse it,
    /// or if they never will.
    fileprivate func pauseForAccount(cost: Int64) -> Int64? {
        guard outcome == .limited, let time = wait?.time, !hasNoRoom, let account,
            account.blockedUntil != nil || account.limits.contains(where: { $0.kind == .quota && $0.remaining < cost })
        else { return nil }
        return max(time, Decision.shortestPause)
    }
}
