import MillraceClusterState
import MillraceHolders
import MillraceLimiterCore

// Tokens that come back: the rest of an allowance, a turn that is given up, or a caller's negative quantity. The `tat`
// falls, or the time waits in ``ReturnedSpans`` (docs/internals/proof.md, "Tokens that come back").

extension Tenure {
    /// How many allowance requests a bucket refuses after a caller has given tokens back. The owner learns late what
    /// was spent from an allowance. So it decides every request itself while callers keep giving tokens back.
    static let lendingPause: UInt8 = 64

    /// Takes back what an allowance or a turn has not used.
    mutating func takeBack(_ settled: SettledSpan, to bucket: inout OwnedBucket, axis: AxisTime) {
        if settled.used < settled.end - settled.start { bucket.record.mayFall = true }
        let lent: Int64 = longAllowances.remove(AxisSpan(start: settled.start, end: settled.end), of: bucket.id)
        fileSpent(of: &bucket, axis: axis)
        let part = ReturnedSpans.Part(start: settled.start, free: settled.start + settled.used, end: settled.end)
        returned.add(part, to: &bucket, at: axis)
        if !bucket.record.hasLent { keepSpent(of: bucket.id, in: &bucket.record, axis: axis) }
        guard lent > 0 else { return }
        // What the axis passes of an allowance never comes back.
        if settled.start < axis || returned.time(of: bucket.id, upTo: axis + Loans.returningTime, at: axis) > 0 {
            bucket.record.isEstimate = true
        }
    }

    /// Whether less than `time` is known to be spent, while holders may be about to report more.
    func awaitsSpending(_ time: Int64, of bucket: OwnedBucket, axis: AxisTime) -> Bool {
        bucket.record.hearsOfSpending
            && spentTime(of: bucket, axis: axis) < min(time, shownTat(of: bucket, axis: axis) - axis)
    }

    /// Whether a group would be refused for the allowances of an earlier rate, which are about to come back.
    func awaitsReturns(for group: WaitingGroup, of bucket: OwnedBucket, closed: Int64, waited: Int64, axis: AxisTime)
        -> Bool
    {
        guard !earlierLoans.isEmpty, earlierLoans[bucket.id] != nil, waited < Owner.longestPostponement,
            case let lent = lentTime(of: bucket.id, axis: axis), lent > 0
        else { return false }
        let allowed: AxisTime = allowedEnd(
            of: bucket.terms, for: group.priority, maximumWait: group.maximumWait, closed: closed, axis: axis)
        let room: Int64 = allowed - max(shownTat(of: bucket, axis: axis), axis)
        return room / max(1, group.time) < Int64(group.count) && lent >= group.time - room
    }

    /// How much of a bucket's usage is known to be spent, so that no holder has it.
    func spentTime(of bucket: OwnedBucket, axis: AxisTime) -> Int64 {
        var spent: Int64 = max(0, bucket.record.spentEnd - max(bucket.record.spentStart, axis))
        for part in returned.parts(of: bucket.id, at: axis) { spent += max(0, part.free - max(part.start, axis)) }
        return spent
    }

    /// Like ``spentTime(of:axis:)``, but without inherited usage that may still include allowances.
    func ownSpentTime(of bucket: OwnedBucket, axis: AxisTime) -> Int64 {
        max(0, spentTime(of: bucket, axis: axis) - earlier.doubtfulTime(of: bucket.id, axis: axis))
    }

    /// Forgets returned time that the axis has passed, once a second.
    mutating func expireReturns(axis: AxisTime) {
        guard axis >= nextExpiry else { return }
        nextExpiry = axis + 1_000_000_000
        returned.expire(at: axis)
        spendPassedTurns(axis: axis)
        expireReportedUsage(axis: axis)
        earlier.expire(at: axis)
        crashCosts.expire(at: axis)
    }

    /// Takes back unused tokens and returns the amount. The caller does not say which spans they came from. So the
    /// owner takes back only time that it knows is spent and that the axis has not passed.
    mutating func takeBack(_ time: Int64, to bucket: inout OwnedBucket, axis: AxisTime) -> Int64 {
        bucket.record.lendingPause = Tenure.lendingPause
        settleInherited(for: time, of: &bucket, axis: axis)
        return free(min(time, ownSpentTime(of: bucket, axis: axis)), of: &bucket, axis: axis)
    }

    /// Frees spent time, the latest first, and returns how much.
    mutating func free(_ time: Int64, of bucket: inout OwnedBucket, axis: AxisTime) -> Int64 {
        let end = bucket.record.spentEnd
        let start = max(end - time, bucket.record.spentStart, axis)
        bucket.record.mayFall = true
        var freed: Int64 = max(0, end - start)
        if freed > 0 {
            bucket.record.spentEnd = start
            returned.add(ReturnedSpans.Part(start: start, free: start, end: end), to: &bucket, at: axis)
        }
        freed += returned.free(time - freed, of: &bucket, at: axis)
        noteSpent(-freed, of: bucket.id, bucket.record, axis: axis)
        return freed
    }

    /// The `tat` reported to holders, computed as if all returned time were at the end of the bucket.
    func shownTat(of bucket: OwnedBucket, axis: AxisTime) -> AxisTime {
        returned.isEmpty ? bucket.tat : bucket.tat - returned.time(of: bucket.id, upTo: bucket.tat, at: axis)
    }

    /// Where a bucket's usage would end without the returned time above `limit`, such as free time below a late turn.
    func end(of bucket: OwnedBucket, withoutGapsAbove limit: AxisTime, axis: AxisTime) -> AxisTime {
        guard bucket.tat > max(limit, axis) else { return max(bucket.tat, axis) }
        return max(limit, shownTat(of: bucket, axis: axis) + returned.time(of: bucket.id, upTo: limit, at: axis))
    }

    /// Moves the record's spent span to the returned spans, so that the free time around it can merge. It must leave
    /// the record, because its tokens may move, and its place may then be handed out again.
    mutating func fileSpent(of bucket: inout OwnedBucket, axis: AxisTime) {
        let (start, end) = (bucket.record.spentStart, bucket.record.spentEnd)
        (bucket.record.spentStart, bucket.record.spentEnd) = (.never, .never)
        if start < end { returned.add(ReturnedSpans.Part(start: start, free: end, end: end), to: &bucket, at: axis) }
    }

    /// Moves a quiet key's spent span back into its record, to make room in ``returned`` for other keys.
    mutating func keepSpent(of id: BucketID, in record: inout BucketRecord, axis: AxisTime) {
        let parts = returned.parts(of: id, at: axis)
        guard parts.count == 1, parts[0].free == parts[0].end,
            record.spentStart == record.spentEnd || record.spentStart == parts[0].end
        else { return }
        let end = record.spentStart == record.spentEnd ? parts[0].end : record.spentEnd
        (record.spentStart, record.spentEnd) = (parts[0].start, end)
        returned.forget(id)
    }

    /// How many of the group's requests can skip their wait by using returned time.
    func dueAtOnce(_ group: WaitingGroup, of bucket: OwnedBucket, closed: Int64, axis: AxisTime) -> UInt32 {
        guard !returned.isEmpty, group.mayWaitForTurn else { return 0 }
        let end = allowedEnd(of: bucket.terms, for: group.priority, maximumWait: 0, closed: closed, axis: axis)
        let free = returned.time(of: bucket.id, upTo: end, at: axis)
        guard free > 0 else { return 0 }
        let top: AxisTime = self.end(of: bucket, withoutGapsAbove: end, axis: axis)
        return min(group.count, UInt32(clamping: (free + (end - top)) / group.time))
    }

    /// The result of trying to give a request a dead turn.
    enum Reuse {
        /// The request is admitted, and its span ends at `end`.
        case admitted(end: AxisTime)
        /// The request can be admitted when the log covers the bucket up to `end`.
        case uncovered(end: AxisTime)
        case nothing
    }
}

extension WaitingGroup {
    /// Whether the requests may wait for a turn. A turn needs a new span, since returned time may expire before it is
    /// due.
    var mayWaitForTurn: Bool { purpose == .take && time > 0 && maximumWait > 0 }
}

extension OwnedBucket {
    /// Adds the spans of admitted requests, which begin at `start`, to the record's spent span.
    mutating func note(_ group: WaitingGroup, from start: AxisTime, axis: AxisTime) {
        // Leave out the turns: their tokens are not spent until they are due, and may still be given up.
        let empty: AxisTime = terms.emptyTat(at: axis)
        let end: AxisTime =
            group.purpose == .charge || tat <= empty ? tat : start + (empty - start) / group.time * group.time
        guard end > start else { return }
        if start == record.spentEnd {
            record.spentEnd = end
        } else if end - start >= record.spentEnd - max(record.spentStart, axis) {
            // Keep the longer of the two spans.
            (record.spentStart, record.spentEnd) = (start, end)
        }
    }
}
