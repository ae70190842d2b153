public import MillraceClient

/// A limiter that takes several permits and labels: a `MillraceClient`, or a stand-in in the tests of your application.
public protocol PermitTaking: RateLimiting {
    /// Takes the tokens of all permits, or none.
    func take(_ call: PermitCall) async throws -> MillraceClient.Decision
}

extension MillraceClient: PermitTaking {
    /// Makes the call that fits: `acquireAll`, `acquire` or `tryAcquire`.
    public func take(_ call: PermitCall) async throws -> Decision {
        // The client's own id does the same as the middleware's, and is released with the decision.
        let labels: [String: String] = call.labels
        var needsID: Bool = call.idempotencyKey != nil || !labels.isEmpty
        if !needsID, call.mayBeUndone { needsID = try await isWorthUndoing(call.permits) }
        guard call.permits.count == 1, let permit = call.permits.first else {
            guard needsID else { return try await acquireAll(call.permits, priority: call.priority) }
            return try await acquireAll(call.permits, priority: call.priority, labels: labels)
        }
        guard needsID else { return try await take(permit, of: call) }
        guard let time = call.maximumWait else {
            return try await tryAcquire(
                permit.rule, key: permit.key, plan: permit.plan, cost: permit.cost, priority: call.priority,
                labels: labels)
        }
        return try await acquire(
            permit.rule, key: permit.key, plan: permit.plan, cost: permit.cost, priority: call.priority, within: time,
            labels: labels)
    }
}

extension RateLimiting {
    /// Takes a single permit with the calls that every limiter has. They have no labels, and wait only without an id.
    func take(_ permit: MillraceClient.Permit, of call: PermitCall) async throws -> MillraceClient.Decision {
        let (rule, key, plan, cost): (String, String, String?, Int) = (
            permit.rule, permit.key, permit.plan, permit.cost
        )
        if let id = call.idempotencyKey {
            return try await tryAcquire(
                rule, key: key, plan: plan, cost: cost, priority: call.priority, idempotencyKey: id)
        }
        guard let time = call.maximumWait else {
            return try await tryAcquire(rule, key: key, plan: plan, cost: cost, priority: call.priority)
        }
        return try await acquire(rule, key: key, plan: plan, cost: cost, priority: call.priority, within: time)
    }
}
