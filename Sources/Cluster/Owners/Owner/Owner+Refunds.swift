import MillraceBasics
import MillraceClusterState
import MillraceHolders
import MillraceLimiterCore

// A refund is confirmed when the log has its key's lowered bound, so that no crash undoes it.

extension Owner {
    mutating func take(_ refund: Refund, in range: RangeID, state: borrowing ReplicatedState, now: ClockTime) {
        guard isServing(range), !tenures[range].isLegacy else { return }
        let axis: AxisTime = tenures[range].axis(at: now)
        guard let (time, terms) = tenures[range].take(refund, log: state[range], axis: axis), time > 0 else { return }
        let group = WaitingGroup(firstTicket: 0, count: 1, purpose: .giveBack, time: time, maximumWait: 0)
        trace(-time, group, of: NamedBucket(id: refund.bucket, terms: terms), shown: axis, in: range, at: now)
        guard isTracing else { return }
        admissions[admissions.count - 1].name = AdmissionID(value: refund.reservation)
        admissions[admissions.count - 1].isProvisional = !tenures[range].isCovered
    }

    /// Takes out the looks that refunds travel with, if they must wait for the log.
    mutating func confirmRefunds(
        of item: inout ReportItem, to conversation: UInt64, state: borrowing ReplicatedState, now: ClockTime
    ) {
        guard let bounds = tenures[item.range].storedBucket(item.id)?.record.loweredAt,
            bounds > state[item.range].appliedBounds
        else { return }
        for group in item.waiting where group.isLook {
            var waiter = Tenure.Waiter(conversation: conversation, bucket: NamedBucket(item), group: group, since: now)
            waiter.lowering = (0, bounds)
            confirmLowering(waiter, in: item.range, state: state, now: now)
        }
        item.waiting = ShortList(item.waiting.filter { !$0.isLook })
    }

    /// Lets a look that comes with a return wait for the lowered bound: a refused call ends with such a look. Returns
    /// false if the requests can be decided now.
    mutating func awaitLowering(
        _ waiter: Tenure.Waiter, in range: RangeID, _ bucket: inout OwnedBucket, state: borrowing ReplicatedState,
        now: ClockTime
    ) -> Bool {
        guard waiter.group.isLook, !hasLostTheLog(at: now) else { return false }
        tenures[range].lowerAfterReturn(&bucket, axis: tenures[range].axis(at: now))
        guard bucket.record.loweredAt > state[range].appliedBounds else { return false }
        var waiter: Tenure.Waiter = waiter
        waiter.neededBounds = bucket.record.loweredAt
        enqueue(waiter, in: range, now: now)
        return true
    }
}

extension WaitingGroup {
    var isLook: Bool { time == 0 && purpose == .take }
}
