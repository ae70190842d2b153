import MillraceLimiterCore
import NIOCore
import Synchronization

extension MillraceClient {
    /// Tokens that are held for work whose cost is known only afterwards.
    ///
    /// End each reservation once: commit the tokens that were used, or call ``cancel()``. If neither happens in time,
    /// all of its tokens count as used, or with ``OnExpiry/progress`` only its progress.
    ///
    /// A reservation that you drop, as when the work throws, commits its progress and gives all other tokens back. A
    /// client that shuts down commits the progress of the open ones.
    public final class Reservation: Sendable {
        private struct State {
            var isOpen: Bool
            /// What counts as used unless a commit says otherwise: all tokens, or the progress.
            var used: [Int]
            var isReportScheduled: Bool = false
        }

        /// The limiter's decision when the reservation was made.
        public let decision: Decision
        /// How many tokens each permit holds, in their order. A reservation for one key has one number.
        public let costs: [Int]
        private let client: MillraceClient
        private let id: UInt64
        /// The idempotency key of the call that has made it.
        private let name: String?
        private let permits: [Permit]
        private let labels: [String: String]
        private let deadline: ClockTime
        /// How long progress waits before it is reported; nil unless the expiry bills the progress.
        private let reportDelay: TimeAmount?
        private let state: Mutex<State>

        /// The longest ``reportDelay``, in nanoseconds.
        private static let longestReportDelay: Int64 = 5_000_000_000

        init(
            _ id: UInt64, of permits: [Permit], until deadline: ClockTime, _ decision: Decision, isOpen: Bool,
            onExpiry: OnExpiry, life: Int64, name: String?, labels: [String: String], client: MillraceClient
        ) {
            (self.id, self.deadline, self.decision, self.client) = (id, deadline, decision, client)
            (self.permits, costs, self.name, self.labels) = (permits, permits.map(\.cost), name, labels)
            reportDelay = onExpiry == .all ? nil : .nanoseconds(min(life / 3, Self.longestReportDelay))
            state = Mutex(State(isOpen: isOpen, used: permits.map { onExpiry == .all ? $0.cost : 0 }))
            if onExpiry == .progress { client.streams.add(self) }
        }

        deinit {
            client.openReservations.subtract(1, ordering: .relaxed)
            if reportDelay != nil { client.streams.remove(ObjectIdentifier(self)) }
            guard isOpen else { return }
            if reportDelay != nil, state.withLock({ $0.used.contains { $0 > 0 } }) {
                try? commit()
            } else if client.path.clock() <= deadline {
                // A cancel would also end it for the others who hold it under its idempotency key.
                if let undo = decision.undoing { undo.start() } else { try? cancel() }
            }
        }

        /// How many tokens are held. Of several permits, it is the largest number.
        public var cost: Int { costs.max()! }

        /// Whether it has yet to be committed or cancelled. It is false from the start if the call was a repeat of one
        /// whose reservation has ended.
        public var isOpen: Bool { state.withLock { $0.isOpen } }

        /// Notes how many tokens were used so far. It does not wait, so call it as often as you like.
        ///
        /// ```swift
        /// let result = try await client.reserve("llm", key: team, cost: 8_000, for: .seconds(90), onExpiry: .progress)
        /// guard case .reserved(let reservation) = result else { throw TooManyRequests(retryAfter: nil) }
        /// defer { try? reservation.commit() }
        /// for try await chunk in stream {
        ///     try await send(chunk)
        ///     try reservation.progress(chunk.tokensSoFar)
        /// }
        /// ```
        ///
        /// The last number is committed. If it has risen, the client reports it within five seconds, or a third of the
        /// reservation's time. If your process dies, the highest report is billed. Progress does not extend the time.
        ///
        /// One number stands for several permits only if they have reserved the same cost. Throws `noProgress` unless
        /// the reservation was made with ``OnExpiry/progress``. After the end, it does nothing.
        public func progress(_ used: Int) throws(MillraceClientError) {
            try progress(forEachPermit(used))
        }

        /// Notes how many tokens each permit has used so far, in their order.
        public func progress(_ used: [Int]) throws(MillraceClientError) {
            guard let reportDelay else {
                throw MillraceClientError(.noProgress, "this reservation takes no progress: add onExpiry: .progress")
            }
            try validate(used)
            let needsReport: Bool = state.withLock { state in
                guard state.isOpen else { return false }
                defer { state.used = used }
                guard zip(used, state.used).contains(where: >) else { return false }
                defer { state.isReportScheduled = true }
                return !state.isReportScheduled
            }
            if needsReport { client.driver.loop.scheduleTask(in: reportDelay) { [weak self] in self?.report() } }
        }

        /// Commits the last progress, or all tokens if the reservation takes no progress.
        public func commit() throws(MillraceClientError) { try commit(state.withLock { $0.used }) }

        /// Reports how many tokens were used, without waiting. The others go back a moment later, except to a
        /// window whose bill is final: one that has ended half a period ago.
        ///
        /// Throws `alreadySettled` if the reservation has ended before. Throws `reservationExpired` after the time
        /// limit, and `actualAboveReserved` if more tokens were used than reserved; in both cases all of them count as
        /// used. So they do after the client has shut down: then it throws `stopped`.
        ///
        /// With ``OnExpiry/progress``, a commit after the time limit does not throw. The expiry has billed the
        /// progress, and the client charges the rest.
        ///
        /// With several permits, each has used `actual` tokens. Throws `actualOfWrongLength` if their costs differ, as
        /// for 1 request and 400 words.
        public func commit(_ actual: Int) throws(MillraceClientError) {
            try commit(forEachPermit(actual))
        }

        /// Reports how many tokens each permit has used, in their order.
        ///
        /// Throws `actualOfWrongLength` unless there is one number for each permit. The reservation then stays open.
        /// If one permit has used more than it has reserved, it throws `actualAboveReserved`, and the others get their
        /// rest back all the same. The other errors are those of the commit of one number.
        public func commit(_ actual: [Int]) throws(MillraceClientError) {
            try validate(actual)
            let isLate: Bool = reportDelay == nil && client.path.clock() > deadline
            try end(using: isLate ? costs : zip(actual, costs).map(min))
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

        private func forEachPermit(_ used: Int) throws(MillraceClientError) -> [Int] {
            guard used == 0 || Set(costs).count == 1 else {
                throw MillraceClientError(
                    .actualOfWrongLength,
                    "\(used) would count for each of the permits, which have reserved \(costs): give a list with one "
                        + "number for each permit")
            }
            return Array(repeating: used, count: costs.count)
        }

        private func validate(_ used: [Int]) throws(MillraceClientError) {
            guard used.count == costs.count else {
                throw MillraceClientError(
                    .actualOfWrongLength,
                    "the list of actual costs has the length \(used.count), and that of the permits \(costs.count): "
                        + "give one number for each permit")
            }
            if let negative = used.first(where: { $0 < 0 }) { throw .invalidCost(Int64(negative)) }
        }

        private func report() {
            state.withLock { state in
                state.isReportScheduled = false
                // The lock keeps it ahead of the end.
                guard state.isOpen else { return }
                let used = ActualCosts(zip(state.used, costs).map(min))
                client.driver.submit(inBackground: Call(progressOf: id, used: used))
            }
        }

        private func end(using used: [Int]) throws(MillraceClientError) {
            let wasOpen: Bool = state.withLock { state in
                defer { state.isOpen = false }
                return state.isOpen
            }
            guard wasOpen else {
                throw MillraceClientError(
                    .alreadySettled, "the reservation has already been committed or cancelled: do either, and only once"
                )
            }
            let unspent: [Permit] = zip(permits, used).filter { $1 < $0.cost }.map(\.0)
            // The buckets are found anew, because the reservation may have moved its rules to the log.
            let refilled: [RequestedBucket] = unspent.compactMap { client.lookup.bucket(rule: $0.rule, key: $0.key)?.0 }
            let isTaken: Bool = client.driver.submit(
                inBackground: Call(ending: id, actual: ActualCosts(used), of: refilled),
                ifExpired: try remedy(for: used))
            guard isTaken || unspent.isEmpty && reportDelay == nil else { throw .stopped }
        }

        /// The call that corrects the bill if the end reaches the cluster only after the expiry.
        private func remedy(for used: [Int]) throws(MillraceClientError) -> Call? {
            guard used.contains(where: { $0 > 0 }) else { return decision.undoing?.reversal }
            guard reportDelay != nil else { return nil }
            let charged: [JointCall.Permit] = zip(permits, used).compactMap { permit, tokens in
                let found: (RequestedBucket, DriftBound)? =
                    client.lookup.bucket(rule: permit.rule, key: permit.key, plan: permit.plan)
                    ?? client.lookup.bucket(rule: permit.rule, key: permit.key)
                return found.map { .init(bucket: $0.0, key: Array(permit.key.utf8), cost: Int64(tokens)) }
            }
            guard charged.count == permits.count else { return nil }
            // With the reservation's name in front, the journal shows both as one item.
            let number = String(id, radix: 16)
            let readable: String? = name.map { "\($0):late:\(number)" }.flatMap { IdempotencyKey($0) == nil ? nil : $0 }
            return Call(charging: charged).identified(
                by: try CallIdentity(readable ?? "late-" + number, labels: labels))
        }
    }
}

extension ActualCosts {
    fileprivate init(_ used: [Int]) { self = used.count == 1 ? .all(Int64(used[0])) : .each(used.map { Int64($0) }) }
}
