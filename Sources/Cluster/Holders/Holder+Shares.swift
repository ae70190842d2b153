import MillraceBasics
package import MillraceLimiterCore

// Under `onIsolation: share`, a node that is cut off still knows stored plans and blocks from its replica.

extension Holder {
    /// The key that ``decideByShare(knowing:now:)`` decides next; nil if no request waits for that.
    package var nextSharedKey: (bucket: RequestedBucket, key: [UInt8])? {
        guard let request = shares.undecided.first?.asked else { return nil }
        var bucket: RequestedBucket = request.bucket
        if bucket.isAccount { bucket.plan = limits(of: bucket, key: request.keyBytes).plan }
        return (bucket, request.key)
    }

    /// Decides that request, given the replica's answer to a look at its key.
    package mutating func decideByShare(knowing account: AccountAnswer, now: ClockTime) {
        let request: IsolationShares.Request = shares.undecided.removeFirst()
        if shares.undecided.isEmpty { shares.undecided = [] }
        let decision: Decision =
            share(for: request.asked, account, now: now)
            ?? .unavailable(request.cause, limit: request.asked.bucket.burst)
        if let step = request.step { return take(decision, for: step, of: request.asked.bucket) }
        decide(request.asked, sink: request.sink, arrived: request.arrived, decision)
    }

    /// Only the rate is shared. Nil if the key has other limits, and no rate.
    private mutating func share(for request: PendingRequest, _ account: AccountAnswer, now: ClockTime) -> Decision? {
        let bucket: RequestedBucket = request.bucket
        var decision = Decision(outcome: .allowed, limit: bucket.burst)
        decision.isIsolated = true
        guard account.blockedUntil <= account.time else {
            (decision.outcome, decision.retryAfter) = (.limited, account.blockedUntil - account.time)
            return decision
        }
        if let rate = bucket.isAccount ? directory?.rate(of: bucket, key: request.keyBytes, plan: account.plan) : bucket
        {
            return shares.decide(rate.with(bucket.priority), cost: request.cost, now: now)
        }
        let tier: AccountPolicy.Tier? = directory?.policy(of: bucket)?.tiers.first { $0.id == account.plan }
        return tier?.quotas.isEmpty == true ? decision : nil
    }
}
