import LimiterCore
import Slots

extension MillraceClient {
    /// The right to be in progress, which ``withSlot(_:key:client:within:_:)`` has taken.
    public struct Slot: Sendable {
        /// From 0. No two callers of a key have the same number at a time.
        public let number: Int
        /// Grows with every caller of the same slot. A service that remembers the highest one can refuse a caller that
        /// was paused for longer than its lease.
        public let generation: UInt64

        /// Makes a slot, for stand-ins.
        public init(number: Int, generation: UInt64) {
            self.number = number
            self.generation = generation
        }
    }

    /// Runs `body` while it has one of the slots that the rule's `concurrency` allows for the key.
    ///
    /// ```swift
    /// let image = try await client.withSlot("render", key: "gpu", client: tenant) { _ in
    ///     try await renderer.render(scene)
    /// }
    /// ```
    ///
    /// The call waits until there is a free slot, at most for `time`. Callers with the same `client` share the slots
    /// with those of other clients, by the weights of the rule. The slot's lease is renewed while `body` runs. If no
    /// node can renew it, `body` is cancelled before the lease ends, and the call throws
    /// ``MillraceClientError/Code/slotLost``.
    ///
    /// Throws ``MillraceClientError/Code/noFreeSlot`` if there was none in time, and whatever `body` throws.
    public func withSlot<Result: Sendable>(
        _ rule: String, key: String, client: String = "", within time: Duration = .seconds(60),
        _ body: @escaping @Sendable (Slot) async throws -> Result
    ) async throws -> Result {
        let held = try await takeSlot(rule, key: key, client: client, within: time)
        // A task of its own: if the slot is lost, only the work is cancelled.
        async let result = held.work { try await body(held.slot) }
        return try await result
    }

    /// Takes a slot for work that another task cannot do, or that no closure can hold.
    ///
    /// ```swift
    /// let held = try await client.takeSlot("render", key: "gpu")
    /// let other = try await held.work { try await renderer.render(scene) }
    /// ```
    public func takeSlot(
        _ rule: String, key: String, client: String = "", within time: Duration = .seconds(60)
    ) async throws -> HeldSlot {
        let keeper = SlotKeeper(try await take(rule, key: key, client: client, within: time), of: self)
        return HeldSlot(keeper.slot, keeper: Task { try await keeper.run() }) { keeper.end() }
    }

    private func take(_ rule: String, key: String, client: String, within time: Duration) async throws
        -> SlotShelf.Lease
    {
        if lookup.directory == nil { try await waitUntilReady() }
        try validate(rule, key: key)
        let wait = min(max(0, time.nanoseconds), Rule.maximumDelay)
        let place = SlotShelf.Place(rule: rule, key: key, client: client)
        if let lease = shelf.take(place, now: .now) { return lease }
        var generator = SystemRandomNumberGenerator()
        let id = SlotID(from: &generator)
        let connection = shelf.connection
        let sent = ContinuousClock.now
        let patience = wait + 2 * configuration.patience.nanoseconds
        let span = ClientSpan(slotOf: rule)
        let answer = try await span.endingIfThrown {
            try await ask(.take(id, rule: rule, key: Array(key.utf8), client: client, wait: wait), patience: patience)
        }
        span.end(answer)
        switch answer {
        case .granted(let number, let generation, let lease):
            return SlotShelf.Lease(
                id: id, slot: Slot(number: number, generation: generation), place: place,
                end: sent + .nanoseconds(lease),
                duration: sent + .nanoseconds(lease) - .now, connection: connection)
        case .refused(.noSlots):
            throw MillraceClientError(
                .unknownRule, "the rule '\(rule)' limits no slots: give it a field 'concurrency'")
        case .refused, .givenBack, .unknown:
            throw MillraceClientError(
                .noFreeSlot,
                "all slots of '\(key)' under the rule '\(rule)' are taken: try again later, or wait for longer")
        case .unavailable(let cause):
            throw MillraceClientError(
                .notAvailable,
                "the cluster could not hand out a slot in time (\(cause)): check that a majority of the nodes is up")
        }
    }

    func ask(_ request: SlotRequest, patience: Int64) async throws -> SlotAnswer {
        try Task.checkCancellation()
        let number = slotWaiters.makeNumber()
        let answer = await slotWaiters.wait(for: number) {
            driver.submit(.ask(request, number: number, patience: patience))
        }
        slotWaiters.forget(number)
        guard let answer else {
            driver.submit(.withdraw(number: number))
            try Task.checkCancellation()
            throw MillraceClientError.stopped
        }
        return answer
    }
}
