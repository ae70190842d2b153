package import MillraceAccounts
import MillraceBasics
package import MillraceLimiterCore

// A turn that an owner has given is given up in two steps: an operation tells the log, and then a refund tells the
// owner. While a cluster stops, the log outlives the owners. So a refund that may not have arrived is repeated, also by
// the node's next process (docs/internals/proof.md, "Waiting").

extension Holder {
    /// The number of late refunds that are always kept. None is repeated while this many requests wait.
    private static let maximumLateRefunds: Int = 4_096

    /// Sends a refund if `ended` is an owner's turn. For anything else, the log has taken the tokens back itself.
    mutating func refundTurn(_ ended: EndedReservation, store: some AllowanceStore, now: ClockTime) {
        guard let (refund, range) = Refund.of(ended) else { return }
        settleSpent(of: refund.bucket, store: store, now: now)
        send(refund, in: range, now: now)
    }

    /// Repeats the refund of a turn whose owner may not have heard of it.
    package mutating func repeatRefunds(of ended: EndedReservation, now: ClockTime) {
        guard let (refund, range) = Refund.of(ended) else { return }
        repeatLater(refund, in: range)
        if lateRefunds.count == 1 { sendLateRefunds(now: now) }
    }

    mutating func repeatLater(_ refund: Refund, in range: RangeID) {
        if lateRefunds.count == 2 * Holder.maximumLateRefunds { lateRefunds.removeFirst(Holder.maximumLateRefunds) }
        lateRefunds.append((range, refund))
    }

    /// Whether a refund is on its way to an owner.
    var hasOpenRefunds: Bool {
        let isRefund = { (waiting: Waiting) in waiting.step?.kind == .refund }
        return unrouted.contains(where: isRefund) || conversations.contains { $0.queue.contains(where: isRefund) }
            || !tickets.all(where: isRefund).isEmpty
    }

    /// Repeats the refunds whose owners can be reached.
    mutating func sendLateRefunds(now: ClockTime) {
        guard !lateRefunds.isEmpty, waitingCount < Holder.maximumLateRefunds else { return }
        let isReached: [Bool] = RangeID.all.map { owners[$0] != nil && !isIsolated($0, now: now) }
        for (range, refund) in lateRefunds where isReached[range.index] { send(refund, in: range, now: now) }
        lateRefunds.removeAll { isReached[$0.range.index] }
    }

    private mutating func send(_ refund: Refund, in range: RangeID, now: ClockTime) {
        // It travels with a look that names no rule, since the rule may have changed or gone.
        let terms = BucketTerms(emissionInterval: 1, tolerance: 1, unit: 1, isExact: false)
        let look = PendingRequest(
            bucket: RequestedBucket(id: refund.key, range: range, terms: terms), key: [], cost: 0, number: 0)
        let waiting: Waiting = waiting(look, sink: 0, now: now)
        waiting.step = OpenCall.Step(.refund, of: nil)
        waiting.step!.refund = refund
        route(waiting, now: now)
    }
}

extension Refund {
    /// Nil unless `ended` is a turn that an owner has given.
    fileprivate static func of(_ ended: EndedReservation) -> (Refund, RangeID)? {
        guard let part = ended.reserved.parts.first, let rate = part.rate, rate.takenAt == .never,
            rate.bucket != part.account
        else { return nil }
        return (Refund(key: part.account, bucket: rate.bucket, turn: ended.reserved.id, cost: part.cost), rate.range)
    }
}
