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
        /// The last progress that the cluster has heard, beginning at 0.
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
    /// Tokens that are committed too late, or never, count as used. At most `maximumReservations` reservations may be
    /// open. Without any `time` left, it takes nothing and throws `reservationExpired`.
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
            [Permit(rule, key: key, plan: plan, cost: cost)], isList: false, priority: priority, for: time, once: nil)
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
            permits, isList: true, priority: priority, for: time, once: CallIdentity.given(idempotencyKey))
    }

    func reserve(
        _ permits: [Permit], isList: Bool, priority: Priority, for time: Duration, once: CallIdentity?,
        onExpiry: OnExpiry = .all, labels: [String: String] = [:]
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
        let life: Int64 = time.nanoseconds
        if life <= 0 {
            throw MillraceClientError(
                .reservationExpired, "nothing was reserved: the time must be above 0, not \(time)")
        }
        let (id, deadline) = (UInt64.random(in: 1 ... .max), path.clock() + life)
        let call: Call = Call(reserving: wanted, id: id, life: life).billingProgress(onExpiry == .progress)
            .invoked(under: once)
        let answer: Call.Answer = try await submit(call)
        try validate(answer, about: permits, foundAs: wanted)
        let undo = Undo(of: call.request, by: self)
        let decision: Decision =
            isList
            ? Decision(answer, about: permits, undo: undo)
            : Decision(rule: permits[0].rule, core: answer.decision, undo: undo)
        guard decision.isAllowed else { return .refused(decision) }
        let isOpen: Bool = answer.joint?.end != .notOpen
        guard isOpen || onExpiry == .all else {
            throw MillraceClientError(
                .alreadySettled,
                "the reservation with this idempotency key has ended, so further progress cannot be billed: skip the "
                    + "work, or reserve with another idempotency key to bill it again")
        }
        isMade = true
        return .reserved(
            Reservation(
                answer.joint?.reservation ?? id, of: permits, until: deadline, decision,
                isOpen: isOpen, onExpiry: onExpiry, life: life, name: once?.text, labels: labels, client: self))
    }
}
