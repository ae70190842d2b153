/// A request for several permits, all or none; or for a single one, to reserve its tokens.
///
/// If an allowance table knows that a bucket refuses, nothing is gathered. Otherwise tokens for each permit come from
/// an allowance or from its owner. When all have been decided, they are all spent, or all go back.
///
///     var gathering = Gathering(permits, from: store, drift: drift, now: now)
///     for index in gathering.missing { submit(gathering.request(for: index, token: …)) }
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

        public init(bucket: RequestedBucket, key: [UInt8], cost: Int64) {
            self.bucket = bucket
            self.key = key
            self.cost = cost
        }
    }

    public let permits: [Permit]
    private let drift: DriftBound
    /// What was decided about each permit.
    public private(set) var decisions: [Decision?]
    private var held: [HeldTokens] = []
    /// Whether the request was refused before anything was gathered. Then only some permits have a decision.
    public private(set) var isRefusedAtOnce = false

    /// Takes what the allowances have; the others are ``missing``. No cost may be above its burst: that must cost
    /// nothing. Without `needsAll`, the caller decides whether one refusal refuses the request.
    public init(
        _ permits: [Permit], from store: some AllowanceStore, drift: DriftBound, now: ClockTime, needsAll: Bool = true
    ) {
        precondition(!permits.isEmpty, "nothing to gather")
        self.permits = permits
        self.drift = drift
        decisions = Array(repeating: nil, count: permits.count)
        if needsAll {
            decisions = permits.map { store.refusal(of: $0.cost, by: $0.bucket, drift: drift, now: now) }
            isRefusedAtOnce = decisions.contains { $0 != nil }
        }
        guard !isRefusedAtOnce else { return }
        for (i, permit) in permits.enumerated() {
            guard
                let (tokens, decision) = store.hold(
                    permit.bucket, key: permit.key, cost: permit.cost, drift: drift, now: now)
            else { continue }
            decisions[i] = decision
            held.append(tokens)
        }
    }

    /// The permits that are not decided yet: their owners have to be asked.
    public var missing: [Int] { isRefusedAtOnce ? [] : decisions.indices.filter { decisions[$0] == nil } }

    /// What to ask the owner of a missing permit.
    public func request(for index: Int, number: UInt64) -> PendingRequest {
        let permit = permits[index]
        return PendingRequest(bucket: permit.bucket, key: permit.key, cost: permit.cost, gathers: true, number: number)
    }

    /// The owner's answer, and the span that came with it.
    public mutating func answer(_ index: Int, _ decision: Decision, _ span: HeldSpan?) {
        precondition(decisions[index] == nil, "permit \(index) was decided twice")
        decisions[index] = decision
        let permit = permits[index]
        if decision.isAllowed, permit.cost > 0 {
            held.append(
                HeldTokens(
                    bucket: permit.bucket, key: permit.key, cost: permit.cost, span: span, decision: decision))
        }
    }

    /// The spans that are held and can be put back, for the simulator's invariants.
    package var spans: [(id: BucketID, span: HeldSpan)] {
        held.compactMap { tokens in tokens.span.map { (tokens.bucket.id, $0) } }
    }

    /// Whether all have been decided.
    public var isComplete: Bool { missing.isEmpty }

    private var isRefused: Bool { decisions.contains { $0.map { !$0.isAllowed } ?? false } }

    // MARK: Ending it, in one of four ways, once

    /// Spends all that was gathered, or puts it back. Returns the permit that decided, with its decision: of the
    /// refused ones the one with the longest wait, otherwise the one with the smallest part of its bucket left.
    public func finish(on store: some AllowanceStore, now: ClockTime) -> (index: Int, decision: Decision) {
        precondition(isComplete, "a gathering was finished before each permit was decided")
        let isAllowed = !isRefused
        finish(isAdmitted: isAllowed, on: store, now: now)
        let decided = decisions.enumerated().compactMap { i, decision in decision.map { (index: i, decision: $0) } }
        let deciding = isAllowed ? decided : decided.filter { !$0.decision.isAllowed }
        // The first of equals.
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

    /// Spends all that was gathered, or puts it back, as the caller has decided by ``decisions``.
    public func finish(isAdmitted: Bool, on store: some AllowanceStore, now: ClockTime) {
        for tokens in held {
            // Tokens that an owner has just granted go back to that owner. What came from an allowance stays in it.
            tokens.settle(
                used: isAdmitted ? tokens.cost : 0, returns: tokens.takenAt == nil, on: store, drift: drift, now: now)
        }
        if !isAdmitted { tellRefusal(on: store, now: now) }
    }

    /// Tells those who watch a bucket that it has refused the whole request. If others have refused it as well, it does
    /// not matter what this one says.
    private func tellRefusal(on store: some AllowanceStore, now: ClockTime) {
        let refusals = permits.indices.filter { decisions[$0].map { !$0.isAllowed } ?? !isRefusedAtOnce }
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

    private static func isScarcer(_ a: Decision, _ b: Decision) -> Bool {
        // remaining / limit, in whole numbers.
        let (x, y) = (
            a.remaining.multipliedFullWidth(by: max(1, b.limit)), b.remaining.multipliedFullWidth(by: max(1, a.limit))
        )
        return x.high != y.high ? x.high < y.high : x.low < y.low
    }

    private static func isWorse(_ a: Decision, _ b: Decision) -> Bool {
        // An undecided permit is worse than a wait.
        if (a.outcome == .unavailable) != (b.outcome == .unavailable) { return a.outcome == .unavailable }
        return a.retryAfter > b.retryAfter
    }
}
