import MillraceClusterState
import MillraceHolders
import MillraceLimiterCore

// A crash costs a key all that the log has covered in advance. So a bound looks ahead by a part of the key's recent
// spending, and is lowered when the key goes quiet (docs/internals/owners.md, "Lowering").

/// A key's spending in the last two seconds. Only keys that are used or covered far ahead of the axis have one.
struct Activity: BitwiseCopyable, Sendable {
    /// The beginning of the current second.
    var since: AxisTime
    /// The virtual time that was handed out in this second and in the last one, less what came back.
    var current: Int64 = 0
    var previous: Int64 = 0
    /// When the last long allowance was lent.
    var lentAt = AxisTime.never
    /// Whether a holder has asked for rare tokens, as it does if their rule lends. Only then does their spending count.
    var isBorrowed: Bool = false

    private static let second: Int64 = 1_000_000_000

    /// About one second's spending, in nanoseconds of virtual time.
    func spending(at axis: AxisTime) -> Int64 {
        axis - since < Activity.second ? max(current, previous) : axis - since < 2 * Activity.second ? current : 0
    }

    mutating func add(_ time: Int64, at axis: AxisTime) {
        let seconds = (axis - since) / Activity.second
        if seconds > 0 {
            (since, current, previous) = (since + seconds * Activity.second, 0, seconds > 1 ? 0 : current)
        }
        current = max(0, (Amount(current) + time).value)
    }
}

extension Tenure {
    /// The maximum number of watched keys in a range. Further keys count as quiet: their bounds look ahead no further
    /// than a quiet key's, and they get no long allowances.
    static let maximumActivities = 16_384
    private static let reviewInterval: Int64 = 250_000_000
    /// Whether the next batch has room for bounds that are not urgent, such as lowerings and conversions.
    var hasRoomForBounds: Bool { proposed.pendingCount < Command.maximumBounds }

    func spending(of id: BucketID, at axis: AxisTime) -> Int64 {
        activities.find(id).map { activities[$0].spending(at: axis) } ?? 0
    }

    /// Returns the position of a key's entry in ``activities``, and adds an entry if there is none.
    @discardableResult
    mutating func watch(_ id: BucketID, at axis: AxisTime) -> Int {
        activities.find(id) ?? activities.insert(id, Activity(since: axis))!
    }

    func canWatch(_ id: BucketID) -> Bool { activities.count < Tenure.maximumActivities || activities.find(id) != nil }

    /// Forgets a key's traffic, and what it has lent.
    mutating func unwatch(_ id: BucketID) {
        if let at = activities.find(id) { activities.remove(at: at) }
        longAllowances.forget(id)
        endEarlierLoans(of: id)
    }

    /// Counts what a bucket has handed out since its `tat` was `before`, and watches it if its bound must fall later.
    mutating func noteActivity(of bucket: OwnedBucket, from before: AxisTime, axis: AxisTime) {
        guard max(bucket.tat, bucket.record.proposed) - axis > HeldSpan.longLife else { return }
        // The first request of a key says nothing of its traffic, and most keys never get a second one.
        let isSpending = before > axis && bucket.tat > before && bucket.terms.isSlow && canWatch(bucket.id)
        let isTooHigh = !bucket.isAwaited && bucket.record.isCoveredTooFar(spending: 0, axis: axis)
        guard let at = isSpending || isTooHigh ? watch(bucket.id, at: axis) : activities.find(bucket.id) else { return }
        guard !bucket.terms.isExact, !bucket.terms.hasRareTokens || activities[at].isBorrowed else { return }
        activities[at].add(bucket.tat - max(before, axis), at: axis)
    }

    /// Notes that a holder wants to borrow a bucket's tokens.
    mutating func expectLoan(of bucket: OwnedBucket, axis: AxisTime) {
        guard bucket.terms.hasRareTokens, canWatch(bucket.id) else { return }
        let at: Int = watch(bucket.id, at: axis)
        activities[at].isBorrowed = true
    }

    /// Lowers the bounds that are too far ahead for their keys' traffic, and forgets the keys that have gone quiet.
    /// Returns the keys that have got back expired allowances of an earlier rate.
    mutating func reviewActivities(log: borrowing RangeState, axis: AxisTime) -> [BucketID] {
        guard activities.count > 0, axis >= nextReview else { return [] }
        var freed: [BucketID] = []
        nextReview = axis + Tenure.reviewInterval
        let awaited: Set<BucketID> = awaitedKeys()
        var watched: [(id: BucketID, activity: Activity)] = []
        activities.forEach { id, activity in if !awaited.contains(id) { watched.append((id, activity)) } }
        for (id, activity) in watched {
            let spending = activity.spending(at: axis)
            if expireEarlierLoans(of: id, axis: axis) { freed.append(id) }
            let isSettled: Bool = !awaitsReturns(of: id, activity, at: axis)
            if isSettled { endEarlierLoans(of: id) }
            let isOver = spending == 0 && isSettled
            if let at = buckets.find(id) {
                var record = buckets[at]
                if record.isCoveredTooFar(spending: spending, axis: axis) {
                    guard hasRoomForBounds else { continue }
                    lowerBound(of: id, &record)
                }
                if isOver { keepSpent(of: id, in: &record, axis: axis) }
                buckets[at] = record
            }
            if isOver { unwatch(id) }
        }
        return freed
    }

    /// Lowers a bound without waiting for the review, because a caller is about to hear that tokens are back. Requests
    /// that wait for the bound come first, or a stream of returns would starve them.
    mutating func lowerAfterReturn(_ bucket: inout OwnedBucket, axis: AxisTime) {
        guard hasRoomForBounds,
            bucket.record.isCoveredTooFar(spending: spending(of: bucket.id, at: axis), axis: axis),
            !hasWaiters(bucket.id)
        else { return }
        lowerBound(of: bucket.id, &bucket.record)
    }

    /// Whether holders will soon return allowances. A later tenure could not take them back.
    func awaitsReturns(at axis: AxisTime) -> Bool {
        var awaits: Bool = false
        activities.forEach { id, activity in awaits = awaits || awaitsReturns(of: id, activity, at: axis) }
        return awaits
    }

    /// How much of a key's usage holders may still return.
    func borrowedTime(of id: BucketID, axis: AxisTime) -> Int64 {
        guard let at = activities.find(id), awaitsReturns(of: id, activities[at], at: axis) else { return 0 }
        return lentTime(of: id, axis: axis)
    }

    /// Whether holders have allowances of a key, and may still return them.
    private func awaitsReturns(of id: BucketID, _ activity: Activity, at axis: AxisTime) -> Bool {
        axis - activity.lentAt < Loans.returningTime && longAllowances.time(of: id) > 0
            || !earlierLoans.isEmpty && earlierLoans[id]?.short.time ?? 0 > 0
    }
}

extension BucketRecord {
    /// Whether the bound is more than the quiet time and half a second's `spending` ahead of the `tat`.
    fileprivate func isCoveredTooFar(spending: Int64, axis: AxisTime) -> Bool {
        proposed - max(tat, axis) > ClusterParameters.quietTime + spending / 2
    }
}

extension BucketTerms {
    /// Whether a tenth of the bucket takes longer than ``ClusterParameters/quietTime`` to refill.
    var isSlow: Bool { tolerance > 10 * ClusterParameters.quietTime }
}
