import MillraceClusterState
import MillraceHolders
import MillraceLimiterCore

// After a crash, the next owner counts a key's usage as spent, and would let a refund move it. Turns must not move. So
// the log marks the keys that have a queue, and says where the queue may end (docs/internals/proof.md, "Waiting").

extension Tenure {
    /// The latest end of a turn that the log need not know of. A new owner counts nothing as spent for that long.
    private func shortWaitEnd(of bucket: OwnedBucket, axis: AxisTime) -> AxisTime {
        bucket.terms.emptyTat(at: axis) + Decision.shortWait
    }

    private func queueEnd(of id: BucketID, log: borrowing RangeState) -> AxisTime {
        log.queues[id].flatMap { $0.isOpen ? $0.unlistedEnd : nil } ?? .never
    }

    /// How far the log covers a bucket for these requests.
    func coveredEnd(
        of bucket: OwnedBucket, for group: WaitingGroup, in format: Format, log: borrowing RangeState, axis: AxisTime
    ) -> AxisTime {
        let end: AxisTime = coveredEnd(of: bucket, log: log, axis: axis)
        guard group.mayWaitForTurn, format >= .calls, !isLegacy else { return end }
        return min(end, max(queueEnd(of: bucket.id, log: log), shortWaitEnd(of: bucket, axis: axis)))
    }

    /// Tells the log of turns that will end at `end`. `hasBound` says whether the last bound was just proposed for this
    /// bucket. If an earlier one is on its way, the requests ask again when that has arrived.
    mutating func requestQueue(
        upTo end: AxisTime, of bucket: inout OwnedBucket, hasBound: Bool, log: borrowing RangeState, axis: AxisTime
    ) {
        guard !isLegacy, end > shortWaitEnd(of: bucket, axis: axis) else { return }
        if !hasBound {
            guard queueEnd(of: bucket.id, log: log) < end, !proposed.isRepeating(bucket.id),
                !awaitsBound(bucket, log: log, axis: axis)
            else { return }
            repeatBound(of: bucket.id, &bucket.record)
        }
        let queue = LoggedQueue(of: bucket.id, unlistedEnd: max(bucket.record.proposed, bucket.tat))
        proposed.add(queue, withBound: proposed.count - 1)
    }

    /// Ends a key's queue with the next bound, which must lower its own. Its turns now count as spent, or are gone.
    mutating func dropQueue(of id: BucketID, log: borrowing RangeState) {
        if log.queues[id] != nil { proposed.add(LoggedQueue(of: id), withBound: proposed.count) }
    }

    /// After a crash, all the usage of a key with a queue counts as one turn that nobody can give up.
    mutating func inheritQueues(log: borrowing RangeState) {
        let axis: AxisTime = axis(at: since)
        for queue in log.queues.all {
            guard let bucket = bucket(of: queue.key, log: log, axis: axis),
                case let due = min(bucket.tat, queue.opened.unlistedEnd), due > axis
            else { continue }
            let piece = Handover.Piece(key: queue.key, kind: .held, start: axis, end: bucket.tat)
            inherit([piece], of: queue.key, log: log, axis: axis)
            let turn = Handover.Turn(key: queue.key, id: Handover.Turn.unknown, start: axis, end: bucket.tat, due: due)
            inherit(turns: [turn], lag: nil)
        }
        earlier.expectTurns(until: turns.incompleteUntil)
    }
}
