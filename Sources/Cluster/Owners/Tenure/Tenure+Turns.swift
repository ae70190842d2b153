import MillraceClusterState
import MillraceHolders
import MillraceLimiterCore

// A request that may wait gets the next span of its bucket, even beyond the burst. Its turn is due when that span ends
// within the burst. At `10/s` with an empty bucket, three requests for one token are due in 0.1, 0.2 and 0.3 s. Until
// then their tokens do not count as spent, so nothing moves them (docs/internals/proof.md, "Waiting").

extension Tenure {
    /// Records the turns of a group's first `count` requests, which were just admitted. The last span ends at `end`.
    mutating func noteTurns(
        _ count: Int64, of waiter: Waiter, upTo end: AxisTime, in bucket: OwnedBucket, axis: AxisTime
    ) {
        guard waiter.group.mayWaitForTurn else { return }
        for k in 0..<count {
            let end: AxisTime = end - (count - 1 - k) * waiter.group.time
            let due: AxisTime = end - bucket.terms.tolerance
            guard
                due - axis > Decision.shortWait
                    || due > axis && turns.hasRoomForShortWait
                        && (waiter.group.mayRefund || mayGetTimeBack(bucket, axis: axis))
            else { continue }
            let id: AdmissionID = waiter.admission(Int(k), axis: axis)
            turns.add(Handover.Turn(key: bucket.id, id: id.value, start: end - waiter.group.time, end: end, due: due))
        }
    }

    /// Gives the first request of a group the first dead turn that is large enough, if it may wait for that long.
    mutating func takeDeadTurn(
        for waiter: Waiter, of bucket: OwnedBucket, closed: Int64, log: borrowing RangeState,
        axis: AxisTime
    ) -> Reuse {
        let (group, terms): (WaitingGroup, BucketTerms) = (waiter.group, bucket.terms)
        guard group.mayWaitForTurn, !turns.isEmpty,
            let dead = turns.firstDead(of: bucket.id, for: group.time, tolerance: terms.tolerance, axis: axis),
            dead.end
                <= allowedEnd(
                    of: terms, for: group.priority, maximumWait: group.maximumWait, closed: closed, axis: axis)
        else { return .nothing }
        guard dead.end <= coveredEnd(of: bucket, for: group, log: log, axis: axis) else {
            return .uncovered(end: dead.end)
        }
        turns.revive(dead, as: waiter.admission(0, axis: axis).value)
        wasUsed = true
        return .admitted(end: dead.end)
    }

    /// Gives up an unused turn, and returns the virtual time of its tokens; nil if the turn is not known.
    mutating func giveUpTurn(_ id: UInt64, of bucket: inout OwnedBucket, log: borrowing RangeState, axis: AxisTime)
        -> Int64?
    {
        guard let (time, freed) = turns.giveUp(id, of: bucket.id, axis: axis) else { return nil }
        for place in freed {
            earlier.remove(place, of: bucket.id)
            settle(place, used: 0, of: &bucket, axis: axis)
            noteSpent(-place.length, of: bucket.id, bucket.record, axis: axis)
        }
        guard !freed.isEmpty, log.queues[bucket.id] != nil else { return time }
        if axis >= turns.incompleteUntil, turns[bucket.id].allSatisfy({ $0.due <= axis }) {
            endQueue(of: bucket.id, log: log)
        }
        lowerBound(of: bucket.id, &bucket.record)
        return time
    }

    private func mayGetTimeBack(_ bucket: OwnedBucket, axis: AxisTime) -> Bool {
        bucket.record.mayFall || lentTime(of: bucket.id, axis: axis) > 0
    }

    /// Counts the turns that are due as spent, so that they can move down into returned time before that expires.
    mutating func spendPassedTurns(axis: AxisTime) {
        for turn in turns.takePassed(at: axis) where turn.end > axis {
            guard var bucket = storedBucket(turn.key), mayGetTimeBack(bucket, axis: axis) else { continue }
            settle(turn.place, used: turn.place.length, of: &bucket, axis: axis)
            buckets[buckets.find(turn.key)!] = bucket.record
        }
    }

    /// Takes over the turns of the last tenure. They may come early by `lag`, since the axis has fallen back that far.
    mutating func inherit(turns inherited: [Handover.Turn], lag: AxisLag?) {
        for var turn in inherited where turn.end <= storedBucket(turn.key)?.tat ?? .never {
            turn.lag = min(turn.lag + max(1, lag?.time ?? AxisLag.longest), AxisLag.longest)
            turns.add(turn)
        }
    }

    private mutating func settle(_ place: AxisSpan, used: Int64, of bucket: inout OwnedBucket, axis: AxisTime) {
        takeBack(SettledSpan(start: place.start, end: place.end, used: used), to: &bucket, axis: axis)
    }

}
