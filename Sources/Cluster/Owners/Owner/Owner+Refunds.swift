import MillraceClusterState
import MillraceHolders
import MillraceLimiterCore

// A refund gives up a turn. The owner confirms it when the log has the key's lowered bound, so that no crash undoes it.

extension Owner {
    mutating func take(_ refund: Refund, in range: RangeID, state: borrowing ReplicatedState, now: ClockTime) {
        guard isServing(range), refund.epoch <= tenures[range].epoch else { return }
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

    /// A refund travels with a look, whose verdict confirms it. If the lowered bound is not applied yet, this takes the
    /// looks out of `item`, and lets them wait for the log.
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
    /// Whether the requests only read the bucket.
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
