import MillraceLimiterCore
import Synchronization

// The calls that are safe to repeat. They are overloads, because the others must keep their signatures.

extension MillraceClient {
    /// Does the same as ``tryAcquire(_:key:cost:priority:)``, but counts once however often it is repeated.
    ///
    /// ```swift
    /// let decision = try await client.tryAcquire("api", key: customer.id, idempotencyKey: job.id)
    /// ```
    ///
    /// It always asks the cluster, and is billed only if it is allowed: see <doc:Billing>. After an outcome of
    /// `unavailable`, you can repeat it unchanged, from any process. The id has 1 to 255 bytes. Never take it from a
    /// visitor: one id would buy endless requests. Throws
    /// ``MillraceClientError/Code/idempotencyKeyReused`` if another call or cost has succeeded under it.
    public func tryAcquire(
        _ rule: String, key: String, plan: String? = nil, cost: Int = 1, priority: Priority = .normal,
        idempotencyKey: String
    ) async throws -> Decision {
        try await ask(
            rule, key: key, plan: plan, cost: Int64(cost), priority: priority, maximumWait: nil,
            id: CallIdentity(idempotencyKey))
    }

    /// Does the same as ``acquire(_:key:cost:priority:within:)``, but counts once however often it is repeated.
    public func acquire(
        _ rule: String, key: String, plan: String? = nil, cost: Int = 1, priority: Priority = .normal,
        within time: Duration, idempotencyKey: String
    ) async throws -> Decision {
        try await acquire(
            rule, key: key, plan: plan, cost: cost, priority: priority,
            wait: min(max(0, time.nanoseconds), Rule.maximumDelay), id: CallIdentity(idempotencyKey))
    }

    /// Does the same as ``acquireAll(_:priority:)``, but counts once however often it is repeated.
    public func acquireAll(_ permits: [Permit], priority: Priority = .normal, idempotencyKey: String) async throws
        -> Decision
    {
        try await acquireAll(permits, priority: priority, details: true, id: CallIdentity(idempotencyKey))
    }

    /// Does the same as ``reserve(_:key:cost:priority:for:)``, but a repeat gets the first call's reservation.
    ///
    /// That keeps its first time limit, and ends as soon as any of its handles is committed or cancelled.
    /// After a cancel, a repeat reserves anew. After any other end, it throws `alreadySettled`, since further work
    /// could not be billed. So give new work a new id.
    public func reserve(
        _ rule: String, key: String, plan: String? = nil, cost: Int, priority: Priority = .normal, for time: Duration,
        idempotencyKey: String
    ) async throws -> ReserveResult {
        try await reserve(
            [Permit(rule, key: key, plan: plan, cost: cost)], isList: false, priority: priority, life: .named(time),
            once: CallIdentity(idempotencyKey))
    }

    /// Does the same as ``charge(_:key:cost:)``, but counts once however often it is repeated.
    public func charge(_ rule: String, key: String, plan: String? = nil, cost: Int, idempotencyKey: String) async throws
        -> ChargeResult
    {
        try await charge(rule, key: key, plan: plan, cost: cost, id: CallIdentity(idempotencyKey))
    }

    /// Finds the bucket of a call that may repeat one which has passed before its rule changed.
    func permit(
        _ rule: String, key: String, plan: String?, cost: Int64, priority: Priority, id: CallIdentity?
    ) async throws -> JointCall.Permit {
        do {
            return try await permit(rule, key: key, plan: plan, cost: cost, priority: priority)
        } catch let error as MillraceClientError where [.unknownPlan, .costAboveBurst].contains(error.code) {
            guard id != nil else { throw error }
            let plan: String? = error.code == .unknownPlan ? nil : plan
            var found: JointCall.Permit = try await permit(rule, key: key, plan: plan, cost: 0, priority: priority)
            (found.bucket.isForRepeats, found.cost) = (true, cost)
            return found
        }
    }

    /// Whether the client may give a call an id of its own. A call with an id waits for the log, which a guard that
    /// passes calls without the cluster does not want.
    func mayMakeID(for bucket: RequestedBucket) -> Bool {
        guard bucket.isAccount, let directory = lookup.directory, !directory.staysWithOwners(bucket) else {
            return false
        }
        return bucket.onIsolation == .deny || directory.isMetered(bucket)
    }

    /// A new id for an acquire under a meter; nil for any other. A call under a very slow rate gets none, since its
    /// refusals need no node without it.
    func automaticID(for permits: [JointCall.Permit]) throws(MillraceClientError) -> CallIdentity? {
        guard permits.contains(where: { $0.cost > 0 && $0.bucket.isAccount }),
            lookup.directory?.isMetered(permits) == true
        else { return nil }
        return try CallIdentity()
    }

    /// Whether a call that may be undone should have an id: a quota counts it, or it needs the log anyway.
    package func isWorthUndoing(_ permits: [Permit]) async throws -> Bool {
        if lookup.directory == nil { try await waitForFirstRules() }
        return permits.contains { permit in
            guard let (bucket, _) = lookup.bucket(rule: permit.rule, key: permit.key) else { return false }
            if permits.count > 1, bucket.onIsolation == .deny, !bucket.isShadow { return true }
            return mayMakeID(for: bucket) && lookup.directory?.policy(of: bucket)?.periods.isEmpty == false
        }
    }

    /// Throws what is wrong with such a permit if its call was no repeat.
    func validate(
        repeat decision: MillraceLimiterCore.Decision, about permit: JointCall.Permit, of rule: String, plan: String?
    )
        throws(MillraceClientError)
    {
        guard permit.bucket.isForRepeats, !decision.isReplayed, decision.outcome != .unavailable else { return }
        try validate(rule, key: String(decoding: permit.key, as: UTF8.self), plan: plan)
        throw .costAboveBurst(permit.cost, permit.bucket, rule: rule)
    }

    /// Adds tokens to a key's current windows, or with `lasting`, to its credits. See ``reset(_:key:)``.
    ///
    /// Credits are spent once the quota with the longest period is used up, and outlive windows, plans and resets.
    /// With `lasting`, a negative number takes credits back, but never below zero. Repeats with the same
    /// `idempotencyKey`, such as a payment's number, change nothing for a week at least.
    @_disfavoredOverload
    public func grant(
        _ rule: String, key: String, plan: String? = nil, tokens: Int, lasting: Bool = false,
        idempotencyKey: String? = nil
    ) async throws {
        try await send(
            [lasting ? .credit(Int64(tokens)) : .grant(Int64(tokens))], rule, key: key, plan: plan,
            id: CallIdentity.given(idempotencyKey))
    }

    /// Does the same as ``reset(_:key:)``, but a repeat does not give the key yet another new window.
    public func reset(_ rule: String, key: String, idempotencyKey: String) async throws {
        try await send([.reset], rule, key: key, id: CallIdentity(idempotencyKey))
    }

    // MARK: The client's own repeats

    /// What has become of one attempt.
    enum Attempt<Answer> {
        case answered(Answer)
        /// The node has not taken it, perhaps because of its id.
        case notTaken(Answer)
        /// It may still count.
        case unknown(Answer)

        var answer: Answer {
            switch self {
            case .answered(let answer), .notTaken(let answer), .unknown(let answer): answer
            }
        }
    }

    /// The pauses before repeats. Together they outlast an election.
    private static let pauses: [Duration] = [.milliseconds(100), .seconds(1)]

    /// Makes a call, and repeats it while its outcome is unknown, if it has an id. With `makesID`, a call without one
    /// gets one, unless the client has never had a node.
    func once<Answer>(
        by given: CallIdentity?, makesID: Bool, _ attempt: (CallIdentity?) async throws -> Attempt<Answer>
    ) async throws -> Answer {
        let connections: Int = driver.connections.withLock { $0 }
        guard given != nil || makesID && connections > 0 else { return try await attempt(nil).answer }
        let id: CallIdentity = try given ?? CallIdentity()
        let first: Attempt<Answer> = try await attempt(id)
        // Over another connection, an earlier copy may have reached the log.
        if given == nil, case .notTaken = first, driver.connections.withLock({ $0 }) == connections {
            return try await attempt(nil).answer
        }
        guard case .unknown = first else { return first.answer }
        for pause in Self.pauses {
            try await Task.sleep(for: pause)
            if case .answered(let answer) = try await attempt(id) { return answer }
        }
        return first.answer
    }
}
