import MillraceClusterState
import MillraceHolders
import MillraceLimiterCore

// Which bounds a tenure asks of the log, and when. A bound reaches beyond what is needed now, so that the key's next
// requests need no commit (docs/internals/owners.md, "What the log covers").

extension Tenure {
    /// How soon a tenure needs a batch of covers.
    struct Need: OptionSet {
        let rawValue: UInt8
        /// There is something for the next batch. It is not urgent.
        static let deferred = Need(rawValue: 1)
        static let now = Need(rawValue: 2)
    }

    /// Asks the log for a bound that covers `end` and the spending expected after it. `isNew` says that the requests
    /// have not asked before. In a slow bucket, they add to those that wait already, or each commit would admit only
    /// one.
    mutating func requestBound(
        upTo end: AxisTime, for bucket: inout OwnedBucket, isNew: Bool, log: borrowing RangeState, axis: AxisTime,
        commitTime: Int64
    ) {
        let ahead = lookAhead(bucket, from: end, axis: axis, commitTime: commitTime)
        var bound = end + ahead
        if isNew, bucket.terms.isSlow, awaitsBound(bucket, log: log, axis: axis) {
            let queued = bucket.record.proposed + (end - max(bucket.tat, axis))
            bound = max(bound, min(queued, bucket.terms.emptyTat(at: axis)))
        }
        // A new request needs a bound only beyond the slack. Within it, a new horizon is enough, and costs less in a
        // crash. Each cover wakes the waiting requests, so those ask again only if their bound is nearly used up.
        // Otherwise a backlog of bounds would never drain.
        if isNew ? end > axis + parameters.slack(of: bucket.terms) : bucket.record.proposed < end + ahead / 2 {
            propose(bound, for: &bucket)
        }
        bucket.isAwaited = true
        if isCovered, bucket.terms.hasOneToken(in: ahead) { preparesUntil = axis + Tenure.preparingTime }
    }

    /// Whether the last bound that was proposed for a bucket is not applied yet.
    func awaitsBound(_ bucket: OwnedBucket, log: borrowing RangeState, axis: AxisTime) -> Bool {
        bucket.record.loweredAt > log.appliedBounds || bucket.record.proposed > max(axis, bucket.bound)
    }

    /// Asks for the next bound of a bucket that is being drained, before it is needed.
    mutating func requestNextBound(
        for bucket: inout OwnedBucket, log: borrowing RangeState, axis: AxisTime, commitTime: Int64
    ) -> Need {
        let terms = bucket.terms
        let slack = parameters.slack(of: terms)
        // A bucket needs no bound within its slack.
        guard bucket.tat > axis + slack / 2, slack < terms.tolerance else { return [] }
        let covered = coveredEnd(of: bucket, log: log, axis: axis) - bucket.tat
        let from = min(bucket.tat, terms.emptyTat(at: axis))
        let ahead = lookAhead(bucket, from: from, axis: axis, commitTime: commitTime)
        let minimumAhead = max(ahead / 2, min(ahead, commitTime + DueCovers.batchingTime))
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
    /// The bound is wasted if the caller does not come back soon. So the tenure asks only if a slow bucket has lately
    /// waited for the log, and only while the log has plenty of room for bounds.
    ///
    /// For example, the slack of a bucket of 16 tokens is only 1.6 tokens. Without this bound, a user who comes back
    /// within a second waits for a commit, and with many users each node syncs all the time. Nobody waits for this
    /// bound, so it travels with hundreds of others. It does not help a bucket of fewer than ten tokens, an empty one,
    /// or one whose token takes more than five seconds. `exact` rules prepare nothing.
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

    /// How far a bound reaches beyond `end`, the point that is needed now, so that not every token needs a log entry.
    ///
    /// After a crash, all that a bound covers counts as used. So the look-ahead is the quiet time of 5 s, or a quarter
    /// of a second's spending if that is more. It is at most a tenth of the tolerance: 1 s at `10/s` with a burst of
    /// 100. It ends soon after the point where the bucket is empty, or a crash would pause the key. It is at least 250
    /// ms or two commits, unless the request's span cannot move.
    private func lookAhead(_ bucket: OwnedBucket, from end: AxisTime, axis: AxisTime, commitTime: Int64) -> Int64 {
        let terms = bucket.terms
        let quiet = ClusterParameters.quietTime(emissionInterval: terms.emissionInterval)
        // While a request waits for the log, the axis moves on. The request's span moves with it if the bucket is
        // nearly full or has returned time.
        let isFixed =
            quiet == 0 && bucket.tat > axis + CoverBatches.logTimeout && shownTat(of: bucket, axis: axis) == bucket.tat
        let soon = isFixed ? 0 : min(ClusterParameters.quietTime, max(250_000_000, 2 * commitTime))
        // A part of a token would be of no use.
        let busy: Int64 =
            terms.longestLookAhead <= quiet
            ? 0 : spending(of: bucket.id, at: axis) / 4 / terms.emissionInterval * terms.emissionInterval
        let ahead =
            terms.isExact
            ? min(terms.tolerance / 50, quiet / 2)
            : min(
                terms.longestLookAhead, max(quiet, busy),
                terms.emptyTat(at: axis) + soon - end)
        return max(soon, ahead)
    }

    /// Puts a bound into the next batch, unless the same or a higher one has already been proposed.
    private mutating func propose(_ bound: AxisTime, for bucket: inout OwnedBucket) {
        if bound > bucket.record.proposed { append(bound, of: bucket.id, &bucket.record) }
    }

    /// Lowers a key's bound to its `tat`. Until the log has applied the lowering, the key can use only its slack.
    mutating func lowerBound(of id: BucketID, _ record: inout BucketRecord) {
        append(record.tat, of: id, &record)
        record.loweredAt = proposed.count
    }

    /// Proposes a key's last bound again, to tell the log of the key's new plan or of its queue.
    mutating func repeatBound(of id: BucketID, _ record: inout BucketRecord) {
        proposed.expectRepeat(of: id)
        append(record.proposed, of: id, &record)
    }

    mutating func append(_ bound: AxisTime, of id: BucketID, _ record: inout BucketRecord) {
        proposed.add(
            Bound(id: id, time: bound, tag: tags[record.tag]),
            isFirst: record.proposed == .never)
        record.proposed = bound
    }
}

extension BucketTerms {
    /// Whether a bound that looks this far ahead covers one more token, but not two. `exact` rules prepare no tokens.
    fileprivate func hasOneToken(in ahead: Int64) -> Bool {
        !isExact && emissionInterval <= ahead && ahead < 2 * emissionInterval
    }
}
