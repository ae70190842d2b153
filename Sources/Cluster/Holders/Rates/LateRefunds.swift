import MillraceBasics
import MillraceLimiterCore
import MillraceOperations

/// The refunds that may not have reached an owner, oldest first.
///
/// A turn that an owner has given is given up in two steps: an operation tells the log, and then a refund tells the
/// owner. While a cluster stops, the log outlives the owners. So a refund that may not have arrived is repeated, also
/// by the node's next process (docs/internals/proof.md, "Waiting").
struct LateRefunds {
    private var refunds: [(range: RangeID, refund: Refund)] = []

    /// The number of late refunds that are always kept. None is repeated while this many requests wait.
    static let maximumCount: Int = 4_096

    var count: Int { refunds.count }

    mutating func add(_ refund: Refund, in range: RangeID) {
        if refunds.count == 2 * LateRefunds.maximumCount { refunds.removeFirst(LateRefunds.maximumCount) }
        refunds.append((range, refund))
    }

    /// Takes out the refunds in the ranges whose owners can be reached. `isReached` has one entry for each range.
    mutating func take(isReached: [Bool]) -> [(range: RangeID, refund: Refund)] {
        defer { refunds.removeAll { isReached[$0.range.index] } }
        return refunds.filter { isReached[$0.range.index] }
    }
}

extension Refund {
    /// Nil unless `ended` is a turn that an owner has given. For anything else, the log has taken the tokens back
    /// itself.
    static func of(_ ended: EndedReservation) -> (Refund, RangeID)? {
        guard let part = ended.reserved.parts.first, let rate = part.rate, rate.takenAt == .never,
            rate.bucket != part.account
        else { return nil }
        return (Refund(key: part.account, bucket: rate.bucket, turn: ended.reserved.id, cost: part.cost), rate.range)
    }

    /// The request that takes it to its owner: a look that names no rule, since the rule may have changed or gone.
    func request(in range: RangeID, callers: inout Callers, now: ClockTime) -> WaitingRequest {
        let terms = BucketTerms(emissionInterval: 1, tolerance: 1, unit: 1, isExact: false)
        let look = PendingRequest(
            bucket: RequestedBucket(id: key, range: range, terms: terms), key: [], cost: 0, number: 0)
        var step = OpenCall.Step(.refund, of: nil)
        step.refund = self
        let waiting: WaitingRequest = callers.waiting(look, sink: 0, now: now)
        waiting.step = step
        return waiting
    }
}
