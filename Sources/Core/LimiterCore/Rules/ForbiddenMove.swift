/// Why a call is an error: it would move a rule to the log, and that rule says `countedBy: owners`, or
/// would not reach its rate there.
package struct ForbiddenMove: Error, Equatable, CustomStringConvertible {
    /// What the call needs the log for.
    package enum Need: String {
        case idempotencyKey = "a call with an idempotency key"
        case reservation = "a reservation"
        case severalPermits = "a call for several permits"
        case ownLimit = "a request with its own limit"
    }

    package let rule: String
    package let need: Need
    /// The rate that the log would not reach; nil if the rule says `countedBy: owners`.
    package var shortBurst: Limit?

    package var detail: String {
        guard let shortBurst else { return "rule '\(rule)' says countedBy: owners, but \(need.rawValue) needs the log" }
        return
            "\(need.rawValue) needs the log, where rule '\(rule)' would not reach its rate with a burst of \(shortBurst.burst)"
    }

    /// What would let the call pass.
    package var changeOfRule: String {
        shortBurst.map { "raise the burst to \($0.leastBurstInLog)" } ?? "remove 'countedBy' from the rule"
    }

    package var remedy: String {
        let other: String =
            switch need {
            case .idempotencyKey: "omit the idempotency key"
            case .reservation: "acquire or charge the tokens instead"
            case .severalPermits: "ask for this rule in a call of its own"
            case .ownLimit: "omit the limit"
            }
        return "\(other), or \(changeOfRule)"
    }

    package var description: String { "\(detail): \(remedy)" }
}

extension RuleDirectory {
    /// Throws if a bucket's rule must stay with its owners.
    package func checkMove(of bucket: RequestedBucket, for need: ForbiddenMove.Need) throws(ForbiddenMove) {
        guard staysWithOwners(bucket), ruleName(of: bucket) != nil, let rule = rule(of: bucket) else { return }
        throw ForbiddenMove(rule: rule.name, need: need, shortBurst: rule.countedBy == .owners ? nil : rule.shortBurst)
    }

    /// Throws if a call would move a rule that must stay with its owners.
    package func checkMoves(by request: PendingRequest) throws(ForbiddenMove) {
        guard let joint = request.joint else {
            if request.idempotencyKey != nil { try checkMove(of: request.bucket, for: .idempotencyKey) }
            return
        }
        guard joint.kind != .undo else { return }
        let enforced: Int = joint.permits.count { !$0.bucket.isShadow }
        for permit in joint.permits {
            if case .reserve = joint.kind { try checkMove(of: permit.bucket, for: .reservation) }
            if enforced > 1 || permit.bucket.isShadow && joint.permits.count > 1 {
                try checkMove(of: permit.bucket, for: .severalPermits)
            }
            if request.idempotencyKey != nil { try checkMove(of: permit.bucket, for: .idempotencyKey) }
        }
    }

    /// Whether no call may move a bucket's rule, which has not moved yet.
    package func staysWithOwners(_ bucket: RequestedBucket) -> Bool {
        !bucket.isInLog && place(of: bucket).map { compiled[$0].staysWithOwners } == true
    }
}
