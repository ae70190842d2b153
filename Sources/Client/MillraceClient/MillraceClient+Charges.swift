import MillraceLimiterCore

extension MillraceClient {
    /// The answer of ``charge(_:key:cost:)``.
    public enum ChargeResult: Sendable {
        /// The key was charged. If it is in debt, or above a quota, it refuses requests for this long.
        case charged(debt: Duration)
        /// Nothing was charged: the debt under a rule without quotas would be too large, or there is no room for a new
        /// key. If the outcome is `unavailable`, the charge may go on: see ``MillraceClient/charge(_:key:cost:)``.
        case refused(Decision)
    }

    /// Charges a bucket for tokens that were used without asking.
    ///
    /// Use it when a cost is known only afterwards and nothing was reserved, or when more was used than reserved. The
    /// bucket may go into debt: for an hour, or for as long as it takes to fill if that is longer. So at 1,000 a
    /// minute, one charge can have 61,000 tokens, and a larger one is refused without a ``Decision/retryAfter``.
    ///
    /// A rule with a quota counts every charge, and only caps the debt of its rate. The quota may be exceeded, and then
    /// refuses requests until its window ends. A charge of 0 asks no node, and reports no debt.
    ///
    /// ```swift
    /// let answer = try await model.complete(prompt)
    /// _ = try await client.charge("model-tokens", key: tenant, cost: answer.tokens)
    /// ```
    ///
    /// A charge that is `unavailable`, or whose task is cancelled, goes on in the background for up to an hour, and
    /// counts once. So repeat a charge only under an idempotency key of your own. That holds under a meter, under a
    /// rule with quotas or plans and `onIsolation: deny`, and with an idempotency key. Other charges get no repeats,
    /// and neither do those under `countedBy: owners`.
    ///
    /// Throws as ``tryAcquire(_:key:cost:priority:)`` does.
    public func charge(_ rule: String, key: String, cost: Int) async throws -> ChargeResult {
        try await charge(rule, key: key, plan: nil, cost: cost)
    }

    /// Does the same as ``charge(_:key:cost:)``, by the limits of a plan.
    public func charge(_ rule: String, key: String, plan: String?, cost: Int) async throws -> ChargeResult {
        try await charge(rule, key: key, plan: plan, cost: cost, id: nil)
    }

    func charge(_ rule: String, key: String, plan: String?, cost: Int, id: CallIdentity?) async throws -> ChargeResult {
        let permit = try await permit(rule, key: key, plan: plan, cost: 0, priority: .critical, id: cost > 0 ? id : nil)
        if cost < 0 { throw MillraceClientError.invalidCost(Int64(cost)) }
        if cost == 0 { return .charged(debt: .zero) }
        let makesID: Bool = mayMakeID(for: permit.bucket)
        let call = Call(charging: Int64(cost), to: permit.bucket, key: permit.key)
        let decision: MillraceLimiterCore.Decision = try await submit(charge: call, id: id, makesID: makesID).decision
        try validate(repeat: decision, about: permit, of: rule, plan: plan)
        guard decision.isAllowed else { return .refused(Decision(rule: rule, core: decision)) }
        return .charged(debt: .nanoseconds(decision.debt))
    }

    /// Charges the tokens of all permits, or of none if no rule has a quota and a debt would be too large.
    ///
    /// ```swift
    /// _ = try await client.chargeAll([
    ///     .init("model-tokens", key: user, cost: answer.tokens), .init("cents", key: team, cost: answer.cents),
    /// ])
    /// ```
    ///
    /// The result has the longest debt of any permit. There may be ``maximumPermits`` permits, and a cost may be 0.
    /// The client repeats a charge of several permits that gets no answer, and it counts once. With an
    /// `idempotencyKey`, your own repeats count once too. All else is as in ``charge(_:key:cost:)``.
    public func chargeAll(_ permits: [Permit], idempotencyKey: String? = nil) async throws -> ChargeResult {
        try await chargeAll(permits, id: CallIdentity.given(idempotencyKey))
    }

    func chargeAll(_ permits: [Permit], id: CallIdentity?) async throws -> ChargeResult {
        if let cost: Int = permits.map(\.cost).max(), Int64(cost) > Quota.maximumTokens {
            throw MillraceClientError(.invalidCost, "the cost is \(cost), but must be \(Quota.maximumTokens) at most")
        }
        // A cost may be above the burst.
        let looks: [Permit] = permits.map { Permit($0.rule, key: $0.key, plan: $0.plan, cost: min(0, $0.cost)) }
        var wanted: [JointCall.Permit] = try await resolve(looks, priority: .critical, id: id)
        for i in wanted.indices { wanted[i].cost = Int64(permits[i].cost) }
        // Such a call needs the log anyway, so an id makes it no slower.
        let makesID: Bool =
            wanted.count { !$0.bucket.isShadow } > 1 || wanted.allSatisfy { mayMakeID(for: $0.bucket) }
        let answer: Call.Answer = try await submit(charge: Call(charging: wanted), id: id, makesID: makesID)
        for (permit, found) in zip(permits, wanted) {
            try validate(repeat: answer.decision, about: found, of: permit.rule, plan: permit.plan)
        }
        guard answer.decision.isAllowed else { return .refused(Decision(answer, about: permits)) }
        return .charged(debt: .nanoseconds(answer.joint?.decisions.map(\.debt).max() ?? 0))
    }

    private func submit(charge call: Call, id: CallIdentity?, makesID: Bool) async throws -> Call.Answer {
        var attempts: Int = 0
        // The work is done, so a charge that has an id and no verdict must outlive its caller's wait.
        var owed: Call?
        defer { if let owed { driver.submit(inBackground: owed) } }
        return try await once(by: id, makesID: makesID) { id in
            let (identified, earlier): (Call, Call?) = (call.identified(by: id), owed)
            owed = id == nil ? nil : identified
            let answer: Call.Answer
            do { answer = try await submit(identified) } catch let mistake as MillraceClientError {
                owed = nil
                throw mistake
            }
            if answer.decision.cause == nil { owed = nil }
            // An attempt without the id has counted nothing either.
            if id == nil, answer.decision.cause?.isShortage == true { owed = earlier }
            attempts += 1
            if attempts == 1, answer.decision.isAllowed, let key = id?.key, key.isAutomatic {
                path.release(CollectionOfOne(key))
            }
            guard let cause = answer.decision.cause, cause != .journalFull else { return .answered(answer) }
            return cause == .notUpgraded || cause.isShortage ? .notTaken(answer) : .unknown(answer)
        }
    }
}
