/// Why a call is an error: it would move a rule to the log, and that rule says `countedBy: owners`.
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

    package var detail: String { "rule '\(rule)' says countedBy: owners, but \(need.rawValue) needs the log" }

    package var remedy: String {
        let other: String =
            switch need {
            case .idempotencyKey: "omit the idempotency key"
            case .reservation: "acquire or charge the tokens instead"
            case .severalPermits: "ask for this rule in a call of its own"
            case .ownLimit: "omit the limit"
            }
        return "\(other), or remove 'countedBy' from the rule"
    }

    package var description: String { "\(detail): \(remedy)" }
}

extension RuleDirectory {
    /// Throws if a bucket's rule must stay with its owners.
    package func checkMove(of bucket: RequestedBucket, for need: ForbiddenMove.Need) throws(ForbiddenMove) {
        guard staysWithOwners(bucket), let rule = ruleName(of: bucket) else { return }
        throw ForbiddenMove(rule: rule, need: need)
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

    /// Whether a bucket's rule says `countedBy: owners`, and had not moved before it did.
    package func staysWithOwners(_ bucket: RequestedBucket) -> Bool {
        !bucket.isInLog && policy(of: bucket)?.staysWithOwners == true
    }
}
