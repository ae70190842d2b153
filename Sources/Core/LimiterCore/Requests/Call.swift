import MillraceBasics

/// What a caller asks of the limiter. Front ends, the embedded client and the simulator make a call, submit it, and
/// render its answer (design, section 8).
///
///     switch store.submit(Call(taking: 1, from: bucket, key: key), drift: drift, now: now) {
///     case .answered(let answer): render(answer)
///     case .pending(let request): mailbox.submit([request])      // the answer comes to the mailbox
///     }
public struct Call: Sendable {
    /// The answer to a call.
    public struct Answer: Equatable, Sendable {
        public var decision: Decision
        /// For several permits, a reservation or its end. A call that fails as a whole may have none.
        public var joint: JointAnswer?

        public init(_ decision: Decision, joint: JointAnswer? = nil) { (self.decision, self.joint) = (decision, joint) }

        /// The permit whose decision is that of the call.
        public var deciding: Int { joint?.deciding ?? 0 }
    }

    /// The call as the runtime gets it.
    public internal(set) var request: PendingRequest
    /// Whether a refusal must say where each permit stands.
    private(set) var describesAll: Bool = false

    /// The life of a reservation whose caller names none, and after a renewal, in milliseconds.
    package static let defaultTTL: Int64 = 60_000
    /// The longest life of a reservation, in milliseconds.
    package static let maximumTTL: Int64 = JointCall.maximumLife / 1_000_000

    /// Takes tokens of one key. A cost of 0 only looks, and a negative one gives tokens back. A cost that can never
    /// pass takes nothing, and is refused.
    ///
    /// `wait` replaces the time for which the rule lets a caller wait for its turn, in nanoseconds.
    public init(taking cost: Int64, from bucket: RequestedBucket, key: [UInt8], within wait: Int64? = nil) {
        self.init(taking: cost, from: bucket, key: KeyBytes(key), number: 0)
        if let wait, cost >= 0 { request.maximumWait = wait }
    }

    package init(taking cost: Int64, from bucket: RequestedBucket, key: KeyBytes, number: UInt64) {
        let question = Question(of: cost, from: bucket)
        request = PendingRequest(
            bucket: bucket, key: key, cost: question == .neverPasses ? 0 : Int64(clamping: cost.magnitude),
            purpose: cost < 0 ? .giveBack : .take, maximumWait: cost < 0 ? 0 : bucket.maximumWait, number: number)
        request.question = question
    }

    /// Takes tokens for requests that are only expected. If they are too many, that does not use up a window that
    /// counts refused tokens.
    public init(buying cost: Int64, from bucket: RequestedBucket, key: [UInt8]) {
        request = PendingRequest(bucket: bucket, key: key, cost: cost, number: 0)
        request.isDemand = !bucket.isAccount
    }

    /// Counts tokens that were used without asking, such as those of a language model's answer.
    ///
    /// It is only refused if the debt would be too large (``BucketTerms/maximumDebt``).
    public init(charging cost: Int64, to bucket: RequestedBucket, key: [UInt8]) {
        // Debt applies to the whole bucket, including the part for critical requests.
        request = PendingRequest(
            bucket: bucket.with(.critical), key: key, cost: cost, purpose: .charge,
            maximumWait: bucket.terms.maximumDebt, number: 0)
    }

    /// Charges the tokens of all permits, or of none if one would have too large a debt.
    public init(charging permits: [JointCall.Permit]) {
        let critical: [JointCall.Permit] = permits.map {
            .init(bucket: $0.bucket.with(.critical), key: $0.key, cost: $0.cost)
        }
        request = PendingRequest(JointCall(.charge, permits: critical), number: 0)
    }

    /// Forgets what a key has used. The decision describes the key before.
    public init(resetting bucket: RequestedBucket, key: [UInt8]) {
        request = PendingRequest(bucket: bucket, key: key, cost: 0, purpose: .reset, number: 0)
    }

    /// Takes the tokens of all permits, or none. Without `describesAll`, a refusal may describe only those that refuse.
    public init(taking permits: [JointCall.Permit], describesAll: Bool = false) {
        self.describesAll = describesAll
        request = PendingRequest(JointCall(.acquire, permits: permits), number: 0)
    }

    /// Holds the tokens of all permits, or none, for `life` nanoseconds. `id` is random and not 0.
    public init(reserving permits: [JointCall.Permit], id: UInt64, life: Int64, from address: String = "") {
        var caller = FNV1a()
        for byte in address.utf8 { caller.combine(UInt64(byte)) }
        let kind: JointCall.Kind = .reserve(id: id, life: life, caller: caller.value)
        request = PendingRequest(JointCall(kind, permits: permits), number: 0)
    }

    /// Ends a reservation of which `actual` tokens were used. An embedded client names the bucket, so that its later
    /// calls for that key do not overtake this one.
    public init(ending id: UInt64, actual: Int64, of bucket: RequestedBucket? = nil) {
        self.init(ending: id, actual: .all(actual), of: bucket.map { [$0] } ?? [])
    }

    /// The same for a reservation with several permits. A list has at most ``JointCall/maximumPermits`` numbers.
    public init(ending id: UInt64, actual: ActualCosts, of buckets: [RequestedBucket] = []) {
        precondition(actual.list?.count ?? 0 <= JointCall.maximumPermits, "too many actual costs")
        request = PendingRequest(JointCall(.end(id: id, actual: actual.clamped), refilled: buckets), number: 0)
    }

    /// Reports the tokens that were used of a reservation so far. See ``billingProgress(_:)``.
    public init(progressOf id: UInt64, used: ActualCosts) {
        precondition(used.list?.count ?? 0 <= JointCall.maximumPermits, "too many numbers")
        request = PendingRequest(JointCall(.progress(id: id, used: used.clamped)), number: 0)
    }

    /// Makes an open reservation last for a minute from now, but not beyond an hour from its start.
    public init(renewing id: UInt64) { request = PendingRequest(JointCall(.renew(id: id)), number: 0) }

    /// Takes back the acquire or the reservation that an invocation has made for these permits. It moves no rule.
    public init(undoing permits: [JointCall.Permit], key: IdempotencyKey, attempt: Attempt) {
        request = PendingRequest(JointCall(.undo, permits: permits), number: 0)
        (request.idempotencyKey, request.attempt) = (key, attempt)
    }

    /// The same reservation, but its expiry bills only the progress that was reported, beginning at 0.
    public consuming func billingProgress(_ billsProgress: Bool = true) -> Call {
        if case .reserve? = request.joint?.kind { request.billsProgress = billsProgress }
        return self
    }

    /// The same end of a reservation, with labels for the whole job. See ``CallNote/init(ofCommit:)``.
    package consuming func relabelling(_ labels: CallNote?) -> Call {
        if case .end? = request.joint?.kind { request.note = labels }
        return self
    }

    /// The same call as an attempt of an invocation, which can then be undone. Give it its idempotency key first.
    public consuming func attempted(as attempt: Attempt?) -> Call {
        if let attempt, request.idempotencyKey != nil { request.attempt = attempt }
        return self
    }

    /// The same call with what its lines in the journal say. Give it its idempotency key first. Under rules without a
    /// journal, the note is ignored.
    public consuming func noted(_ note: CallNote?) -> Call {
        if request.idempotencyKey != nil { request.note = note }
        return self
    }

    /// The same call, but it counts once however often it is repeated with this key. Looks ignore the key, and so do
    /// calls that bring their own limit.
    public consuming func idempotent(by key: IdempotencyKey?) -> Call {
        guard let key else { return self }
        let isOfRules: Bool = request.joint?.permits.allSatisfy { !$0.bucket.isOfCaller } ?? !request.bucket.isOfCaller
        let counts: Bool = request.joint != nil || request.cost > 0 && request.purpose != .giveBack
        if isOfRules, counts { request.idempotencyKey = key }
        return self
    }

    package init(_ joint: JointCall) { request = PendingRequest(joint, number: 0) }

    /// The same call with the number under which its answer comes to the mailbox.
    public consuming func numbered(_ number: UInt64) -> Call {
        request.number = number
        return self
    }
}
