import MillraceLimiterCore

extension MillraceClient {
    /// The answer of ``charge(_:key:cost:)``.
    public enum ChargeResult: Sendable {
        /// The key was charged. If it is in debt, or above a quota, it refuses requests for this long.
        case charged(debt: Duration)
        /// Nothing was charged: the bucket's debt would be too large, there is no room for a new key, or the cluster
        /// could not be asked.
        case refused(Decision)
    }

    /// Charges a bucket for tokens that were used without asking.
    ///
    /// Use it when a cost is known only afterwards and nothing was reserved, or when more was used than reserved. The
    /// bucket may go into debt: for an hour, or for as long as it takes to fill if that is longer. A quota may be
    /// exceeded, and then refuses requests until its window ends. So at 1,000 a minute, one charge can have 61,000
    /// tokens. A larger one is refused without a ``Decision/retryAfter``. A charge of 0 asks no node, and reports no
    /// debt.
    ///
    /// ```swift
    /// let answer = try await model.complete(prompt)
    /// _ = try await client.charge("model-tokens", key: tenant, cost: answer.tokens)
    /// ```
    ///
    /// Under a rule with quotas or plans and `onIsolation: deny`, the client repeats a charge that gets no answer. It
    /// counts once. A rule with `countedBy: owners` gets no repeats.
    ///
    /// Throws as ``tryAcquire(_:key:cost:priority:)`` does.
    public func charge(_ rule: String, key: String, cost: Int) async throws -> ChargeResult {
        try await charge(rule, key: key, plan: nil, cost: cost)
    }

    /// Does the same as ``charge(_:key:cost:)``, by the limits of a plan.
    public func charge(_ rule: String, key: String, plan: String?, cost: Int) async throws -> ChargeResult {
        try await charge(rule, key: key, plan: plan, cost: cost, id: nil)
    }

    func charge(_ rule: String, key: String, plan: String?, cost: Int, id: IdempotencyKey?) async throws -> ChargeResult
    {
        let permit = try await permit(rule, key: key, plan: plan, cost: 0, priority: .critical, id: cost > 0 ? id : nil)
        if cost < 0 { throw MillraceClientError.invalidCost(Int64(cost)) }
        if cost == 0 { return .charged(debt: .zero) }
        // A call with an id waits for the cluster, which other rules do not want.
        let makesID: Bool =
            permit.bucket.isAccount && permit.bucket.onIsolation == .deny
            && lookup.directory?.staysWithOwners(permit.bucket) == false
        let call = Call(charging: Int64(cost), to: permit.bucket, key: permit.key)
        let decision: MillraceLimiterCore.Decision = try await once(by: id, makesID: makesID) { id in
            let decision: MillraceLimiterCore.Decision = try await submit(call.idempotent(by: id)).decision
            guard decision.outcome == .unavailable else { return .answered(decision) }
            return [.notUpgraded, .overloaded].contains(decision.cause) ? .notTaken(decision) : .unknown(decision)
        }
        try validate(repeat: decision, about: permit, of: rule, plan: plan)
        guard decision.isAllowed else { return .refused(Decision(rule: rule, core: decision)) }
        return .charged(debt: .nanoseconds(decision.debt))
    }
}
