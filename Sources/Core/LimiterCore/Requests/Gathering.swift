/// A request for several permits, all or none; or for a single one, to reserve its tokens.
///
/// If an allowance table knows that a bucket refuses, nothing is gathered. Otherwise tokens for each permit come from
/// an allowance or from its owner. When all have been decided, they are all spent, or all go back.
///
///     var gathering = Gathering(permits, from: store, drift: drift, now: now)
///     for index in gathering.missing { submit(gathering.request(for: index, number: …)) }
///     …                                              // as the answers come:
///     gathering.answer(index, decision, span)
///     …                                              // once it is complete:
///     let (index, decision) = gathering.finish(on: store, now: now)
public struct Gathering: Sendable {
    /// One of the permits.
    public struct Permit: Sendable {
        public var bucket: RequestedBucket
        /// The key's own bytes.
        public var key: [UInt8]
        public var cost: Int64
        /// Whether the tokens will be reserved. Most of them usually come back, so they do not count as demand. An
        /// allowance for them would stay unused at this holder, where no other node can spend it.
        fileprivate var isForReservation = false

        public init(bucket: RequestedBucket, key: [UInt8], cost: Int64) {
            self.bucket = bucket
            self.key = key
            self.cost = cost
        }

        /// The same permit for a reservation.
        public var forReservation: Permit {
            var permit = self
            permit.isForReservation = true
            return permit
        }
    }

    public private(set) var permits: [Permit]
    private let drift: DriftBound
    private let since: ClockTime
    /// What was decided about each permit.
    public private(set) var decisions: [Decision?]
    private var held: [HeldTokens] = []
    /// What the table said about each permit, if that refused the request before anything was gathered.
    private var refusals: [Decision?] = []
    /// Whether each permit gets a decision, even if the request is refused at once.
    private let decidesAll: Bool

    /// Takes what the allowances can supply. The remaining permits are ``missing``. No cost may exceed its burst,
    /// because such a request must not take any tokens.
    ///
    /// One refusal fails the whole request, unless the caller decides otherwise. `failsWith` gets the table's
    /// refusal of each permit, or nil. If it returns true, all costs become 0, and the buckets are only read.
    public init(
        _ permits: [Permit], from store: some AllowanceStore, drift: DriftBound, now: ClockTime,
        failsWith: (([Decision?]) -> Bool)? = nil
    ) {
        precondition(!permits.isEmpty, "nothing to gather")
        self.permits = permits
        (self.drift, since) = (drift, now)
        decidesAll = failsWith != nil
        decisions = Array(repeating: nil, count: permits.count)
        // With a single permit that goes to its owner anyway, skip the table: the owner's answer is more recent.
        let known =
            decidesAll && permits.count == 1
            ? decisions : permits.map { store.refusal(of: $0.cost, by: $0.bucket, drift: drift, now: now) }
        if failsWith?(known) ?? known.contains(where: { $0 != nil }) {
            refusals = known
            guard decidesAll else {
                decisions = known
                return
            }
            for i in permits.indices { self.permits[i].cost = 0 }
        }
        for (i, permit) in self.permits.enumerated() {
            guard
                let (tokens, decision) = store.hold(
                    permit.bucket, key: permit.key, cost: permit.cost, drift: drift, now: now)
            else { continue }
            decisions[i] = decision
            held.append(tokens)
        }
    }

    /// Whether the request was refused before anything was gathered. It stays refused, whatever the owners answer.
    public var isRefusedAtOnce: Bool { !refusals.isEmpty }

    private var asksOwners: Bool { decidesAll || !isRefusedAtOnce }

    /// The table's refusal of a permit, if the request was refused at once. The owner may have tokens again by now.
    package func refusal(of index: Int) -> Decision? { isRefusedAtOnce ? refusals[index] : nil }

    /// The permits that are not decided yet: their owners have to be asked.
    public var missing: [Int] { asksOwners ? decisions.indices.filter { decisions[$0] == nil } : [] }

    /// What to ask the owner of a missing permit.
    public func request(for index: Int, number: UInt64) -> PendingRequest {
        let permit = permits[index]
        var request = PendingRequest(bucket: permit.bucket, key: permit.key, cost: permit.cost, number: number)
        request.gathers = true
        request.isDemand = !permit.isForReservation
        return request
    }

    /// The owner's answer, and the span that came with it.
    public mutating func answer(_ index: Int, _ decision: Decision, _ span: HeldSpan?) {
        precondition(decisions[index] == nil, "permit \(index) was decided twice")
        decisions[index] = decision
        let permit = permits[index]
        if decision.isAllowed, permit.cost > 0 {
            held.append(
                HeldTokens(
                    bucket: permit.bucket, key: permit.key, cost: permit.cost, since: since, span: span,
                    decision: decision))
        }
    }

    /// The spans that are held and can be put back, for the simulator's invariants.
    package var spans: [(id: BucketID, span: HeldSpan)] {
        held.compactMap { tokens in tokens.rate.flatMap { rate in tokens.span.map { (rate.id, $0) } } }
    }

    /// Whether all have been decided.
    public var isComplete: Bool { missing.isEmpty }

    private var isRefused: Bool { decisions.contains { $0.map { !$0.isAllowed } ?? false } }

    // MARK: Finishing (exactly once)

    /// Spends all gathered tokens, or puts them back. Returns the deciding permit and its decision. That is the refused
    /// permit with the longest wait. If none was refused, it is the permit with the smallest fraction of its bucket
    /// left.
    public func finish(on store: some AllowanceStore, now: ClockTime) -> (index: Int, decision: Decision) {
        precondition(isComplete, "a gathering was finished before each permit was decided")
        let isAllowed = !isRefused
        finish(isAdmitted: isAllowed, on: store, now: now)
        let decided = decisions.enumerated().compactMap { i, decision in decision.map { (index: i, decision: $0) } }
        let deciding = isAllowed ? decided : decided.filter { !$0.decision.isAllowed }
        // Ties go to the first permit.
        return deciding.dropFirst().reduce(deciding[0]) { chosen, next in
            let isNext =
                isAllowed
                ? Gathering.isScarcer(next.decision, chosen.decision)
                : Gathering.isWorse(next.decision, chosen.decision)
            return isNext ? next : chosen
        }
    }

    /// Puts back all that was gathered, because not all permits will be decided.
    public func giveUp(on store: some AllowanceStore, now: ClockTime) {
        finish(isAdmitted: false, on: store, now: now)
    }

    /// Spends all that was gathered, or puts it back, as the caller has decided from ``decisions``.
    public func finish(isAdmitted: Bool, on store: some AllowanceStore, now: ClockTime) {
        for tokens in held {
            // Tokens that an owner has just granted go back to that owner. What came from an allowance stays in it.
            tokens.settle(
                used: isAdmitted ? tokens.cost : 0, returns: tokens.takenAt == nil, on: store, drift: drift, now: now)
        }
        if !isAdmitted { tellRefusal(on: store, now: now) }
    }

    /// Notifies a bucket's watchers if that bucket alone refused the request. If others refused too, its decision made
    /// no difference.
    private func tellRefusal(on store: some AllowanceStore, now: ClockTime) {
        let refusals = permits.indices.filter { decisions[$0].map { !$0.isAllowed } ?? asksOwners }
        guard refusals.count == 1, let decision = decisions[refusals[0]] else { return }
        let permit = permits[refusals[0]]
        store.tell(decision, about: permit.bucket, key: permit.key, cost: permit.cost, at: now)
    }

    /// Keeps the tokens of a single permit until `deadline`; nil if they were refused.
    public func reserve(
        until deadline: ClockTime, on store: some AllowanceStore, now: ClockTime
    ) -> (decision: Decision, reservation: Reservation?) {
        precondition(permits.count == 1, "a reservation of \(permits.count) permits")
        guard let decision = decisions[0] else {
            preconditionFailure("a reservation was made before its permit was decided")
        }
        if held.isEmpty { tellRefusal(on: store, now: now) }
        return (decision, held.first.map { Reservation($0, drift: drift, deadline: deadline) })
    }

    /// Keeps all that was gathered until `deadline`, because the caller has admitted the request based on
    /// ``decisions``.
    package func reserveAll(until deadline: ClockTime) -> [Reservation] {
        held.map { Reservation($0, drift: drift, deadline: deadline) }
    }

    private static func isScarcer(_ a: Decision, _ b: Decision) -> Bool {
        // remaining / limit, in integer arithmetic.
        let (x, y) = (
            a.remaining.multipliedFullWidth(by: max(1, b.limit)), b.remaining.multipliedFullWidth(by: max(1, a.limit))
        )
        return x.high != y.high ? x.high < y.high : x.low < y.low
    }

    private static func isWorse(_ a: Decision, _ b: Decision) -> Bool {
        // An undecided permit is worse than a wait.
        if (a.outcome == .unavailable) != (b.outcome == .unavailable) { return a.outcome == .unavailable }
        // A request that can never pass has a wait of -1, which is the longest.
        return UInt64(bitPattern: a.retryAfter) > UInt64(bitPattern: b.retryAfter)
    }
}
