import MillraceLimiterCore
import Synchronization

extension MillraceClient {
    /// The answer of ``reserve(_:key:cost:priority:for:)``.
    public enum ReserveResult: Sendable {
        /// The tokens are held until they are committed or cancelled, or until the reservation expires.
        case reserved(Reservation)
        /// There were not enough tokens, or the cluster could not be asked.
        case refused(Decision)
    }

    /// What a reservation bills if it is never ended, for example because its process has died.
    public enum OnExpiry: Sendable, Hashable {
        /// All of its tokens.
        case all
        /// The last progress that the cluster has heard, beginning at 0. This is the default.
        case progress
    }

    /// Holds `cost` tokens for work whose cost is known only afterwards, such as the tokens of a language model or the
    /// bytes of a response.
    ///
    /// ```swift
    /// switch try await client.reserve("model-tokens", key: tenant, cost: 4_000, for: .seconds(60)) {
    /// case .refused(let decision):
    ///     throw TooManyRequests(retryAfter: decision.retryAfter)
    /// case .reserved(let reservation):
    ///     let answer = try await model.complete(prompt, maximumTokens: 4_000)
    ///     try reservation.commit(answer.tokens)
    /// }
    /// ```
    ///
    /// After `time`, the tokens go back, except for the reservation's progress. A later commit still bills its number.
    /// At most `maximumReservations` reservations may be open. Without any `time` left, it takes nothing and throws
    /// `reservationExpired`.
    public func reserve(
        _ rule: String, key: String, cost: Int, priority: Priority = .normal, for time: Duration
    ) async throws -> ReserveResult {
        try await reserve(rule, key: key, plan: nil, cost: cost, priority: priority, for: time)
    }

    /// Does the same as ``reserve(_:key:cost:priority:for:)``, by the limits of a plan.
    public func reserve(
        _ rule: String, key: String, plan: String?, cost: Int, priority: Priority = .normal, for time: Duration
    ) async throws -> ReserveResult {
        try await reserve(
            [Permit(rule, key: key, plan: plan, cost: cost)], isList: false, priority: priority, life: .named(time),
            once: nil)
    }

    /// Holds the tokens of all permits, or of none.
    ///
    /// ```swift
    /// let permits: [MillraceClient.Permit] = [
    ///     .init("model-tokens", key: user, cost: 4_000), .init("cents", key: team, cost: 120),
    /// ]
    /// if case .reserved(let reservation) = try await client.reserveAll(permits, for: .seconds(60)) {
    ///     let answer = try await model.complete(prompt, maximumTokens: 4_000)
    ///     try reservation.commit([answer.tokens, answer.cents])
    /// }
    /// ```
    ///
    /// There may be ``maximumPermits`` permits, and each needs at least 1 token. All else is as in
    /// ``reserve(_:key:cost:priority:for:)``. A repeat with the same `idempotencyKey` gets the first reservation.
    public func reserveAll(
        _ permits: [Permit], priority: Priority = .normal, for time: Duration, idempotencyKey: String? = nil
    ) async throws -> ReserveResult {
        try await reserve(
            permits, isList: true, priority: priority, life: .named(time), once: CallIdentity.given(idempotencyKey))
    }

    /// Holds `cost` tokens for as long as you keep the reservation open, up to an hour.
    ///
    /// The client renews it in the background. If your process dies, it expires within a minute. Without an
    /// `idempotencyKey`, the client makes one. All else is as in ``reserve(_:key:cost:priority:for:)``.
    public func reserve(
        _ rule: String, key: String, plan: String? = nil, cost: Int, priority: Priority = .normal,
        onExpiry: OnExpiry = .progress, idempotencyKey: String? = nil, labels: [String: String] = [:]
    ) async throws -> ReserveResult {
        try await reserve(
            [Permit(rule, key: key, plan: plan, cost: cost)], isList: false, priority: priority, life: .renewed(),
            once: CallIdentity(idempotencyKey, labels: labels), onExpiry: onExpiry, labels: labels)
    }

    /// Does the same as ``reserve(_:key:plan:cost:priority:onExpiry:idempotencyKey:labels:)``, for all permits or none.
    public func reserveAll(
        _ permits: [Permit], priority: Priority = .normal, onExpiry: OnExpiry = .progress,
        idempotencyKey: String? = nil, labels: [String: String] = [:]
    ) async throws -> ReserveResult {
        try await reserve(
            permits, isList: true, priority: priority, life: .renewed(),
            once: CallIdentity(idempotencyKey, labels: labels), onExpiry: onExpiry, labels: labels)
    }

    /// The call that has asked for a reservation, with the text of its idempotency key.
    private struct SentReservation {
        var call: Call
        var name: String?
        var answer: Call.Answer
    }

    func reserve(
        _ permits: [Permit], isList: Bool, priority: Priority, life: ReservationLife, once: CallIdentity?,
        onExpiry: OnExpiry = .progress, labels: [String: String] = [:]
    )
        async throws -> ReserveResult
    {
        guard openReservations.add(1, ordering: .relaxed).newValue <= configuration.maximumReservations else {
            openReservations.subtract(1, ordering: .relaxed)
            throw MillraceClientError(
                .tooManyReservations,
                "\(configuration.maximumReservations) reservations are open: commit or cancel some, or raise maximumReservations"
            )
        }
        var isMade = false
        // A successful reservation frees its own place.
        defer { if !isMade { openReservations.subtract(1, ordering: .relaxed) } }
        let wanted: [JointCall.Permit] = try await resolve(permits, priority: priority, id: once)
        if permits.contains(where: { $0.cost == 0 }) {
            throw MillraceClientError(.invalidCost, "a reservation needs at least 1 token, not 0")
        }
        let time: Int64 = life.first.nanoseconds
        if time <= 0 {
            throw MillraceClientError(
                .reservationExpired, "nothing was reserved: the time must be above 0, not \(life.first)")
        }
        let (id, deadline) = (UInt64.random(in: 1 ... .max), path.clock() + life.longest)
        let plain: Call = Call(reserving: wanted, id: id, life: time).billingProgress(onExpiry == .progress)
        // With an id, only the log keeps the reservation, and one that gets no answer is undone.
        let makesID: Bool = try await isWorthUndoing(permits)
        let sent: SentReservation = try await self.once(by: once, makesID: makesID) {
            (identity: CallIdentity?) async throws -> Attempt<SentReservation> in
            let call: Call = plain.invoked(under: identity)
            let made = SentReservation(call: call, name: identity?.text, answer: try await submit(call))
            let cause: MillraceLimiterCore.Decision.Cause? = made.answer.decision.cause
            return [.notUpgraded, .idsFull].contains(cause) ? .notTaken(made) : .answered(made)
        }
        let (call, answer): (Call, Call.Answer) = (sent.call, sent.answer)
        try validate(answer, about: permits, foundAs: wanted)
        let undo = Undo(of: call.request, told: answer.decision, by: self)
        // Only an undo can cancel it after its expiry.
        if onExpiry == .all { undo?.admitted?.keep() }
        let decision: Decision =
            isList
            ? Decision(answer, about: permits, undo: undo)
            : Decision(rule: permits[0].rule, core: answer.decision, undo: undo)
        guard decision.isAllowed else { return .refused(decision) }
        let isOpen: Bool = answer.joint?.end != .notOpen
        guard isOpen || onExpiry == .all else {
            throw MillraceClientError(
                .alreadySettled,
                "the reservation with this idempotency key has ended, so further work cannot be billed: skip the "
                    + "work, or reserve with another idempotency key to bill it again")
        }
        isMade = true
        return .reserved(
            Reservation(
                answer.joint?.reservation ?? id, of: permits, until: deadline, decision,
                isOpen: isOpen, onExpiry: onExpiry, life: life, name: sent.name, labels: labels, client: self))
    }
}
