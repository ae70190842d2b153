package import MillraceAccounts
import MillraceBasics
package import MillraceLimiterCore

// The log ends a reservation, and a message brings its rest back to the key's owner. While a cluster stops, the log
// outlives the owners. So a refund that may not have arrived is repeated, also by the node's next process
// (docs/internals/proof.md, "Tokens that come back").

extension Holder {
    /// At least so many of the latest refunds wait to be repeated. None is sent while as many requests wait.
    private static let maximumLateRefunds: Int = 4_096

    /// Tells a key's owner how many of the tokens were used.
    mutating func refund(
        _ part: Reserved.Part, used: Int64, as reservation: UInt64, for call: OpenCalls.Call?,
        store: some AllowanceStore, now: ClockTime
    ) {
        guard let rate = part.rate else { return }
        settleSpent(of: rate.bucket, store: store, now: now)
        send(Refund(part, of: rate, used: used, as: reservation), in: rate.range, for: call, now: now)
    }

    /// Takes the end of a reservation or a turn, whose owner may not have heard of it.
    package mutating func repeatRefunds(of ended: EndedReservation, now: ClockTime) {
        for part in ended.reserved.parts {
            guard let rate = part.rate else { continue }
            repeatLater(
                Refund(part, of: rate, used: min(ended.actual, part.cost), as: ended.reserved.id), in: rate.range)
        }
        if lateRefunds.count == ended.reserved.parts.count { sendLateRefunds(now: now) }
    }

    mutating func repeatLater(_ refund: Refund, in range: RangeID) {
        guard refund.reservation != 0, refund.unused > 0 else { return }
        if lateRefunds.count == 2 * Holder.maximumLateRefunds { lateRefunds.removeFirst(Holder.maximumLateRefunds) }
        lateRefunds.append((range, refund))
        lateRefunds[lateRefunds.count - 1].refund.drainTime = 0
    }

    /// Whether a refund is on its way to an owner.
    var hasOpenRefunds: Bool {
        let isRefund = { (waiting: Waiting) in waiting.step?.kind == .refund }
        return unrouted.contains(where: isRefund) || conversations.contains { $0.queue.contains(where: isRefund) }
            || !tickets.keys(where: isRefund).isEmpty
    }

    /// Repeats the refunds whose owners can be reached.
    mutating func sendLateRefunds(now: ClockTime) {
        guard !lateRefunds.isEmpty, waitingCount < Holder.maximumLateRefunds else { return }
        let isReached: [Bool] = RangeID.all.map { owners[$0.index] != nil && !isIsolated($0, now: now) }
        for (range, refund) in lateRefunds where isReached[range.index] { send(refund, in: range, for: nil, now: now) }
        lateRefunds.removeAll { isReached[$0.range.index] }
    }

    mutating func send(_ refund: Refund, in range: RangeID, for call: OpenCalls.Call?, now: ClockTime) {
        // It travels with a look that names no rule, since the rule may have changed or gone.
        let terms = BucketTerms(emissionInterval: 1, tolerance: 1, unit: 1, isExact: false)
        let look = PendingRequest(
            bucket: RequestedBucket(id: refund.key, range: range, terms: terms), key: [], cost: 0, number: 0)
        let waiting: Waiting = waiting(look, sink: 0, now: now)
        waiting.step = OpenCalls.Step(.refund, of: call, now: now)
        waiting.step!.refund = refund
        route(waiting, now: now)
    }
}

extension Refund {
    fileprivate init(_ part: Reserved.Part, of rate: Reserved.Rate, used: Int64, as reservation: UInt64) {
        self.init(
            key: part.account, bucket: rate.bucket, reservation: reservation, cost: part.cost, unused: part.cost - used,
            takenAt: rate.takenAt, drainTime: rate.drainTime)
    }
}
