package import MillraceAccounts
import MillraceBasics
package import MillraceLimiterCore

// A rule with plans and no quotas stays at the owners. A node finds a quiet key's plan and block in its own replica.

extension Holder {
    /// Reads a quiet account from the node's replica, without opening it. Nil if the read must go through the queue.
    mutating func read(_ request: PendingRequest, from replica: Replica, now: ClockTime) -> AccountView? {
        let bucket: RequestedBucket = request.bucket
        guard let policy = directory?.policy(of: bucket),
            let (answer, demand) = look(at: request, in: replica, now: now)
        else { return nil }
        accounts.keep(demand, ofClosed: bucket.id)
        return view(of: bucket, asked: bucket, key: request.keyBytes, policy, answer, now: now)
    }

    /// The token bucket of a request's plan, if that bucket's decision is all that the caller needs. The request can
    /// then ask its owner like any other, and needs no ``OpenCall``.
    package mutating func rateAlone(
        for request: PendingRequest, by replica: (inout AccountRequest) -> AccountAnswer?, now: ClockTime
    )
        -> RequestedBucket?
    {
        guard directory?.policy(of: request.bucket)?.periods.isEmpty == true,
            let (answer, demand) = look(at: request, in: replica, now: now), answer.blockedUntil == 0,
            answer.windows.isEmpty,
            var rate = directory?.rate(of: request.bucket, key: request.keyBytes, plan: answer.plan)?.with(
                request.bucket.priority),
            rate.time(of: request.cost) != nil
        else { return nil }
        accounts.keep(demand, ofClosed: request.bucket.id)
        rate.maximumWait = 0
        return rate
    }

    /// What the replica says of a quiet account, and the account's demand with this request.
    @inline(__always)
    private mutating func look(at request: PendingRequest, in replica: Replica, now: ClockTime)
        -> (AccountAnswer, AccountDemand)?
    {
        let (bucket, key): (RequestedBucket, KeyBytes) = (request.bucket, request.keyBytes)
        guard !role.isClient, bucket.isAccount, reachesLog(now: now),
            var demand = accounts.demand(ofClosed: bucket.id, now: now)
        else { return nil }
        demand.add(requests: 1, tokens: 0, now: now)
        var read = AccountRequest(account: bucket.id, limits: limits(of: bucket, key: key), cost: 0, count: 1)
        read.key = key
        guard !demand.isBusy, let answer = replica(&read), answer.admitted > 0 else { return nil }
        return (answer, demand)
    }
}

extension PendingRequest {
    /// Whether it only takes tokens under a rule at the owners, does not wait, and needs no details.
    package var mayNeedOnlyItsRate: Bool {
        bucket.isAccount && !bucket.isInLog && !bucket.isOfCaller && bucket.needsOnlyNumbers && !bucket.isShadow
            && !bucket.isForRepeats && joint == nil && idempotencyKey == nil && purpose == .take
            && (1...Quota.maximumTokens).contains(cost) && maximumWait == 0 && bucket.maximumWait == 0
    }
}
