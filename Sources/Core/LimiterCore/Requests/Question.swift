/// What a request asks of its bucket. It says how to ask the bucket's owner, and what the owner's decision means.
///
/// Every front end, the embedded client and the simulator handle a request for one bucket in the same steps: try the
/// table, else ask, then match the answer.
///
///     if let decision = store.decide(bucket, cost: cost, drift: drift, now: now) { return decision }
///     let question = Question(of: cost, from: bucket)
///     submit(question.request(for: cost, from: bucket, key: key, maximumWait: bucket.maximumWait, number: …))
///     …                                              // when the answer comes:
///     return question.answer(decision)
public enum Question: Equatable, Sendable {
    /// Takes tokens. If they are not due yet, the caller has to wait for its turn.
    case take
    /// Reads the state of the bucket. That takes no tokens, so nobody waits for a turn.
    case look
    /// Only reads the state of the bucket, because the request asks for more tokens than it can ever get.
    case neverPasses
    /// Gives tokens back.
    case giveBack

    /// The question of a request for `cost` tokens. A negative number gives tokens back.
    public init(of cost: Int64, from bucket: borrowing RequestedBucket) {
        self = cost < 0 ? .giveBack : bucket.time(of: cost) == nil ? .neverPasses : cost > 0 ? .take : .look
    }

    /// What to ask the owner. `maximumWait` says how long the caller would wait for its turn, in nanoseconds.
    public func request(
        for cost: Int64, from bucket: RequestedBucket, key: [UInt8], maximumWait: Int64, number: UInt64
    ) -> PendingRequest {
        request(for: cost, from: bucket, key: KeyBytes(key), maximumWait: maximumWait, number: number)
    }

    package func request(
        for cost: Int64, from bucket: RequestedBucket, key: KeyBytes, maximumWait: Int64, number: UInt64
    ) -> PendingRequest {
        if self == .giveBack {
            return PendingRequest(
                bucket: bucket, key: key, cost: Int64(clamping: cost.magnitude), purpose: .giveBack, maximumWait: 0,
                number: number)
        }
        return PendingRequest(
            bucket: bucket, key: key, cost: self == .take ? cost : 0, purpose: .take, maximumWait: maximumWait,
            number: number)
    }

    /// What the owner's decision means for the caller.
    public func answer(_ decision: Decision) -> Decision {
        var decision = decision
        switch self {
        case .take: break
        case .look, .giveBack: decision.dueIn = 0
        case .neverPasses where decision.outcome != .unavailable:
            decision.outcome = .limited
            decision.retryAfter = -1
            decision.dueIn = 0
        case .neverPasses: break
        }
        return decision
    }
}
