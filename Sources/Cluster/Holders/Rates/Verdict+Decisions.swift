import MillraceLimiterCore

extension Verdict {
    /// How long a request must wait after this verdict has refused it.
    func wait(of request: PendingRequest) -> Int64 {
        max(0, (Amount(refusalTat - axis) + (request.time ?? 0) - request.bucket.room).value)
    }

    /// The decision about the request with this number in the verdict's group. It is counted for its key.
    func decision(about request: PendingRequest, number: UInt64, keys: inout HotKeys, now: ClockTime) -> Decision {
        let bucket = request.bucket
        let time = request.time ?? 0
        guard number < UInt64(admitted) else {
            let usage: Int64 = max(0, tat - axis)
            let decision: Decision = .refused(
                by: hasNoRoom ? .room : .rate, wait: .nanoseconds(wait(of: request)), limit: bucket.burst,
                remaining: hasNoRoom ? 0 : bucket.terms.tokens(in: bucket.room - usage), resetAfter: usage)
            keys.update(bucket.id) { $0.traffic.count(decision, cost: request.cost, now: now) }
            return decision
        }
        // A reused turn may lie anywhere in the bucket. Then `refusalTat` has the bucket's real state.
        let own: AxisTime = tat(of: number, time: time)
        let shown: AxisTime = count > 1 || request.cost == 0 ? own : max(own, refusalTat)
        var decision = bucket.decision(allowed: true, cost: request.cost, tat: shown, at: axis)
        // A read-only request never waits, even if the bucket starts in debt under a new owner.
        if request.cost > 0 {
            decision.dueIn = max(0, (Amount(own - axis) - bucket.room).value)
            if request.purpose == .take { decision.noteTurn(now: now) }
        }
        if request.purpose == .charge, admitted == count, refusalTat < tat {
            decision.dueIn = Loans.wait(decision.dueIn, borrowed: tat - refusalTat)
        }
        if request.cost == 0 { decision.borrowed = min(max(0, tat - refusalTat), decision.usage) }
        let taken = request.purpose == .giveBack ? 0 : request.cost
        keys.update(bucket.id) { $0.traffic.count(decision, cost: taken, now: now) }
        return decision
    }
}
