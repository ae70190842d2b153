import MillraceLimiterCore
import MillraceSystemTime

extension MillraceClient {
    /// Where one key of a rule stands.
    public struct KeyState: Sendable, Hashable {
        /// The key's plan; nil for the rule's own limits.
        public let plan: String?
        /// Whether that plan is stored for the key.
        public let isPlanStored: Bool
        /// How much longer the key is blocked, by this machine's wall clock; nil if it is not blocked.
        public let blockedFor: Duration?
        /// The tokens that a request could take now; nil if there is no limit.
        public let remaining: Int?
        /// The rate, then the quotas. An unlimited plan has none.
        public let limits: [LimitState]
        /// The credits that are left.
        public let credits: Int
        /// The overage of the current window; nil unless the key's plan allows overage.
        public var overage: Int? { limits.compactMap(\.overage).first }
        /// The most overage that the key may use in a window, if it has a cap of its own.
        public let cap: Int?
        /// How long until the key's plan ends by itself, by this machine's wall clock; nil if no end is planned.
        public let planEndsIn: Duration?
        /// The plan that is stored at that end; nil if none is, or if no end is planned.
        public let nextPlan: String?

        init(_ core: MillraceLimiterCore.KeyState, wall: Int64) {
            (plan, isPlanStored) = (core.plan, core.isPlanStored)
            blockedFor = core.blockedUntil.map { .nanoseconds(max($0, wall) - wall) }
            remaining = core.remaining.map { Int($0) }
            credits = Int(core.terms.credits)
            cap = core.terms.cap.map { Int($0) }
            planEndsIn = core.planEnd.map { .nanoseconds(max($0.until, wall) - wall) }
            nextPlan = core.planEnd?.then
            limits = core.limits.map(LimitState.init)
        }
    }

    /// Shows a key's plan, its block, and its usage in this window and in the one before.
    ///
    /// `plan` is the plan that the key's requests name, if they name one.
    public func keyState(_ rule: String, key: String, plan: String? = nil) async throws -> KeyState {
        guard case .done(let state?) = try await send([.show], rule, key: key, plan: plan) else {
            throw MillraceClientError(.notAvailable, "the key's state could not be read in time: try again")
        }
        return KeyState(state, wall: SystemClock.wall())
    }

    /// Lets a key start again: fills its rate, begins new windows, and ends its block.
    ///
    /// What the key has used stays on the bill; ``refund(_:key:plan:cost:idempotencyKey:)`` takes tokens off. Its plan,
    /// terms and credits stay too.
    ///
    /// ```swift
    /// guard try await client.tryAcquire("login", key: name).isAllowed else { throw LockedOut() }
    /// try await check(password, of: name)
    /// try await client.reset("login", key: name)
    /// ```
    ///
    /// When this or any other change of a key returns, it survives any crash and acts in this client. It acts in all
    /// other connected clients and nodes within a second. If the nodes ask for tokens, the client's needs the scope
    /// `keys:PREFIX` or `admin`.
    ///
    /// After ``MillraceClientError/Code/outcomeUnknown`` or a `CancellationError`, the change may still take effect.
    /// After any other error, nothing has changed.
    public func reset(_ rule: String, key: String) async throws { try await send([.reset], rule, key: key) }

    /// Refuses all requests of a key for `time` from now, in place of any earlier block. See ``reset(_:key:)``.
    public func block(_ rule: String, key: String, for time: Duration) async throws {
        try await send([.block(time.nanoseconds)], rule, key: key)
    }

    /// Ends a key's block. Its usage stays. See ``reset(_:key:)``.
    public func unblock(_ rule: String, key: String) async throws { try await send([.block(nil)], rule, key: key) }

    /// Stores a plan for a key; nil removes the stored one. See ``reset(_:key:)``.
    ///
    /// The window's count goes on, and what the key has used so far is billed under the plan that has counted it. A
    /// key that leaves a trial begins a new window, and one that leaves its stored plan loses its own quotas.
    public func setPlan(_ rule: String, key: String, to plan: String?) async throws {
        try await send([.plan(plan)], rule, key: key)
    }

    /// Adds tokens to the current window of each of a key's quotas. See ``reset(_:key:)``.
    ///
    /// `plan` is the plan that the key's requests name, if they name one. Each call adds tokens once, although the
    /// client repeats it if no answer comes. To repeat it yourself, use
    /// ``grant(_:key:plan:tokens:lasting:idempotencyKey:)``.
    public func grant(_ rule: String, key: String, plan: String? = nil, tokens: Int) async throws {
        try await send([.grant(Int64(tokens))], rule, key: key, plan: plan)
    }

    /// Makes one request with these actions for a key. Throws unless it has succeeded, or only reads.
    @discardableResult
    func send(
        _ actions: [KeyRequest.Action], _ rule: String, key: String, plan: String? = nil, id: CallIdentity? = nil
    ) async throws -> KeyAnswer {
        try await send([KeyChange(rule: rule, key: key, actions: actions)], plan: plan, id: id)
    }

    private func request(for change: KeyChange, plan: String?) throws(MillraceClientError) -> KeyRequest {
        let (rule, key): (String, String) = (change.rule, change.key)
        try validate(rule, key: key, plan: plan)
        for action in change.actions {
            switch action {
            case .plan(let stored), .until(_, let stored): try validate(rule, key: key, plan: stored)
            default: break
            }
        }
        // Only a node can tell whether a secret key is misspelt, so it gets the key and not the fingerprint.
        let name: [UInt8] = Array(key.utf8)
        return KeyRequest(rule: rule, items: change.actions.map { KeyRequest.Item(key: name, action: $0) }, plan: plan)
    }

    /// The same for the changes of several keys.
    @discardableResult
    func send(_ changes: [KeyChange], plan: String? = nil, id: CallIdentity?) async throws -> KeyAnswer {
        if lookup.directory == nil { try await waitForFirstRules() }
        let request = KeyRequest(together: try changes.map { try self.request(for: $0, plan: plan) })
        if let fault: String = request.fault { throw MillraceClientError(.refused, fault) }
        let span = ClientSpan(request)
        let answer: KeyAnswer = try await span.endingIfThrown {
            let answer: KeyAnswer = try await submit(request, id: id)
            try self.check(answer, to: request)
            return answer
        }
        span.end()
        return answer
    }

    private func submit(_ request: KeyRequest, id: CallIdentity?) async throws -> KeyAnswer {
        // These must not happen twice, so the client repeats them only with an id.
        let needsID: Bool = request.parts.flatMap(\.items).contains { item in
            switch item.action {
            case .grant, .credit, .refund, .newWindow, .erase: true
            default: false
            }
        }
        var request: KeyRequest = request
        return try await once(by: id, makesID: needsID) { id in
            (request.idempotencyKey, request.note) = (id?.key, id?.note)
            let answer: KeyAnswer = try await submit(request)
            if case .unavailable = answer { return .notTaken(answer) }
            return answer == .unknown ? .unknown(answer) : .answered(answer)
        }
    }

    private func submit(_ request: KeyRequest) async throws -> KeyAnswer {
        try Task.checkCancellation()
        let number: UInt64 = driver.keyWaiters.makeNumber()
        let answer: KeyAnswer? = await driver.keyWaiters.wait(for: number) { driver.submit(request, number: number) }
        driver.keyWaiters.forget(number)
        if let answer { return answer }
        try Task.checkCancellation()
        // The client has stopped, perhaps after it had sent the request.
        return .unknown
    }

    private func check(_ answer: KeyAnswer, to request: KeyRequest) throws(MillraceClientError) {
        switch answer {
        case .done, .replayed, .listed, .refunded: break
        case .conflict: throw .reusedKey
        case .noSuchRule:
            let others: [String] = lookup.directory?.rules.map(\.rule.name).filter { $0 != request.rule } ?? []
            throw .unknownRule(request.rule, known: others)
        case .refused(let reason): throw MillraceClientError(.refused, reason)
        case .unavailable(let reason): throw MillraceClientError(.notAvailable, reason)
        case .unknown: if !request.isReadOnly { throw .outcomeUnknown }
        }
    }
}
