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
    /// End each reservation once: commit the tokens that were used, or call ``cancel()``. If neither happens in time,
    /// all of its tokens count as used.
    public final class Reservation: Sendable {
        /// The limiter's decision when the reservation was made.
        public let decision: Decision
        /// How many tokens each permit holds, in their order. A reservation for one key has one number.
        public let costs: [Int]
        private let client: MillraceClient
        private let id: UInt64
        private let permits: [Permit]
        private let deadline: ClockTime
        private let isOpen: Atomic<Bool>

        init(
            _ id: UInt64, of permits: [Permit], until deadline: ClockTime, _ decision: Decision,
            isOpen: Bool, client: MillraceClient
        ) {
            self.isOpen = Atomic(isOpen)
            (self.id, self.deadline, self.decision, self.client) = (id, deadline, decision, client)
            (self.permits, costs) = (permits, permits.map(\.cost))
        }

        deinit {
            client.openReservations.subtract(1, ordering: .relaxed)
            // If the reservation was never settled, all its tokens count as used.
            try? end(using: costs)
        }

        /// How many tokens are held. Of several permits, it is the largest number.
        public var cost: Int { costs.max()! }

        /// Reports how many tokens were used, without waiting. The others go back a moment later, except to a
        /// window whose bill is final: one that has ended half a period ago.
        ///
        /// Throws `alreadySettled` if the reservation has ended before. Throws `reservationExpired` after the time
        /// limit, and `actualAboveReserved` if more tokens were used than reserved; in both cases all of them count as
        /// used. So they do after the client has shut down: then it throws `stopped`.
        ///
        /// With several permits, each has used `actual` tokens.
        public func commit(_ actual: Int) throws(MillraceClientError) {
            try commit(Array(repeating: actual, count: costs.count))
        }

        /// Reports how many tokens each permit has used, in their order.
        ///
        /// Throws `actualOfWrongLength` unless there is one number for each permit. The reservation then stays open.
        /// If one permit has used more than it has reserved, it throws `actualAboveReserved`, and the others get their
        /// rest back all the same. The other errors are those of the commit of one number.
        public func commit(_ actual: [Int]) throws(MillraceClientError) {
            guard actual.count == costs.count else {
                throw MillraceClientError(
                    .actualOfWrongLength,
                    "the list of actual costs has the length \(actual.count), and that of the permits \(costs.count): "
                        + "give one number for each permit, or one number for all")
            }
            if let negative = actual.first(where: { $0 < 0 }) { throw .invalidCost(Int64(negative)) }
            let isLate: Bool = client.path.clock() > deadline
            try end(using: isLate ? costs : zip(actual, costs).map { min($0, $1) })
            if isLate {
                throw MillraceClientError(
                    .reservationExpired,
                    "the reservation of \(cost) tokens was committed after its time limit, so all of them count as used: "
                        + "reserve for a longer time, or commit sooner")
            }
            if let (used, held) = zip(actual, costs).first(where: { $0 > $1 }) {
                throw MillraceClientError(
                    .actualAboveReserved,
                    "\(used) tokens were used but only \(held) reserved: reserve the most that the work can cost, since "
                        + "unused tokens go back")
            }
        }

        /// Gives all tokens back. Throws as a commit does.
        public func cancel() throws(MillraceClientError) { try commit(0) }

        private func end(using used: [Int]) throws(MillraceClientError) {
            guard isOpen.exchange(false, ordering: .relaxed) else {
                throw MillraceClientError(
                    .alreadySettled, "the reservation has already been committed or cancelled: do either, and only once"
                )
            }
            let actual: ActualCosts = used.count == 1 ? .all(Int64(used[0])) : .each(used.map { Int64($0) })
            let unspent: [Permit] = zip(permits, used).filter { $1 < $0.cost }.map(\.0)
            // The buckets are found anew, because the reservation may have moved its rules to the log.
            let refilled: [RequestedBucket] = unspent.compactMap { client.lookup.bucket(rule: $0.rule, key: $0.key)?.0 }
            guard client.driver.submit(end: Call(ending: id, actual: actual, of: refilled)) || unspent.isEmpty else {
                throw .stopped
            }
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
        try await reserve(permits, isList: true, priority: priority, for: time, once: idempotencyKey.map(Self.id))
    }

    func reserve(_ permits: [Permit], isList: Bool, priority: Priority, for time: Duration, once: IdempotencyKey?)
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
        let answer: Call.Answer = try await submit(Call(reserving: wanted, id: id, life: life).idempotent(by: once))
        try validate(answer, about: permits, foundAs: wanted)
        let decision: Decision =
            isList ? Decision(answer, about: permits) : Decision(rule: permits[0].rule, core: answer.decision)
        guard decision.isAllowed else { return .refused(decision) }
        isMade = true
        return .reserved(
            Reservation(
                answer.joint?.reservation ?? id, of: permits, until: deadline, decision,
                isOpen: answer.joint?.end != .notOpen, client: self))
    }
}
