import MillraceLimiterCore

/// The steps that lead from a valid ``GubernatorRequest`` to its answer.
struct GubernatorCheck: Sendable {
    private enum Step: Sendable {
        /// Forgets the key's usage. Then it takes, unless that has closed a window.
        case reset
        /// Takes the hits. Then a token bucket that has refused them may be drained.
        case take
        /// Takes what a token bucket had left at this refusal.
        case drain(after: Decision)
    }

    let key: [UInt8]
    private let request: GubernatorRequest
    private let directory: RuleDirectory
    private let bucket: RequestedBucket
    private var step: Step

    /// Throws if the request's limit is not valid.
    init(_ request: GubernatorRequest, key: [UInt8], in directory: RuleDirectory) throws(LimitError) {
        var bucket: RequestedBucket
        switch request.algorithm {
        case .tokenBucket: bucket = directory.bucket(window: try request.window(), key: key.span.bytes)
        case .leakyBucket: bucket = directory.bucket(limit: try request.rate(), key: key.span.bytes)
        default: throw LimitError("Invalid rate limit algorithm '\(request.algorithm.rawValue)'")
        }
        bucket.listsLimits = true
        (self.request, self.key, self.directory, self.bucket) = (request, key, directory, bucket)
        step = request.behavior.contains(.resetRemaining) ? .reset : .take
    }

    /// Whether it may take several steps, between which no other request for its key should come.
    private var isExclusive: Bool { !request.behavior.isDisjoint(with: [.resetRemaining, .drainOverLimit]) }

    /// Whether both may be at the runtime together. It keeps the order of requests to a window. At a bucket, a request
    /// may overtake one that waits for the log, so they must be equal.
    func canBeDecided(with other: GubernatorCheck) -> Bool {
        !isExclusive && !other.isExclusive && (bucket.isAccount && other.bucket.isAccount || request == other.request)
    }

    /// A window drains by itself.
    private var drainsBucket: Bool { request.behavior.contains(.drainOverLimit) && !bucket.isAccount }

    /// The answer, if the node's table can give it. `wallTime` is in milliseconds since 1970.
    func decide(on path: SharedAllowances, now: ClockTime, wallTime: Int64) -> GubernatorAnswer? {
        var bucket: RequestedBucket = bucket
        // Only the owner knows how much there is to drain. The table does not refuse a call that may wait.
        if drainsBucket { bucket.maximumWait = 1 }
        let call = Call(taking: request.hits, from: bucket, key: key)
        guard case .take = step, case .answered(let given) = path.submit(call, drift: directory.drift, now: now) else {
            return nil
        }
        return answer(given.decision, wallTime: wallTime)
    }

    /// The call of the current step.
    var call: Call {
        switch step {
        case .reset: Call(resetting: bucket, key: key)
        case .take: Call(taking: request.hits, from: bucket, key: key)
        case .drain(let refusal): Call(taking: refusal.remaining, from: bucket, key: key)
        }
    }

    /// Takes the decision about the current step. Returns the answer, or nil if another step follows.
    mutating func decided(_ decision: Decision, wallTime: Int64) -> GubernatorAnswer? {
        switch step {
        case .reset:
            guard decision.isAllowed else { return .failure(GubernatorCheck.message(decision.cause ?? .timeout)) }
            step = .take
            guard bucket.isAccount, decision.resetAfter > 0 else { return nil }
            // Gubernator ignores the hits if there was a window to forget.
            return GubernatorAnswer(isOverLimit: false, limit: request.limit, remaining: request.limit)
        case .take:
            guard drainsBucket, decision.outcome == .limited, decision.remaining > 0 else {
                return answer(decision, wallTime: wallTime)
            }
            step = .drain(after: decision)
            return nil
        case .drain(var refusal):
            if decision.isAllowed {
                (refusal.remaining, refusal.resetAfter) = (decision.remaining, decision.resetAfter)
            }
            return answer(refusal, wallTime: wallTime)
        }
    }

    private func answer(_ decision: Decision, wallTime: Int64) -> GubernatorAnswer {
        if let cause = decision.cause { return .failure(GubernatorCheck.message(cause)) }
        return GubernatorAnswer(
            isOverLimit: !decision.isAllowed, limit: request.limit, remaining: decision.remaining,
            resetTime: resetTime(decision, wallTime: wallTime), hasNoRoom: decision.hasNoRoom)
    }

    /// Callers sleep until this time after a refusal.
    private func resetTime(_ decision: Decision, wallTime: Int64) -> Int64 {
        func milliseconds(_ time: Int64) -> Int64 {
            (Amount(time) + (GubernatorRequest.millisecond - 1)).value / GubernatorRequest.millisecond
        }
        if decision.hasNoRoom { return wallTime + milliseconds(decision.finiteWait) }
        if let end = decision.account?.limits.first?.endsAt {
            // Gubernator names the last millisecond of a calendar unit.
            return milliseconds(end) - (request.behavior.contains(.durationIsGregorian) ? 1 : 0)
        }
        guard request.algorithm == .leakyBucket, let period = try? request.period() else {
            return wallTime + milliseconds(decision.resetAfter)
        }
        // Gubernator counts whole tokens up to the limit, whatever the burst, and whole milliseconds for each.
        let interval: Int64 = period / GubernatorRequest.millisecond / request.limit
        return (Amount(request.limit - decision.remaining) * interval + wallTime).value
    }

    /// Why a request was not decided.
    static func message(_ cause: Decision.Cause) -> String {
        switch cause {
        case .isolated: "this node cannot reach the owner of the key or a majority of the nodes"
        case .paused: Shortage.pause.text
        case .timeout: "the cluster did not answer in time, and the tokens may have been spent"
        case .overloaded: Shortage.time.detail
        case .journalFull: Shortage.journal.text
        case .idsFull: Shortage.ids.text
        case .starting: "this node is starting"
        case .notUpgraded: "some nodes run an older version, which cannot do this: upgrade all nodes"
        }
    }
}
