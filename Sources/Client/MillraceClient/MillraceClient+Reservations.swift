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

    /// Tokens that are held for work whose cost is known only afterwards.
    ///
    /// End each reservation once: call ``commit(_:)`` with the tokens that were used, or ``cancel()``. If neither
    /// happens in time, all of its tokens count as used.
    public final class Reservation: Sendable {
        /// The limiter's decision when the reservation was made.
        public let decision: Decision
        /// How many tokens are held.
        public let cost: Int
        private let client: MillraceClient
        private let id: UInt64
        private let bucket: RequestedBucket
        private let deadline: ClockTime
        private let isOpen: Atomic<Bool>

        init(
            _ id: UInt64, of permit: JointCall.Permit, until deadline: ClockTime, _ decision: Decision,
            isOpen: Bool, client: MillraceClient
        ) {
            self.isOpen = Atomic(isOpen)
            (self.id, self.deadline, self.decision, self.client) = (id, deadline, decision, client)
            (bucket, cost) = (permit.bucket, Int(permit.cost))
        }

        deinit {
            client.openReservations.subtract(1, ordering: .relaxed)
            // If the reservation was never settled, all its tokens count as used.
            try? end(actual: cost)
        }

        /// Reports how many tokens were used, without waiting. The others go back a moment later, except to a
        /// window whose bill is final: one that has ended half a period ago.
        ///
        /// Throws `alreadySettled` if the reservation has ended before. Throws `reservationExpired` after the time
        /// limit, and `actualAboveReserved` if more tokens were used than reserved; in both cases all of them count as
        /// used. So they do after the client has shut down: then it throws `stopped`.
        public func commit(_ actual: Int) throws(MillraceClientError) {
            if actual < 0 { throw .invalidCost(Int64(actual)) }
            let isLate: Bool = client.path.clock() > deadline
            try end(actual: isLate ? cost : min(actual, cost))
            if isLate {
                throw MillraceClientError(
                    .reservationExpired,
                    "the reservation of \(cost) tokens was committed after its time limit, so all of them count as used: "
                        + "reserve for a longer time, or commit sooner")
            }
            if actual > cost {
                throw MillraceClientError(
                    .actualAboveReserved,
                    "\(actual) tokens were used but only \(cost) reserved: reserve the most that the work can cost, since "
                        + "unused tokens go back")
            }
        }

        /// Gives all tokens back. Throws as ``commit(_:)`` does.
        public func cancel() throws(MillraceClientError) { try commit(0) }

        private func end(actual: Int) throws(MillraceClientError) {
            guard isOpen.exchange(false, ordering: .relaxed) else {
                throw MillraceClientError(
                    .alreadySettled, "the reservation has already been committed or cancelled: do either, and only once"
                )
            }
            let end = Call(ending: id, actual: Int64(actual), of: actual < cost ? bucket : nil)
            guard client.driver.submit(end: end) || actual == cost else { throw .stopped }
        }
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
        try await reserve(rule, key: key, plan: plan, cost: cost, priority: priority, for: time, once: nil)
    }

    func reserve(
        _ rule: String, key: String, plan: String?, cost: Int, priority: Priority, for time: Duration,
        once: IdempotencyKey?
    ) async throws -> ReserveResult {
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
        let permit = try await permit(rule, key: key, plan: plan, cost: Int64(cost), priority: priority, id: once)
        if cost == 0 {
            throw MillraceClientError(.invalidCost, "a reservation needs at least 1 token, not 0")
        }
        let life: Int64 = time.nanoseconds
        if life <= 0 {
            throw MillraceClientError(
                .reservationExpired, "nothing was reserved: the time must be above 0, not \(time)")
        }
        let (id, deadline) = (UInt64.random(in: 1 ... .max), path.clock() + life)
        let answer: Call.Answer = try await submit(Call(reserving: [permit], id: id, life: life).idempotent(by: once))
        try validate(repeat: answer.decision, about: permit, of: rule, plan: plan)
        try validate(answer.decision, about: permit, of: rule)
        let decision = Decision(rule: rule, core: answer.decision)
        guard decision.isAllowed else { return .refused(decision) }
        isMade = true
        return .reserved(
            Reservation(
                answer.joint?.reservation ?? id, of: permit, until: deadline, decision,
                isOpen: answer.joint?.end != .notOpen, client: self))
    }
}
