import LimiterCore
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
        private enum State { case open(LimiterCore.Reservation), settled }

        /// The limiter's decision when the reservation was made.
        public let decision: Decision
        /// How many tokens are held.
        public let cost: Int
        private let client: MillraceClient
        private let state: Mutex<State>

        init(_ reservation: LimiterCore.Reservation, _ decision: Decision, client: MillraceClient) {
            self.decision = decision
            cost = Int(reservation.cost)
            self.client = client
            state = Mutex(.open(reservation))
        }

        deinit {
            client.openReservations.subtract(1, ordering: .relaxed)
            // The reservation was never settled, so all its tokens count as used.
            if case .open(let reservation) = state.withLock({ $0 }) {
                reservation.expire(on: client.path, now: client.path.clock())
            }
        }

        /// Reports how many tokens were used. The others go back to this client's allowances.
        ///
        /// Throws `alreadySettled` if the reservation has ended before. Throws `reservationExpired` after the time
        /// limit, and `actualAboveReserved` if more tokens were used than reserved; in both cases all of them count as
        /// used.
        public func commit(_ actual: Int) throws(MillraceClientError) {
            if actual < 0 { throw .invalidCost(Int64(actual)) }
            switch try take().end(actual: Int64(actual), on: client.path, now: client.path.clock()) {
            case .returned: return
            case .expired:
                throw MillraceClientError(
                    .reservationExpired,
                    "the reservation of \(cost) tokens was committed after its time limit, so all of them count as used: "
                        + "reserve for a longer time, or commit sooner")
            case .exceeded:
                throw MillraceClientError(
                    .actualAboveReserved,
                    "\(actual) tokens were used but only \(cost) reserved: reserve the most that the work can cost, since "
                        + "unused tokens go back")
            }
        }

        /// Gives all tokens back to this client's allowances. Throws as ``commit(_:)`` does.
        public func cancel() throws(MillraceClientError) { try commit(0) }

        private func take() throws(MillraceClientError) -> LimiterCore.Reservation {
            let open: LimiterCore.Reservation? = state.withLock { state in
                guard case .open(let reservation) = state else { return nil }
                state = .settled
                return reservation
            }
            guard let open else {
                throw MillraceClientError(
                    .alreadySettled,
                    "the reservation has already been committed or cancelled: do either, and only once")
            }
            return open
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
    /// open.
    public func reserve(
        _ rule: String, key: String, cost: Int, priority: Priority = .normal, for time: Duration
    ) async throws -> ReserveResult {
        try await reserve(rule, key: key, plan: nil, cost: cost, priority: priority, for: time)
    }

    /// Does the same as ``reserve(_:key:cost:priority:for:)``, by the limits of a plan.
    public func reserve(
        _ rule: String, key: String, plan: String?, cost: Int, priority: Priority = .normal, for time: Duration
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
        let (permit, drift) = try await permit(rule, key: key, plan: plan, cost: Int64(cost), priority: priority)
        if cost == 0 {
            throw MillraceClientError(.invalidCost, "a reservation needs at least 1 token, not 0")
        }
        let now = path.clock()
        let wanted = ClockTime(ns: now.ns.addingReportingOverflow(max(0, time.nanoseconds)).partialValue)
        let deadline = wanted < now ? ClockTime(ns: .max) : wanted
        let (decision, reservation) = try await gather([permit.forReservation], drift: drift).reserve(
            until: deadline, on: path, now: now)
        let answer = Decision(rule: rule, core: decision)
        guard let reservation else { return .refused(answer) }
        isMade = true
        return .reserved(Reservation(reservation, answer, client: self))
    }
}
