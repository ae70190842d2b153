import LimiterCore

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
    /// If one is refused, the tokens of the others go back to this client's allowances and serve its next requests. The
    /// decision is that of the rule that refused, or else of the one with the fewest tokens left.
    ///
    /// ```swift
    /// let decision = try await client.acquireAll([
    ///     .init("per-user", key: user), .init("per-tenant", key: tenant),
    ///     .init("model-tokens", key: tenant, cost: 500),
    /// ])
    /// ```
    ///
    /// All permits have the same priority, and there may be ``maximumPermits`` of them. Throws as
    /// ``tryAcquire(_:key:cost:priority:)`` does. If it throws, only the tokens of requests still in flight may have
    /// been spent.
    public func acquireAll(_ permits: [Permit], priority: Priority = .normal) async throws -> Decision {
        guard (1...Self.maximumPermits).contains(permits.count) else {
            throw MillraceClientError(
                .tooManyPermits, "\(permits.count) permits at once: ask for 1 to \(Self.maximumPermits) at a time")
        }
        // All permits are checked before anything is spent: a request that can never pass must not cost anything.
        var wanted: [(permit: Gathering.Permit, drift: DriftBound)] = []
        for permit in permits {
            wanted.append(
                try await self.permit(
                    permit.rule, key: permit.key, plan: permit.plan, cost: Int64(permit.cost), priority: priority))
        }
        let gathering = try await gather(wanted.map(\.permit), drift: wanted[0].drift)
        let (index, decision) = gathering.finish(on: path, now: path.clock())
        return Decision(rule: permits[index].rule, core: decision)
    }

    /// Gathers permits from this client's allowances, or else from the cluster.
    func gather(_ permits: [Gathering.Permit], drift: DriftBound) async throws -> Gathering {
        var gathering = Gathering(permits, from: path, drift: drift, now: path.clock())
        do {
            try await withThrowingTaskGroup(of: (Int, DecidedRequest).self) { group in
                for i in gathering.missing {
                    let request = gathering.request(for: i, number: 0)
                    group.addTask { (i, try await self.ask(request)) }
                }
                for try await (i, answer) in group { gathering.answer(i, answer.decision, answer.span) }
            }
        } catch {
            // The tokens gathered so far are put back. Those still in flight are lost.
            gathering.giveUp(on: path, now: path.clock())
            throw error
        }
        return gathering
    }
}
