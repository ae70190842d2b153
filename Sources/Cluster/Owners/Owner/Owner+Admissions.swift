import MillraceClusterState
import MillraceHolders
import MillraceLimiterCore

// What an owner notes of its admissions: their number, and their records for the decision log.

extension Owner {
    /// Notes that a waiter's first `count` requests are admitted. Their verdict says that their spans end at `end`.
    mutating func noteAdmitted(
        _ count: Int64, of waiter: Tenure.Waiter, upTo end: AxisTime, in range: RangeID, now: ClockTime
    ) {
        let axis: AxisTime = tenures[range].axis(at: now)
        noteAdmitted(count, waiter.group, of: waiter.bucket, shown: end, in: range, now: now)
        nameAdmissions(Int(count), of: waiter, axis: axis)
    }

    /// Counts the admitted requests of a group, and records them for the decision log. `shown` is the `tat` that their
    /// holder hears.
    mutating func noteAdmitted(
        _ admitted: Int64, _ group: WaitingGroup, of bucket: NamedBucket, shown: AxisTime, in range: RangeID,
        now: ClockTime
    ) {
        count { $0.admitted += UInt64(admitted) }
        // A charge is not an admission, so the promise does not cover it.
        guard isTracing, group.purpose == .take else { return }
        for i in 1...admitted {
            let end = shown - (admitted - i) * group.time
            // Due when its span ends within the burst.
            let due = max(0, end - bucket.terms.tolerance - tenures[range].axis(at: now))
            trace(group.time, group, of: bucket, shown: end, in: range, at: now + due)
        }
    }

    /// Names the admissions that were recorded last, which are those of a group's first requests.
    mutating func nameAdmissions(_ count: Int, of waiter: Tenure.Waiter, axis: AxisTime) {
        guard isTracing, waiter.group.purpose == .take else { return }
        for (k, index) in admissions.indices.suffix(count).enumerated() {
            admissions[index].name = waiter.admission(k, axis: axis)
        }
    }

    /// Records one admission. A negative `time` means that tokens were returned.
    mutating func trace(
        _ time: Int64, _ group: WaitingGroup, of bucket: NamedBucket, shown: AxisTime, in range: RangeID, at: ClockTime
    ) {
        guard isTracing else { return }
        admissions.append(
            Admission(
                id: bucket.id, epoch: tenures[range].epoch, terms: bucket.terms, purpose: group.purpose, time: time,
                priority: group.priority, start: shown - time, at: at))
    }
}
