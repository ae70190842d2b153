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
        let deadline = ContinuousClock.now + .nanoseconds(wait)
        var generator = SystemRandomNumberGenerator()
        repeat {
            let id = SlotID(from: &generator)
            var lease: SlotShelf.Lease?
            shelf.expect(id)
            defer { if lease == nil { shelf.forget(id) } }
            lease = try await claim(id, of: place, until: deadline)
            if let lease { return lease }
        } while ContinuousClock.now < deadline + configuration.patience * 2
        throw MillraceClientError(
            .notAvailable, "no node could hand out a slot in time: check that a majority of the nodes is up")
    }

    /// Asks one node for a slot; nil if the caller should ask again.
    private func claim(_ id: SlotID, of place: SlotShelf.Place, until deadline: ContinuousClock.Instant) async throws
        -> SlotShelf.Lease?
    {
        let (rule, key, client) = (place.rule, place.key, place.client)
        let sent = ContinuousClock.now
        let wait = max(Duration.zero, deadline - sent).nanoseconds
        let patience = wait + 2 * configuration.patience.nanoseconds
        let span = ClientSpan(slotOf: rule)
        let answer = try await span.endingIfThrown {
            try await ask(.take(id, rule: rule, key: Array(key.utf8), client: client, wait: wait), patience: patience)
        }
        span.end(answer)
        switch answer {
        case .granted(let number, let generation, let lease):
            let end = sent + .nanoseconds(lease)
            let left = end - ContinuousClock.now
            guard left > .zero else {
                // The answer came after the end of the lease. Somebody else may have the slot by now.
                driver.submit(.giveBack(id))
                return nil
            }
            return SlotShelf.Lease(
                id: id, slot: Slot(number: number, generation: generation), place: place, end: end, duration: left)
        case .refused(.forgotten): return nil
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
