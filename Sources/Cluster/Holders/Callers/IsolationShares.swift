import MillraceBasics
import MillraceLimiterCore

/// What a node admits on its own under `onIsolation: share` while it cannot reach a key's owner: its part of the burst
/// and the rate, by plain GCRA on its own clock.
struct IsolationShares: ~Copyable {
    /// The maximum number of buckets. Beyond that the fullest one is evicted. That is acceptable, because `share` gives
    /// up the promise.
    static let capacity = 65_536

    /// A request that waits until the node has looked its key up in its replica.
    struct Request {
        let asked: PendingRequest
        let sink: Int
        let step: OpenCall.Step?
        let arrived: ClockTime
        let cause: Decision.Cause
    }

    private var tats: KeyedTable<Int64>
    /// The number of nodes that share each bucket. It follows the cluster's members.
    private var nodes: Int64

    init(nodes: Int, capacity: Int = IsolationShares.capacity) {
        self.nodes = Int64(nodes)
        tats = KeyedTable(capacity: capacity)
    }

    mutating func divide(among nodes: Int) { self.nodes = Int64(max(1, nodes)) }

    /// Decides a request, given the replica's answer to a look at its key: a node that is cut off still knows stored
    /// plans and blocks. Only the rate is shared. Nil if the key has other limits, and no rate.
    mutating func decide(
        _ request: PendingRequest, knowing account: AccountAnswer, in directory: RuleDirectory?, now: ClockTime
    ) -> Decision? {
        let bucket: RequestedBucket = request.bucket
        let blockedFor: Int64 = account.blockedUntil - account.time
        var decision: Decision =
            blockedFor > 0
            ? .refused(by: .block, wait: .nanoseconds(blockedFor), limit: bucket.burst) : .admitted(limit: bucket.burst)
        decision.isIsolated = true
        guard decision.isAllowed else { return decision }
        if let rate = bucket.isAccount ? directory?.rate(of: bucket, key: request.keyBytes, plan: account.plan) : bucket
        {
            return decide(rate.with(bucket.priority), cost: request.cost, now: now)
        }
        let tier: AccountPolicy.Tier? = directory?.policy(of: bucket)?.tiers.first { $0.id == account.plan }
        return tier?.quotas.isEmpty == true ? decision : nil
    }

    /// One N-th of the part of the bucket that a request can use, rounded down; nil if that is nothing.
    private func part(of bucket: RequestedBucket) -> RequestedBucket? {
        var terms = bucket.terms
        let units = bucket.room / terms.emissionInterval / nodes
        guard units > 0 else { return nil }
        terms.emissionInterval *= nodes
        terms.tolerance = units * terms.emissionInterval
        terms.criticalReserve = 0
        return RequestedBucket(id: bucket.id, range: bucket.range, terms: terms)
    }

    mutating func decide(_ bucket: RequestedBucket, cost: Int64, now: ClockTime) -> Decision {
        guard let part = part(of: bucket) else { return .unavailable(.isolated, limit: bucket.burst) }
        let position: Int
        if let known = tats.find(bucket.id) {
            position = known
        } else {
            if tats.isFull,
                let (id, _) = tats.sweep(64, rank: { _, tat in tat }, removing: { _, tat in tat <= now.ns }),
                tats.isFull
            {
                tats.remove(at: tats.find(id)!)
            }
            guard let new = tats.insert(bucket.id, now.ns) else {
                return .unavailable(.overloaded, limit: bucket.burst)
            }
            position = new
        }
        let start = max(tats[position], now.ns)
        var allowed = false
        if let time = part.time(of: cost), start + time <= now.ns + part.room {
            allowed = true
            tats[position] = start + time
        }
        var decision = part.decision(
            allowed: allowed, cost: cost, tat: AxisTime(ns: tats[position]), at: AxisTime(ns: now.ns))
        decision.isIsolated = true
        return decision
    }
}
