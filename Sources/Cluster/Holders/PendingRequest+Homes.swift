import MillraceBasics
package import MillraceLimiterCore

// Which of a key's limits a request must ask, and how they are named there.

extension PendingRequest {
    /// Whether one token bucket at an owner decides the request alone.
    var asksOnlyItsRate: Bool { !bucket.asksAccount && !mayBeBlocked && joint == nil && idempotencyKey == nil }

    /// Whether it only takes tokens under a rule at the owners, does not wait, and needs no details.
    package var mayNeedOnlyItsRate: Bool {
        bucket.isAccount && !bucket.isInLog && !bucket.isOfCaller && bucket.needsOnlyNumbers && !bucket.isShadow
            && !bucket.isForRepeats && joint == nil && idempotencyKey == nil && purpose == .take
            && (1...Quota.maximumTokens).contains(cost) && maximumWait == 0 && bucket.maximumWait == 0
    }

    /// Whether even a short turn is given up if its caller leaves. That is not so at an owner if the request refills in
    /// under a millisecond and its key has no account, since there could be too many turns.
    var keepsShortTurns: Bool {
        maximumWait > 0 && purpose == .take && (bucket.isAccount || time ?? 0 >= 1_000_000)
    }
}

extension RequestedBucket {
    /// Whether an account's allowance can decide its requests.
    var mayBeLent: Bool { if case .rateOfPlan = accountLimits { false } else { asksAccount } }

    /// The limits that a request asks for, with the plan of its address.
    func limits(key: KeyBytes, in directory: RuleDirectory?) -> AccountLimits {
        let limits: AccountLimits = accountLimits
        guard case .rule(let rule, .none) = limits, let policy = directory?.policy(of: self) else { return limits }
        return .rule(rule, plan: policy.plan(ofAddress: key.array))
    }
}

extension RuleDirectory {
    /// The identity of a bucket's key, with the bucket's plan.
    func identityWithPlan(of bucket: borrowing RequestedBucket, key: borrowing KeyBytes) -> KeyIdentity {
        var identity: KeyIdentity = identity(of: bucket, key: key)
        if identity.rule != 0 { identity.plan = bucket.plan.number }
        return identity
    }
}
