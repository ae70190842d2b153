import ClusterState
import Holders
import LimiterCore

// Tokens that come back.

extension Tenure {
    /// How many wishes for an allowance a bucket turns down after a caller has given tokens back. Tokens of an
    /// allowance cannot be given back, so the owner decides all requests itself for as long as callers do this.
    static let lendingPause: UInt8 = 64

    /// Takes back what a reservation has not used.
    mutating func takeBack(_ span: SettledSpan, to bucket: inout OwnedBucket, axis: AxisTime) {
        fileSpent(of: &bucket, axis: axis)
        returned.add(
            ReturnedSpans.Part(start: span.start, free: span.start + span.used, end: span.end), to: &bucket, at: axis)
    }

    /// Takes back tokens that their caller has not used. The caller does not say which spans they had. So only those
    /// that this owner knows to be spent can come back, as far as the axis has not passed them. Returns the amount that
    /// was taken back.
    mutating func takeBack(_ time: Int64, to bucket: inout OwnedBucket, axis: AxisTime) -> Int64 {
        let end = bucket.record.spentEnd
        let start = max(end - time, bucket.record.spentStart, axis)
        bucket.record.mayFall = true
        bucket.record.lendingPause = Tenure.lendingPause
        guard start < end else { return returned.free(time, of: &bucket, at: axis) }
        bucket.record.spentEnd = start
        returned.add(ReturnedSpans.Part(start: start, free: start, end: end), to: &bucket, at: axis)
        return (end - start) + returned.free(time - (end - start), of: &bucket, at: axis)
    }

    /// The `tat` that a bucket would have if its returned time lay at its end: what holders should know of it.
    func shownTat(of bucket: OwnedBucket, axis: AxisTime) -> AxisTime {
        returned.isEmpty ? bucket.tat : bucket.tat - returned.time(of: bucket.id, upTo: bucket.tat, at: axis)
    }

    /// Moves the record's spent stretch to the returned spans, where it no longer keeps free time apart. It must leave
    /// the record, because its tokens may move, and its place may then be handed out again.
    mutating func fileSpent(of bucket: inout OwnedBucket, axis: AxisTime) {
        let (start, end) = (bucket.record.spentStart, bucket.record.spentEnd)
        (bucket.record.spentStart, bucket.record.spentEnd) = (.never, .never)
        if start < end { returned.add(ReturnedSpans.Part(start: start, free: end, end: end), to: &bucket, at: axis) }
    }

    /// How many requests of a group that may wait need not do so, thanks to returned time.
    func dueAtOnce(_ group: WaitingGroup, of bucket: OwnedBucket, closed: Int64, axis: AxisTime) -> UInt32 {
        guard !returned.isEmpty, group.needsOwnSpans, !group.gathers else { return 0 }
        let end = allowedEnd(of: bucket.terms, for: group.priority, maximumWait: 0, closed: closed, axis: axis)
        let free = returned.time(of: bucket.id, upTo: end, at: axis)
        guard free > 0 else { return 0 }
        return min(group.count, UInt32(clamping: (free + (end - max(bucket.tat, axis))) / group.time))
    }

    /// Takes a returned span for a gathering request; nil if none is long enough.
    mutating func reuse(
        _ group: WaitingGroup, of bucket: OwnedBucket, closed: Int64, log: borrowing RangeState, axis: AxisTime
    ) -> AxisTime? {
        guard !returned.isEmpty else { return nil }
        let allowed = allowedEnd(of: bucket.terms, for: group.priority, maximumWait: 0, closed: closed, axis: axis)
        let limit = min(allowed, coveredEnd(of: bucket, log: log, axis: axis))
        let room = returned.time(of: bucket.id, upTo: limit, at: axis) + (allowed - max(bucket.tat, axis))
        guard room >= group.time else { return nil }
        return returned.take(group.time, of: bucket.id, upTo: limit, at: axis)
    }
}

extension WaitingGroup {
    /// Whether each request needs one span, and cannot use pieces of returned time. A gathering request may give its
    /// span back. For a request that waits, the pieces may have expired when it is due.
    var needsOwnSpans: Bool { gathers || purpose == .take && maximumWait > 0 }
}

extension OwnedBucket {
    /// Records which part of these requests' spans may be returned. The spans begin at `start`.
    mutating func note(_ group: WaitingGroup, from start: AxisTime, axis: AxisTime) {
        guard !group.gathers else {
            record.mayFall = true
            return
        }
        // Requests that wait use their tokens later, so these do not come back.
        guard tat > start, tat <= axis + terms.tolerance else { return }
        if start == record.spentEnd {
            record.spentEnd = tat
        } else if tat - start >= record.spentEnd - max(record.spentStart, axis) {
            // The longer one of two stretches is kept.
            (record.spentStart, record.spentEnd) = (start, tat)
        }
    }
}
