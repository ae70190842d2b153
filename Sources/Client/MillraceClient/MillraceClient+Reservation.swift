import MillraceHolders
import MillraceLimiterCore
import NIOCore
import Synchronization

extension MillraceClient {
    /// Tokens that are held for work whose cost is known only afterwards.
    ///
    /// End each reservation once: commit the tokens that were used, or call ``cancel()``. If neither happens in time,
    /// its progress is billed, which begins at 0. With ``OnExpiry/all``, all of its tokens are.
    ///
    /// A reservation that you drop, as when the work throws, commits its progress and gives all other tokens back. A
    /// client that shuts down commits the progress of the open ones.
    public final class Reservation: Sendable {
        private enum Phase {
            case open
            /// It was committed or cancelled.
            case ended
            /// The client has ended it while shutting down.
            case stopped
        }

        private struct State {
            var phase: Phase
            /// The last numbers that the application has noted; nil before the first.
            var progress: [Int]?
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
        /// Nil unless the client renews it.
        private let renewal: RenewalPlan.Ticket?
        private let state: Mutex<State>

        /// The longest ``reportDelay``, in nanoseconds.
        private static let longestReportDelay: Int64 = 5_000_000_000
        /// For how long after the deadline the cluster corrects the bill of an expiry, in nanoseconds.
        private static let lateCommitTime: Int64 = 3_600_000_000_000

        init(
            _ id: UInt64, of permits: [Permit], until deadline: ClockTime, _ decision: Decision, isOpen: Bool,
            onExpiry: OnExpiry, life: ReservationLife, name: String?, labels: [String: String], client: MillraceClient
        ) {
            (self.id, self.deadline, self.decision, self.client) = (id, deadline, decision, client)
            (self.permits, costs, self.name, self.labels) = (permits, permits.map(\.cost), name, labels)
            let time: Int64 = life.first.nanoseconds
            reportDelay = onExpiry == .all ? nil : .nanoseconds(min(time / 3, Self.longestReportDelay))
            if isOpen, case .renewed = life {
                renewal = client.driver.renewals.withLock { $0.add(id, life: time, now: client.path.clock()) }
            } else {
                renewal = nil
            }
            state = Mutex(State(phase: isOpen ? .open : .ended))
            // An earlier run of its job may have made it, so it may expire before its first planned renewal.
            if renewal != nil, decision.isReplayed { client.driver.submit(inBackground: Call(renewing: id)) }
            if onExpiry == .progress, !client.streams.add(self) { stop() }
        }

        deinit {
            client.openReservations.subtract(1, ordering: .relaxed)
            if reportDelay != nil { client.streams.remove(ObjectIdentifier(self)) }
            stop()
        }

        /// Ends it for an application that has dropped it, or whose client shuts down.
        func stop() {
            let before: State = close(as: .stopped)
            guard before.phase == .open else { return }
            if let progress = before.progress, progress.contains(where: { $0 > 0 }) {
                try? sendEnd(using: zip(progress, costs).map(min))
            } else if client.path.clock() <= deadline {
                // A cancel would also end it for the others who hold it under its idempotency key.
                if let undo = decision.undoing { undo.start() } else { try? sendEnd(using: costs.map { _ in 0 }) }
            }
        }

        /// How many tokens are held. Of several permits, it is the largest number.
        public var cost: Int { costs.max()! }

        /// Whether it has yet to be committed or cancelled. It is false from the start if the call was a repeat of one
        /// whose reservation has ended.
        public var isOpen: Bool { state.withLock { $0.phase == .open } }

        /// Notes how many tokens were used so far. It does not wait, so call it as often as you like.
        ///
        /// ```swift
        /// let result = try await client.reserve("llm", key: team, cost: 8_000)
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
        /// One number stands for several permits only if they have reserved the same cost. Throws `noProgress` if
        /// the reservation was made with ``OnExpiry/all``, and `stopped` once the client shuts down, since further work
        /// would not be billed. After a commit or a cancel, it does nothing.
        public func progress(_ used: Int) throws(MillraceClientError) {
            try progress(forEachPermit(used))
        }

        /// Notes how many tokens each permit has used so far, in their order.
        public func progress(_ used: [Int]) throws(MillraceClientError) {
            guard let reportDelay else {
                throw MillraceClientError(.noProgress, "this reservation takes no progress: omit onExpiry: .all")
            }
            try validate(used)
            let (phase, needsReport): (Phase, Bool) = state.withLock { state in
                guard state.phase == .open else { return (state.phase, false) }
                let hasRisen: Bool = used.indices.contains { used[$0] > state.progress?[$0] ?? 0 }
                let needsReport: Bool = hasRisen && !state.isReportScheduled
                (state.progress, state.isReportScheduled) = (used, hasRisen || state.isReportScheduled)
                return (.open, needsReport)
            }
            if phase == .stopped { throw .stopped }
            if needsReport { client.driver.loop.scheduleTask(in: reportDelay) { [weak self] in self?.report() } }
        }

        /// Commits the last progress, or all tokens of a reservation with ``OnExpiry/all``.
        ///
        /// Throws `noProgress` if none was noted, because that may mean all tokens or none. The reservation then stays
        /// open, and gives its tokens back when you drop it.
        public func commit() throws(MillraceClientError) {
            let now: State = state.withLock { $0 }
            if now.phase == .open, now.progress == nil, reportDelay != nil {
                throw MillraceClientError(
                    .noProgress, "this reservation has no progress to commit: give the number of tokens, or cancel it")
            }
            try commit(now.progress ?? costs)
        }

        /// Reports how many tokens were used, without waiting. The others go back a moment later, except to a
        /// window whose bill is final: one that has ended half a period ago.
        ///
        /// A commit after the time limit bills its number too: the difference to what the expiry has billed is charged
        /// or returned. Tokens come back only for an hour, so with ``OnExpiry/all``, a later commit throws
        /// `reservationExpired`.
        ///
        /// Throws `alreadySettled` if the reservation has ended before, and `stopped` after the client has shut down.
        /// Throws `actualAboveReserved` if more tokens were used than reserved; all reserved ones then count as used.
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
        public func commit(_ actual: [Int]) throws(MillraceClientError) { try commit(actual, labels: [:]) }

        /// The same with labels that are known only after the work. They replace the reservation's of the same name.
        ///
        /// ```swift
        /// try reservation.commit([tokens], labels: ["model": model])
        /// ```
        ///
        /// Throws `invalidLabels` if the two together are more than a call can have. The reservation then stays open.
        public func commit(_ actual: [Int], labels new: [String: String]) throws(MillraceClientError) {
            try validate(actual)
            let all: [String: String] = labels.merging(new) { $1 }
            if !new.isEmpty { _ = try CallIdentity("commit", labels: all) }
            let isTooLate: Bool = reportDelay == nil && client.path.clock() - deadline > Self.lateCommitTime
            switch close(as: .ended).phase {
            case .open: try sendEnd(using: isTooLate ? costs : zip(actual, costs).map(min), labels: new)
            case .stopped: throw .stopped
            case .ended:
                throw MillraceClientError(
                    .alreadySettled, "the reservation has already been committed or cancelled: do either, and only once"
                )
            }
            if isTooLate {
                throw MillraceClientError(
                    .reservationExpired,
                    "the reservation of \(cost) tokens was committed over an hour after its time limit, so all of them "
                        + "count as used: reserve for a longer time, or commit sooner")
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
                guard state.phase == .open, let progress = state.progress else { return }
                let used = ActualCosts(zip(progress, costs).map(min))
                client.driver.submit(inBackground: Call(progressOf: id, used: used))
            }
        }

        /// Gives an open reservation another phase. Returns the state before.
        private func close(as phase: Phase) -> State {
            if let renewal { client.driver.renewals.withLock { $0.remove(renewal) } }
            return state.withLock { state in
                let before: State = state
                if state.phase == .open { state.phase = phase }
                return before
            }
        }

        private func sendEnd(using used: [Int], labels new: [String: String] = [:]) throws(MillraceClientError) {
            let unspent: [Permit] = zip(permits, used).filter { $1 < $0.cost }.map(\.0)
            // The buckets are found anew, because the reservation may have moved its rules to the log.
            let refilled: [RequestedBucket] = unspent.compactMap { client.lookup.bucket(rule: $0.rule, key: $0.key)?.0 }
            let note: CallNote? = new.isEmpty ? nil : try CallIdentity("-", labels: new).note
            let isTaken: Bool = client.driver.submit(
                inBackground: Call(ending: id, actual: ActualCosts(used), of: refilled).relabelling(note),
                ifExpired: try remedy(for: used, labels: labels.merging(new) { $1 }))
            guard isTaken || unspent.isEmpty && reportDelay == nil else { throw .stopped }
        }

        /// The call that corrects the bill if the cluster answers that the end has come too late to do that.
        private func remedy(for used: [Int], labels: [String: String]) throws(MillraceClientError) -> Call? {
            guard used.contains(where: { $0 > 0 }) else { return decision.undoing?.admitted?.reversal }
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
