import ClusterState
import Holders
import LimiterCore

// What may be handed out. A span of a bucket that ends at b needs both inequalities of docs/internals/proof.md:
//
//     b <= A + tau                                   the bucket allows it     (allowedEnd)
//     b <= max(bound, min(A, horizon) + slack)       the log covers it        (coveredEnd)

extension Tenure {
    /// The first inequality: the latest end of a span that the bucket allows now.
    ///
    /// Requests that wait use future tokens, which would use up a reserve. So only requests that may use the whole
    /// bucket can wait. `closed` is the part of the bucket that a holder which has had more than its share cannot use.
    func allowedEnd(
        of terms: BucketTerms, for priority: Priority, maximumWait: Int64, closed: Int64, axis: AxisTime
    ) -> AxisTime {
        let room = terms.room(for: priority)
        return axis + (room == terms.tolerance ? room + maximumWait : room) - closed
    }

    /// The second inequality: how far the log covers a bucket now; `.never` if nothing may be handed out at all.
    func coveredEnd(of bucket: OwnedBucket, log: borrowing RangeState, axis: AxisTime) -> AxisTime {
        guard isCovered, axis <= log.horizon + parameters.grace else { return .never }
        let slack = parameters.slack(tolerance: bucket.terms.tolerance, exact: bucket.terms.isExact)
        return max(log.bounds.bound(bucket.id), min(axis, log.horizon) + slack)
    }

    // MARK: Requests

    /// The decision about a group of equal requests. The first ones pass, the next ones wait for the log, and the rest
    /// are over the limit.
    struct Ruling {
        var admitted: Int64
        var waiting: Int64
        var refused: Int64
        /// How far the log must cover the bucket for those that wait. Returned time needs no new cover.
        var end: AxisTime
    }

    /// Admits as many of a group's requests as possible. `closed` is the part of the bucket that their holder cannot
    /// use.
    ///
    /// Requests use returned spans first, because those expire sooner. For those that need spans of their own, see
    /// ``reuse(_:of:closed:mayScatter:log:axis:)`` and ``dueAtOnce(_:of:closed:axis:)``.
    mutating func admit(
        _ group: WaitingGroup, to bucket: inout OwnedBucket, closed: Int64, log: borrowing RangeState, axis: AxisTime
    ) -> Ruling {
        let start = max(bucket.tat, axis)
        let allowed = allowedEnd(
            of: bucket.terms, for: group.priority, maximumWait: group.maximumWait, closed: closed, axis: axis)
        let covered = coveredEnd(of: bucket, log: log, axis: axis)
        let limit = min(allowed, covered)
        let free = returned.isEmpty || group.needsOwnSpans ? 0 : returned.time(of: bucket.id, upTo: limit, at: axis)
        // If the bucket is in debt, returned spans pay the debt first.
        let fitting = max(0, min(Int64(group.count), (free + (allowed - start)) / group.time))
        let admitted = max(0, min(fitting, (free + (covered - start)) / group.time))
        if admitted > 0 {
            let time = admitted * group.time
            returned.spend(min(free, time), of: bucket.id, upTo: limit, at: axis)
            if time > free { bucket.tat = start + (time - free) }
            // A new spent span begins here, but the record has room for only one.
            let keepsSpent = bucket.record.mayFall || bucket.record.hearsOfSpending
            if keepsSpent, !group.gathers, time > free, start != bucket.record.spentEnd {
                fileSpent(of: &bucket, axis: axis)
            }
            bucket.note(group, from: start, axis: axis)
            wasUsed = true
        }
        return Ruling(
            admitted: admitted, waiting: fitting - admitted, refused: Int64(group.count) - fitting,
            end: start + (fitting * group.time - free))
    }

    // MARK: Allowances

    enum Lending {
        case allowance(Allowance)
        /// The bucket would allow more, but the log does not cover it yet.
        case uncovered
        /// There is too little left for an allowance to be of use.
        case tooLittle
    }

    /// Takes an allowance out of a bucket for a holder that wants one. Its size depends on the holder's demand, and it
    /// leaves something for the others. A bucket lends nothing if it is so small that a bracket's error would matter.
    mutating func lend(
        _ want: Int64, of bucket: inout OwnedBucket, share: ContentionTable.Share, log: borrowing RangeState,
        axis: AxisTime
    ) -> Lending {
        let terms = bucket.terms
        let start = max(bucket.tat, axis)
        let left = allowedEnd(of: terms, for: .normal, maximumWait: 0, closed: share.closed, axis: axis) - start
        // An allowance from a bucket that is more than half full expires before it is used up, so it should not be too
        // short.
        let wanted = left > terms.room(for: .normal) / 2 ? max(want, Tenure.allowanceTime) : want
        let half = share.portion(of: left) / 2
        let covered = coveredEnd(of: bucket, log: log, axis: axis) - start
        let length = min(wanted, half, covered, Tenure.maximumAllowance(of: terms))
        let time = length / terms.emissionInterval * terms.emissionInterval
        guard time > 0, time >= bucket.record.request, terms.room(for: .normal) - time >= Tenure.minimumBracketRoom
        else {
            return covered < min(wanted, half) ? .uncovered : .tooLittle
        }
        bucket.tat = start + time
        wasUsed = true
        return .allowance(Allowance(start: start, end: start + time))
    }

    /// The minimum length of an allowance from a nearly full bucket, in nanoseconds.
    private static let allowanceTime: Int64 = 100_000_000
    /// The part of the tolerance that an allowance must leave, in nanoseconds. Compared with it, a bracket's error is
    /// small.
    private static let minimumBracketRoom: Int64 = 20_000_000

    /// The maximum length of an allowance, in nanoseconds: a second, or a sixteenth of the bucket if that is more.
    /// Nobody else can use an unused allowance until it expires. So a quota of ten tokens a day is handed out one by
    /// one.
    static func maximumAllowance(of terms: BucketTerms) -> Int64 { max(1_000_000_000, terms.tolerance / 16) }

    // MARK: What the log must cover

    /// How soon a tenure needs a batch of covers.
    struct Need: OptionSet {
        let rawValue: UInt8
        /// There is something for the next batch. It is not urgent.
        static let deferred = Need(rawValue: 1)
        static let now = Need(rawValue: 2)
    }

    /// Asks the log for a bound that covers `end` and the spending expected after it.
    mutating func requestBound(upTo end: AxisTime, for bucket: inout OwnedBucket, axis: AxisTime, commitTime: Int64) {
        let ahead = lookAhead(bucket.terms, from: end, axis: axis, commitTime: commitTime)
        propose(end + ahead, for: &bucket)
        if isCovered, bucket.terms.hasOneToken(in: ahead) { preparesUntil = axis + Tenure.preparingTime }
    }

    /// Asks for the next bound of a bucket that is being drained, before it is needed.
    mutating func requestNextBound(
        for bucket: inout OwnedBucket, log: borrowing RangeState, axis: AxisTime, commitTime: Int64
    ) -> Need {
        let terms = bucket.terms
        let covered = coveredEnd(of: bucket, log: log, axis: axis) - bucket.tat
        let from = min(bucket.tat, terms.emptyTat(at: axis))
        let ahead = lookAhead(terms, from: from, axis: axis, commitTime: commitTime)
        let minimumAhead = max(ahead / 2, min(ahead, commitTime + Owner.batchingTime))
        let slack = parameters.slack(tolerance: terms.tolerance, exact: terms.isExact)
        // A bucket needs no bound within its slack.
        guard bucket.tat > axis + slack / 2, slack < terms.tolerance else { return [] }
        if terms.hasOneToken(in: ahead), covered < terms.emissionInterval {
            return prepareNextToken(of: &bucket, bound: from + ahead, axis: axis)
        }
        // An even slower bucket asks for a bound when its next token is due.
        guard 2 * terms.emissionInterval <= ahead, covered < minimumAhead else { return [] }
        var need: Need = []
        if bucket.record.proposed - bucket.tat < minimumAhead {
            propose(from + ahead, for: &bucket)
            need.insert(.deferred)
        }
        // A burst may use up what is left before the next batch.
        if covered < ahead / 4 { need.insert(.now) }
        return need
    }

    /// Asks for a bound that covers the next token of a slow bucket, so that its caller will not wait for the log.
    ///
    /// The bound is wasted if the caller does not come back soon. So the tenure asks only while such callers do wait,
    /// and only while the log has plenty of room for bounds (decision 23).
    private mutating func prepareNextToken(
        of bucket: inout OwnedBucket, bound: AxisTime, axis: AxisTime
    ) -> Need {
        let end = bucket.tat + bucket.terms.emissionInterval
        guard axis < preparesUntil, bucket.record.proposed < end, end <= bound,
            buckets.count < min(parameters.bucketsPerRange, parameters.boundsPerRange) / 2
        else { return [] }
        propose(bound, for: &bucket)
        return .deferred
    }

    /// How long the tenure keeps preparing tokens after a slow bucket has waited for the log, in nanoseconds.
    static let preparingTime: Int64 = 2_000_000_000

    /// How much virtual time a bound covers beyond `end`, the point needed now. It covers a tenth of the tolerance, so
    /// that a slow bucket does not need a log entry per token. It also covers at least the spending expected in a
    /// quarter of a second or in two commits.
    ///
    /// After a crash, everything that a bound covers counts as used. Any part beyond the point where the bucket is
    /// empty would pause the bucket. So a bound exceeds that point by at most the expected spending.
    private func lookAhead(
        _ terms: BucketTerms, from end: AxisTime, axis: AxisTime, commitTime: Int64
    ) -> Int64 {
        let soon = max(250_000_000, 2 * commitTime)
        let ahead =
            terms.isExact ? terms.tolerance / 50 : min(terms.tolerance / 10, terms.emptyTat(at: axis) + soon - end)
        return min(terms.tolerance, max(soon, ahead))
    }

    /// Puts a bound into the next batch, unless the same or a higher one has already been proposed.
    private mutating func propose(_ bound: AxisTime, for bucket: inout OwnedBucket) {
        guard bound > bucket.record.proposed else { return }
        bucket.record.proposed = bound
        pendingBounds.append(Bound(id: bucket.id, time: bound))
    }
}

extension BucketTerms {
    /// Whether a bound that looks this far ahead covers one more token, but not two. `exact` rules prepare no tokens.
    fileprivate func hasOneToken(in ahead: Int64) -> Bool {
        !isExact && emissionInterval <= ahead && ahead < 2 * emissionInterval
    }
}
