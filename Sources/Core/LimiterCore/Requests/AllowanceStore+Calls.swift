/// What has become of a ``Call`` on its caller's thread.
public enum Submission: Sendable {
    case answered(Call.Answer)
    /// Only the runtime can decide. Nothing has been spent.
    case pending(PendingRequest)
}

extension AllowanceStore {
    /// Answers a call from the table if that is possible. `now` must be read after the call has arrived.
    public func submit(_ call: Call, drift: DriftBound, now: ClockTime) -> Submission {
        submission(of: call, key: { call.request.key }, drift: drift, now: now)
    }

    @inline(__always)
    fileprivate func submission(of call: Call, key: () -> [UInt8], drift: DriftBound, now: ClockTime) -> Submission {
        var request: PendingRequest = call.request
        guard request.idempotencyKey == nil else {
            request.key = key()
            return .pending(request)
        }
        if let joint = request.joint {
            guard let (decision, answer) = decide(joint, describesAll: call.describesAll, drift: drift, now: now) else {
                return .pending(request)
            }
            return .answered(Call.Answer(decision, joint: answer))
        }
        if request.purpose == .charge,
            let decision = pay(request.cost, to: request.bucket, key: key(), drift: drift, now: now)
        {
            return .answered(Call.Answer(decision))
        }
        var bucket: RequestedBucket = request.bucket
        // The table cannot refuse a caller that would wait for its turn.
        if bucket.mayWait { bucket.maximumWait = max(bucket.maximumWait, request.maximumWait) }
        if request.purpose == .take, request.cost > 0,
            let decision = decideFromTable(bucket, cost: request.cost, drift: drift, now: now)
        {
            tell(decision, about: bucket, key: key(), cost: request.cost, at: now)
            return .answered(Call.Answer(decision))
        }
        request.key = key()
        return .pending(request)
    }

    /// Pays a charge from an allowance; nil if none has enough.
    private func pay(_ cost: Int64, to bucket: RequestedBucket, key: [UInt8], drift: DriftBound, now: ClockTime)
        -> Decision?
    {
        let permit = JointCall.Permit(bucket: bucket, key: key, cost: cost)
        guard case .admitted(let decisions) = spend([permit], as: .charge, drift: drift, now: now) else { return nil }
        return decisions[0]
    }
}

extension SharedAllowances {
    /// A specialised copy of the function that all stores share.
    public func submit(_ call: Call, drift: DriftBound, now: ClockTime) -> Submission {
        submit(call, key: call.request.key, drift: drift, now: now)
    }

    /// The same for a call whose key is still in its caller's buffer. A hot key is never copied.
    public func submit(_ call: Call, key: @autoclosure () -> [UInt8], drift: DriftBound, now: ClockTime) -> Submission {
        submission(of: call, key: key, drift: drift, now: now)
    }
}
