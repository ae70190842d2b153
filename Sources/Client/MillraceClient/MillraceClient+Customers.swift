import MillraceLimiterCore

// The changes of a customer's life: a trial, an upgrade, a downgrade, a refund, and the end.

extension MillraceClient {
    /// When a key's plan ends by itself.
    public enum PlanEnd: Sendable, Hashable {
        /// So long after the change.
        case after(Duration)
        /// At this time by the cluster's clock, in seconds since 1970. It must be in the future.
        case at(unixTime: Int)
        /// When the current window of the key's longest quota ends.
        case windowEnd

        var core: MillraceLimiterCore.PlanEnd.Time {
            switch self {
            case .after(let time): .after(time.nanoseconds)
            case .at(let seconds): .at((Amount(Int64(seconds)) * 1_000_000_000).value)
            case .windowEnd: .windowEnd
            }
        }
    }

    /// Stores a plan for a key, and makes the changes that come with it in the same step. See ``reset(_:key:)``.
    ///
    /// ```swift
    /// try await client.setPlan("api", key: user, to: "trial", until: .after(.seconds(14 * 86_400)), then: "free")
    /// try await client.setPlan("api", key: user, to: "pro", startDay: 20, newWindow: true, idempotencyKey: "order-7")
    /// ```
    ///
    /// - Parameters:
    ///   - rule: The name of the rule.
    ///   - key: The key.
    ///   - plan: The plan; nil removes the stored one. It replaces any end that was planned before.
    ///   - until: When the plan ends by itself; nil if it lasts.
    ///   - then: The plan that is stored from then on; nil if none is.
    ///   - thenNewWindow: Whether a new window begins at that end. With nil, one does, unless it is `windowEnd`.
    ///   - startDay: The day on which the key's months begin; nil keeps the one that it has.
    ///   - newWindow: Whether the key's open windows end now, and whole ones begin. The ended ones stay on the bill.
    ///   - idempotencyKey: A repeat with the same one changes nothing. Use one if you repeat a call with `newWindow`.
    @_disfavoredOverload
    public func setPlan(
        _ rule: String, key: String, to plan: String?, until: PlanEnd? = nil, then: String? = nil,
        thenNewWindow: Bool? = nil, startDay: Int? = nil, newWindow: Bool = false, idempotencyKey: String? = nil
    ) async throws {
        let one: KeyChange = .plan(
            rule, key: key, to: plan, until: until, then: then, thenNewWindow: thenNewWindow, startDay: startDay,
            newWindow: newWindow)
        try await change([one], idempotencyKey: idempotencyKey)
    }

    /// Lets the plan that a key has now end by itself; nil cancels a planned end. See ``reset(_:key:)``.
    ///
    /// `then` is the plan that is stored from then on; nil if none is. A downgrade when the paid month is over:
    ///
    /// ```swift
    /// try await client.setPlanEnd("api", key: user, until: .windowEnd, then: "free")
    /// ```
    ///
    /// `plan` is the plan that the key's requests name, if they name one. At any end but `windowEnd`, a new window
    /// begins, unless `thenNewWindow` is false.
    public func setPlanEnd(
        _ rule: String, key: String, plan: String? = nil, until: PlanEnd?, then: String? = nil,
        thenNewWindow: Bool? = nil, idempotencyKey: String? = nil
    ) async throws {
        var actions: [KeyRequest.Action] = [.until(until?.core, then: then)]
        if let thenNewWindow { actions.append(thenNewWindow ? .thenNewWindow : .thenSameWindow) }
        try await send(actions, rule, key: key, plan: plan, id: CallIdentity.given(idempotencyKey))
    }

    /// Sets the most overage that a key may use in a window; nil removes its cap. See ``reset(_:key:)``.
    ///
    /// A cap only lowers the overage that the key's plan allows, and it stays when the plan changes.
    public func setCap(_ rule: String, key: String, to cap: Int?, idempotencyKey: String? = nil) async throws {
        try await send([.cap(cap.map { Int64($0) })], rule, key: key, id: CallIdentity.given(idempotencyKey))
    }

    /// Ends a key's open windows now, and begins whole ones. Its plan stays. See ``reset(_:key:)``.
    ///
    /// Unlike a reset, it leaves the key's rate and block as they are. `startDay` is the day on which the key's
    /// months begin from now on; nil keeps the one that it has.
    public func beginNewWindow(
        _ rule: String, key: String, plan: String? = nil, startDay: Int? = nil, idempotencyKey: String? = nil
    ) async throws {
        var actions: [KeyRequest.Action] = [.newWindow]
        if let startDay { actions.insert(.startDay(startDay), at: 0) }
        try await send(actions, rule, key: key, plan: plan, id: CallIdentity.given(idempotencyKey))
    }

    /// Takes `cost` tokens off a key's current windows, as for a call that your service has failed. Returns how many
    /// came off, which is fewer if the key has spent fewer. See ``reset(_:key:)``.
    ///
    /// ```swift
    /// let returned = try await client.refund("api", key: user, cost: 5, idempotencyKey: "refund-7")
    /// ```
    ///
    /// The overage falls first, and then credits come back. The rate gets nothing. Each call refunds once, although the
    /// client repeats it if no answer comes. A repeat of your own with the same `idempotencyKey` refunds nothing, and
    /// returns the first number.
    @discardableResult
    public func refund(_ rule: String, key: String, plan: String? = nil, cost: Int = 1, idempotencyKey: String? = nil)
        async throws -> Int
    {
        let answer: KeyAnswer = try await send(
            [.refund(Int64(cost))], rule, key: key, plan: plan, id: CallIdentity.given(idempotencyKey))
        guard case .refunded(let tokens, _) = answer else { throw MillraceClientError.outcomeUnknown }
        return Int(tokens)
    }

    /// Erases a key: its usage in all windows, its plan, terms, credits and block, and its name in notices and in the
    /// history. Export its usage first if you have yet to bill it. See ``reset(_:key:)``.
    ///
    /// A later request for the key makes a new one.
    public func deleteKey(_ rule: String, key: String, idempotencyKey: String? = nil) async throws {
        try await send([.erase], rule, key: key, id: CallIdentity.given(idempotencyKey))
    }
}
