import Basics
import ClusterState
import Holders
import LimiterCore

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
        func isLook(_ group: WaitingGroup) -> Bool { group.time == 0 && group.purpose == .take }
        for group in item.waiting where isLook(group) {
            var waiter = Tenure.Waiter(conversation: conversation, bucket: NamedBucket(item), group: group, since: now)
            waiter.lowering = (0, bounds)
            confirmLowering(waiter, in: item.range, state: state, now: now)
        }
        item.waiting = ShortList(item.waiting.filter { !isLook($0) })
    }
}
