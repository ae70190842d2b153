import MillraceClusterState
import MillraceHolders
import MillraceLimiterCore

// After a crash, the next owner knows no turns. It would count a key's usage as spent, and spent tokens may move, but
// turns must not. So the log marks each key with a queue, and where that may end (docs/internals/proof.md, "Waiting").

extension Tenure {
    /// The latest end of a turn that needs no mark in the log. After a crash, nothing counts as spent for that long.
    private func shortWaitEnd(of bucket: OwnedBucket, axis: AxisTime) -> AxisTime {
        bucket.terms.emptyTat(at: axis) + Decision.shortWait
    }

    private func queueEnd(of id: BucketID, log: borrowing RangeState) -> AxisTime {
        log.queues[id].flatMap { $0.isOpen ? $0.unlistedEnd : nil } ?? .never
    }

    /// How far the log covers a bucket for these requests.
    func coveredEnd(
        of bucket: OwnedBucket, for group: WaitingGroup, log: borrowing RangeState, axis: AxisTime
    ) -> AxisTime {
        let end: AxisTime = coveredEnd(of: bucket, log: log, axis: axis)
        guard group.mayWaitForTurn else { return end }
        return min(end, max(queueEnd(of: bucket.id, log: log), shortWaitEnd(of: bucket, axis: axis)))
    }

    /// Tells the log of turns that will end at `end`. The mark travels with a bound: `hasBound` says whether one was
    /// just proposed for this bucket. If an earlier bound is in flight, the requests ask again when it is applied.
    mutating func requestQueue(
        upTo end: AxisTime, of bucket: inout OwnedBucket, hasBound: Bool, log: borrowing RangeState, axis: AxisTime
    ) {
        guard end > shortWaitEnd(of: bucket, axis: axis) else { return }
        if !hasBound {
            guard queueEnd(of: bucket.id, log: log) < end, !proposed.isRepeating(bucket.id),
                !awaitsBound(bucket, log: log, axis: axis)
            else { return }
            repeatBound(of: bucket.id, &bucket.record)
        }
        let queue = LoggedQueue(of: bucket.id, unlistedEnd: max(bucket.record.proposed, bucket.tat))
        proposed.add(queue, withBound: proposed.count - 1)
    }

    /// Lets a key's mark reach to `end`, with the next bound, which must be that key's lowering. `.never` removes it.
    mutating func endQueue(of id: BucketID, at end: AxisTime = .never, log: borrowing RangeState) {
        if log.queues[id] != nil { proposed.add(LoggedQueue(of: id, unlistedEnd: end), withBound: proposed.count) }
    }

    /// One turn for all that may wait in a key's queue, according to its mark; nil if none can.
    func unknownTurn(of bucket: OwnedBucket, log: borrowing RangeState, axis: AxisTime) -> Handover.Turn? {
        guard let queue = log.queues[bucket.id], case let due = min(bucket.tat, queue.opened.unlistedEnd), due > axis
        else { return nil }
        return Handover.Turn(key: bucket.id, id: Handover.Turn.unknown, start: axis, end: bucket.tat, due: due)
    }

    /// After a crash, all the usage of a key with a queue counts as one turn that nobody can give up.
    mutating func inheritQueues(log: borrowing RangeState) {
        let axis: AxisTime = axis(at: since)
        for queue in log.queues.all {
            guard let bucket = bucket(of: queue.key, log: log, axis: axis),
                let turn = unknownTurn(of: bucket, log: log, axis: axis)
            else { continue }
            let piece = Handover.Piece(key: queue.key, kind: .held, start: axis, end: bucket.tat)
            inherit([piece], of: queue.key, log: log, axis: axis)
            inherit(turns: [turn], lag: nil)
        }
        earlier.expectTurns(until: turns.incompleteUntil)
    }
}
