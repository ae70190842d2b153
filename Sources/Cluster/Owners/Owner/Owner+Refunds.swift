import MillraceClusterState
import MillraceHolders
import MillraceLimiterCore

// A turn that was given up is confirmed when the log has its key's lowered bound, so that no crash undoes it.

extension Owner {
    mutating func take(_ refund: Refund, in range: RangeID, state: borrowing ReplicatedState, now: ClockTime) {
        guard isServing(range), !tenures[range].isLegacy, refund.epoch <= tenures[range].epoch else { return }
        let axis: AxisTime = tenures[range].axis(at: now)
        guard var bucket = tenures[range].bucket(of: refund.key, log: state[range], axis: axis),
            let time = tenures[range].giveUpTurn(refund.turn, of: &bucket, log: state[range], axis: axis)
        else { return }
        tenures[range].update(bucket, axis: axis)
        guard isTracing, time > 0 else { return }
        let group = WaitingGroup(firstTicket: 0, count: 1, purpose: .giveBack, time: time, maximumWait: 0)
        trace(-time, group, of: NamedBucket(id: refund.bucket, terms: bucket.terms), shown: axis, in: range, at: now)
        admissions[admissions.count - 1].name = AdmissionID(value: refund.turn)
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
}

extension WaitingGroup {
    var isLook: Bool { time == 0 && purpose == .take }
}

extension Verdict {
    /// The answer to requests that take nothing.
    init(looking group: WaitingGroup, at axis: AxisTime, tat: AxisTime) {
        self.init(
            firstTicket: group.firstTicket, count: group.count, outcome: .decided, admitted: group.count, axis: axis,
            tat: tat)
    }
}
