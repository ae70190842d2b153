import MillraceBasics
import MillraceLimiterCore
import MillraceOperations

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

    /// The permits of a call. If it needs the log, their rules move there by `directory`, which is nil at a client.
    static func all(of request: PendingRequest, movingBy directory: RuleDirectory?) -> [PermitProgress] {
        let hasID: Bool = request.idempotencyKey != nil
        guard request.joint?.kind != .undo else { return [] }
        guard let joint = request.joint else { return [PermitProgress(request, need: .required)] }
        // A shadow rule refuses nobody, so it moves no other rule.
        let reserves: Bool = if case .reserve = joint.kind { true } else { false }
        let needsLog: Bool = hasID || reserves || joint.permits.count { !$0.bucket.isShadow } > 1
        // A call that can only be replayed counts nothing, so its rules stay where they are.
        let mayCount: Bool = !request.onlyRecalls
        return joint.permits.map { permit in
            let moves: Bool = mayCount && (needsLog || permit.bucket.isShadow && joint.permits.count > 1)
            let moved: RequestedBucket? = moves ? directory?.inLog(permit.bucket, key: KeyBytes(permit.key)) : nil
            var own = PendingRequest(
                bucket: moved ?? permit.bucket, key: permit.key, cost: min(max(0, permit.cost), Quota.maximumTokens),
                purpose: joint.kind == .charge && permit.cost > 0 ? .charge : .take, number: 0)
            // Most of a reservation usually comes back, so it earns its holder no allowance.
            own.isDemand = joint.kind == .acquire
            own.mayBeBlocked = request.mayBeBlocked && permit.bucket.ruleHash != 0
            return PermitProgress(own, need: permit.need)
        }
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
        let shown: Wait? = wait.map { .nanoseconds(max(1, Loans.wait($0, borrowed: look.borrowed))) }
        rate = look.showing(.refused(by: .rate), wait: shown ?? .forever)
    }

    /// What its caller is told.
    func decision(now: ClockTime) -> Decision {
        if let alone, alone.outcome == outcome { return alone }
        return account?.decision(about: request, owners: rate, now: now) ?? rate
            ?? .admitted(limit: request.bucket.burst, remaining: request.bucket.burst)
    }

    /// What its quotas have counted beyond `used`; nil if nothing must go back.
    func counted(beyond used: Int64) -> AccountResult? {
        guard let account, !account.isRefused, account.view.answer.rate == nil, used < account.tokens else {
            return nil
        }
        return AccountResult(view: account.view, spent: account.spent + used, tokens: account.tokens - used)
    }
}

extension [PermitProgress] {
    /// The permits that keep their call from passing.
    var refusing: [Int] {
        guard contains(where: { $0.outcome != .allowed }) else { return [] }
        let over: [Int] = JointCall.refusing(map { ($0.need, $0.outcome != .limited) })
        return indices.filter { self[$0].outcome == .unavailable || over.contains($0) }
    }

    /// Whether the log has refused them while this holder's own loans had their tokens. That can happen because a call
    /// for several permits does not wait for a renewal that is in flight.
    var areRefusedOnlyByOwnLoans: Bool {
        let over: [Int] = refusing
        return !over.isEmpty && allSatisfy { $0.alone == nil }
            && over.allSatisfy { self[$0].account?.metOwnLoan == true }
    }

    /// Whether their reservation must not pass without the log. Only its node could end it then, which is acceptable if
    /// no rule says `deny`.
    var needTheLog: Bool { contains { $0.request.bucket.onIsolation == .deny } }
}
