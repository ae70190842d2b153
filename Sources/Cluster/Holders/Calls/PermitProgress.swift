import MillraceBasics
import MillraceLimiterCore

/// What the limits of one permit have said so far.
struct PermitProgress {
    let request: PendingRequest
    let need: JointCall.Need
    /// The last result from the permit's account; nil if that was not asked.
    var account: AccountResult?
    /// Whether that was the log's decision, and not just a read.
    var isCounted: Bool = false
    /// The owner's decision about the permit's rate.
    var rate: Decision?
    /// The verdict that has brought the tokens of its rate, and their bucket.
    var admission: (id: AdmissionID, bucket: BucketID)?
    /// The decision that was made without the cluster: an error, or that of `onIsolation`.
    var alone: Decision?
    private let inPlace = InPlace()

    init(_ request: PendingRequest, need: JointCall.Need) {
        (self.request, self.need) = (request, request.bucket.isShadow ? .optional : need)
    }

    /// Whether it asks for tokens, and so can be over a limit.
    var takes: Bool { request.purpose == .take && request.cost > 0 }

    /// Whether its plan and its block must be read before its owner is asked.
    var needsRead: Bool { !request.bucket.isInLog && (request.bucket.isAccount || request.mayBeBlocked) }

    /// The token bucket that the permit must pass at an owner; nil if its plan has no rate, or if the rate is in the
    /// log.
    var ownersBucket: RequestedBucket? {
        guard !request.bucket.isInLog, alone == nil else { return nil }
        return needsRead ? account?.view.rate(for: request.bucket) : request.bucket
    }

    /// Whether the log has yet to count it.
    var needsCount: Bool {
        guard !isCounted, outcome == .allowed else { return false }
        return request.bucket.isInLog
            || account?.view.hasQuotas == true && (request.cost > 0 || request.purpose == .reset)
    }

    var outcome: Decision.Outcome {
        account?.isRefused == true || rate?.outcome == .limited ? .limited : alone?.outcome ?? .allowed
    }

    /// Takes a look at the rate of a permit whose call is refused. It only says how long the caller must wait.
    mutating func take(look: Decision, at bucket: RequestedBucket) {
        guard look.isAllowed, !look.isIsolated, look.account?.blockedUntil == nil else { return }
        rate = look
        let wait: Int64? = takes ? bucket.wait(for: request.cost, usage: look.usage) : 0
        guard wait ?? .max > (bucket.mayWait ? request.maximumWait : 0) else { return }
        (rate!.outcome, rate!.retryAfter) = (
            .limited, wait.map { max(1, Loans.wait($0, borrowed: look.borrowed)) } ?? -1
        )
    }

    /// What its caller is told.
    func decision(now: ClockTime) -> Decision {
        if let alone, alone.outcome == outcome { return alone }
        return account?.decision(about: request, owners: rate, now: now) ?? rate
            ?? Decision(outcome: .allowed, limit: request.bucket.burst, remaining: request.bucket.burst)
    }
}
