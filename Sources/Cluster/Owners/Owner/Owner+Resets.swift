import MillraceClusterState
import MillraceHolders
import MillraceLimiterCore

// A reset makes a key's bucket full. It is confirmed when the log has the lowered bound, so that no crash undoes it.

extension Tenure {
    /// Forgets what a key has used. Returns how many bounds the log must apply before the reset survives a crash.
    mutating func reset(
        _ bucket: inout OwnedBucket, named: NamedBucket, log: borrowing RangeState, axis: AxisTime
    ) -> UInt64 {
        let old: BucketRecord = bucket.record
        bucket.record = BucketRecord(tat: axis, proposed: old.proposed, loweredAt: old.loweredAt, tag: old.tag)
        // Usage from before the upgrade must not be carried over again.
        (bucket.record.carriedOver, bucket.record.mayFall) = (AxisTime(ns: 0), true)
        crashCosts.end(of: bucket.id, by: axis)
        passSlack(of: &bucket, log: log, axis: axis)
        returned.forget(bucket.id)
        earlier.forget(bucket.id)
        _ = turns.take(of: bucket.id) { _ in true }
        unwatch(bucket.id)
        let legacy: [BucketID] = ([named.id] + named.predecessors.map(\.id)).filter { log.bounds.bound($0) > axis }
        for id in legacy { proposed.add(Bound(id: id, time: axis)) }
        if !legacy.isEmpty || max(old.proposed, bucket.bound) > axis {
            endQueue(of: bucket.id, log: log)
            lowerBound(of: bucket.id, &bucket.record)
        }
        return bucket.record.loweredAt
    }
}

extension Owner {
    mutating func reset(
        _ waiter: Tenure.Waiter, in range: RangeID, _ bucket: inout OwnedBucket, state: borrowing ReplicatedState,
        now: ClockTime
    ) {
        let axis: AxisTime = tenures[range].axis(at: now)
        var waiter: Tenure.Waiter = waiter
        let used: Int64 = max(0, tenures[range].shownTat(of: bucket, axis: axis) - axis)
        waiter.lowering = (used, tenures[range].reset(&bucket, named: waiter.bucket, log: state[range], axis: axis))
        if isTracing { resets.append(bucket.id) }
        confirmLowering(waiter, in: range, state: state, now: now)
    }

    /// Answers a reset or a return, or lets it wait until the log has its key's lowered bound.
    mutating func confirmLowering(
        _ waiter: Tenure.Waiter, in range: RangeID, state: borrowing ReplicatedState, now: ClockTime
    ) {
        guard let lowering = waiter.lowering, lowering.bounds <= state[range].appliedBounds else {
            enqueue(waiter, in: range, now: now)
            return
        }
        give(waiter.confirmation(at: tenures[range].axis(at: now)), to: waiter.conversation)
    }
}
