import MillraceBasics
package import MillraceLimiterCore
import MillraceOperations

// Which of a key's limits a request must ask, and how they are named there.

extension PendingRequest {
    /// Whether one token bucket at an owner decides the request alone.
    var asksOnlyItsRate: Bool { !bucket.asksAccount && !mayBeBlocked && joint == nil && idempotencyKey == nil }

    /// Whether only the log can decide it, and no allowance can help: see ``DirectCalls``.
    package var isDirect: Bool {
        guard idempotencyKey == nil else { return true }
        return switch joint?.kind {
        case .reserve?, .progress?, .renew?, .end?, .undo?: true
        case .acquire?, .charge?, nil: false
        }
    }

    /// Whether a node may refuse it for overload. What reports use or returns tokens must always pass.
    package var mayBeShed: Bool {
        switch joint?.kind {
        case .acquire?, .reserve?: true
        case .charge?, .progress?, .renew?, .end?, .undo?: false
        case nil: purpose == .take
        }
    }

    /// Whether its node takes it back if the log decides too late. It does not if the call has passed by `onIsolation:
    /// allow`, or reports work that was done.
    var mayBeWithdrawn: Bool {
        mayBeShed && !(joint?.permits.allSatisfy { $0.bucket.onIsolation == .allow } ?? (bucket.onIsolation == .allow))
    }

    /// Whether the log decides it, and no owner.
    package var goesToLog: Bool {
        isDirect || bucket.isInLog || bucket.isAccount && bucket.isOfCaller || joint?.permits.count ?? 0 > 1
    }

    /// Whether it is only under shadow rules, which never refuse a call.
    package var isShadow: Bool { joint?.permits.allSatisfy(\.bucket.isShadow) ?? bucket.isShadow }

    /// Whether it may only be replayed: see ``RequestedBucket/isForRepeats``.
    var onlyRecalls: Bool {
        guard idempotencyKey != nil else { return false }
        guard let joint else { return bucket.isForRepeats }
        return joint.kind != .undo && joint.permits.contains(where: \.bucket.isForRepeats)
    }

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

    /// What an answer says about an account. `asked` is the bucket of its request.
    @inline(__always)
    func view(
        of account: RequestedBucket, asked: RequestedBucket, key: KeyBytes, _ policy: AccountPolicy?,
        _ answer: AccountAnswer, spares: inout SpareObjects<AccountView>, now: ClockTime
    ) -> AccountView {
        .made(
            from: &spares, of: account, rate: asked.isInLog ? nil : rate(of: asked, key: key, plan: answer.plan),
            tier: policy.flatMap { policy in policy.index(of: answer.plan).map { policy.tiers[$0] } },
            answer: answer, heardAt: now)
    }
}

extension CallTerms {
    /// What the log needs to decide a request whole, if that may `wait` for so many nanoseconds.
    init(of bucket: RequestedBucket, need: JointCall.Need, wait: Int64) {
        self.init(range: bucket.range)
        (priority, self.need, maximumWait) = (bucket.priority, need, min(max(0, wait), Rule.maximumDelay))
    }
}
