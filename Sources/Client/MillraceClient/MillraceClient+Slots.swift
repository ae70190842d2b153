import MillraceLimiterCore
import MillraceSlots
import MillraceSystemTime
import Synchronization

extension MillraceClient {
    /// Permission to run one piece of concurrent work, taken by ``withSlot(_:key:client:within:_:)``.
    public struct Slot: Sendable {
        /// The slot's number, starting at 0. No two callers of a key have the same number at a time.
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
        // Use a separate task, so that losing the slot cancels only the work.
        async let result = held.work { try await body(held.slot) }
        return try await result
    }

    /// Takes a slot for work that must stay in the current task, or does not fit into a closure.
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
        -> SlotCache.Lease
    {
        if lookup.directory == nil { try await waitForFirstRules() }
        try validate(rule, key: key)
        guard client.utf8.count <= Concurrency.maximumClientBytes else {
            throw MillraceClientError(
                .invalidKey,
                "the client's name has \(client.utf8.count) bytes: use at most \(Concurrency.maximumClientBytes)")
        }
        let wait = min(max(0, time.nanoseconds), Rule.maximumDelay)
        let place = SlotCache.Place(rule: rule, key: key, client: client)
        if let lease = driver.slotCache.withLock({ $0.take(place, now: SystemClock.now()) }) {
            path.count(RuleDecisions(allowed: 1), ofRule: rule)
            return lease
        }
        let deadline = SystemClock.now() + wait
        var generator = SystemRandomNumberGenerator()
        repeat {
            let id = SlotID(from: &generator)
            var lease: SlotCache.Lease?
            driver.slotCache.withLock { $0.expect(id) }
            defer { if lease == nil { driver.slotCache.withLock { $0.forget(id) } } }
            lease = try await claim(id, of: place, until: deadline)
            if let lease { return lease }
        } while SystemClock.now() < deadline + configuration.requestTimeout.nanoseconds * 2
        throw MillraceClientError(
            .notAvailable, "no node could hand out a slot in time: check that a majority of the nodes is up")
    }

    /// Asks one node for a slot; nil if the caller should ask again.
    private func claim(_ id: SlotID, of place: SlotCache.Place, until deadline: ClockTime) async throws
        -> SlotCache.Lease?
    {
        let (rule, key, client) = (place.rule, place.key, place.client)
        let sent = SystemClock.now()
        let wait = max(0, deadline - sent)
        let timeout = wait + 2 * configuration.requestTimeout.nanoseconds
        let span = ClientSpan(slotOf: rule)
        let answer = try await span.endingIfThrown {
            try await ask(.take(id, rule: rule, key: key, client: client, wait: wait), timeout: timeout)
        }
        span.end(answer)
        switch answer {
        case .granted(let number, let generation, let left, _):
            let lease = SlotCache.Lease(
                id: id, slot: number, generation: generation, place: place, end: sent + max(0, left),
                now: SystemClock.now())
            guard lease.duration > 0 else {
                // The answer came after the end of the lease. Somebody else may have the slot by now.
                driver.submit(.giveBack(id))
                return nil
            }
            return lease
        case .refused(.forgotten): return nil
        case .refused(.noSlots):
            throw MillraceClientError(
                .unknownRule, "the rule '\(rule)' limits no slots: give it a field 'concurrency'")
        case .refused, .givenBack, .unknown:
            throw MillraceClientError(
                .noFreeSlot,
                "all slots of '\(String(decoding: key, as: UTF8.self))' under the rule '\(rule)' are taken: try again later, or wait for longer"
            )
        case .unavailable(.overloaded): throw MillraceClientError.tooManySlotRequests
        case .unavailable(let cause):
            throw MillraceClientError(
                .notAvailable,
                "the cluster could not hand out a slot in time (\(cause)): check that a majority of the nodes is up")
        }
    }

    func ask(_ request: SlotRequest, timeout: Int64) async throws -> SlotAnswer {
        try Task.checkCancellation()
        let number = slotWaiters.makeNumber()
        let answer = await slotWaiters.wait(for: number) { [failsOpen = FailOpen.isSet] in
            driver.submit(.ask(request, number: number, timeout: timeout, failsOpen: failsOpen))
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
