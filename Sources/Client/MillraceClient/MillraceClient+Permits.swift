import MillraceLimiterCore

extension MillraceClient {
    /// One of several permits that are needed together.
    public struct Permit: Sendable, Hashable {
        /// The name of the rule.
        public var rule: String
        /// The key, which has 1 to 4,096 bytes of UTF-8.
        public var key: String
        /// The number of tokens; not negative.
        public var cost: Int
        /// The plan that the request names, if any.
        public var plan: String?

        /// Makes a permit for `cost` tokens of a key under a rule.
        public init(_ rule: String, key: String, cost: Int = 1) {
            self.rule = rule
            self.key = key
            self.cost = cost
        }

        /// Makes a permit that names a plan.
        public init(_ rule: String, key: String, plan: String?, cost: Int = 1) {
            self.init(rule, key: key, cost: cost)
            self.plan = plan
        }
    }

    /// Asks for several permits and gets all of them or none, even if different nodes own their keys.
    ///
    /// If one is refused, the others take nothing. The decision is that of the rule that refused, or else of the one
    /// with the smallest part of its limit left.
    ///
    /// ```swift
    /// let decision = try await client.acquireAll([
    ///     .init("per-user", key: user), .init("per-tenant", key: tenant),
    ///     .init("model-tokens", key: tenant, cost: 500),
    /// ])
    /// ```
    ///
    /// All permits have the same priority, and there may be ``maximumPermits`` of them. Throws as
    /// ``tryAcquire(_:key:cost:priority:)`` does.
    public func acquireAll(_ permits: [Permit], priority: Priority = .normal) async throws -> Decision {
        try await acquireAll(permits, priority: priority, details: false, id: nil)
    }

    /// Does the same as ``acquireAll(_:priority:)``. With `details`, ``Decision/permits`` has the real figures of every
    /// permit in a refusal too. That can cost a round trip, where this process could have refused the call alone.
    public func acquireAll(_ permits: [Permit], priority: Priority = .normal, details: Bool) async throws -> Decision {
        try await acquireAll(permits, priority: priority, details: details, id: nil)
    }

    func acquireAll(_ permits: [Permit], priority: Priority, details: Bool, id: CallIdentity?) async throws
        -> Decision
    {
        let wanted: [JointCall.Permit] = try await resolve(permits, priority: priority, id: id)
        let call: Call = try Call(taking: wanted, describesAll: details).invoked(under: id ?? automaticID(for: wanted))
        var answer: Call.Answer = try await submit(call)
        try validate(answer, about: permits, foundAs: wanted)
        let undo = Undo(of: call.request, told: answer.decision, by: self)
        answer.decision = try await waitForTurn(answer.decision, or: undo)
        return Decision(answer, about: permits, undo: undo)
    }

    /// Finds the buckets of all permits before anything is spent: a request that can never pass must not cost anything.
    func resolve(_ permits: [Permit], priority: Priority, id: CallIdentity?) async throws -> [JointCall.Permit] {
        guard (1...Self.maximumPermits).contains(permits.count) else {
            throw MillraceClientError(
                .tooManyPermits, "\(permits.count) permits at once: ask for 1 to \(Self.maximumPermits) at a time")
        }
        var wanted: [JointCall.Permit] = []
        for permit in permits {
            wanted.append(
                try await self.permit(
                    permit.rule, key: permit.key, plan: permit.plan, cost: Int64(permit.cost), priority: priority,
                    id: id))
        }
        return wanted
    }

    /// Throws if the answer shows that one of the permits can never pass.
    func validate(_ answer: Call.Answer, about permits: [Permit], foundAs wanted: [JointCall.Permit])
        throws(MillraceClientError)
    {
        for (permit, found) in zip(permits, wanted) {
            try validate(repeat: answer.decision, about: found, of: permit.rule, plan: permit.plan)
        }
        try validate(answer.decision, about: wanted[answer.deciding], of: permits[answer.deciding].rule)
    }
}
