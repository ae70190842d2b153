import MillraceClusterState
import MillraceHolders
import MillraceLimiterCore

// What may be handed out. A span of a bucket that ends at b needs both inequalities of docs/internals/proof.md:
//
//     b <= A + tau                                   the bucket allows it     (allowedEnd)
//     b <= max(bound, min(A, horizon) + slack)       the log covers it        (coveredEnd)

extension Tenure {
    /// The first inequality: the latest end of a span that the bucket allows now.
    ///
    /// `closed` is the part of the bucket that a holder over its fair share cannot use. Only a priority that may use
    /// the whole bucket can wait, since a waiting request would otherwise take the tokens reserved for higher
    /// priorities.
    func allowedEnd(
        of terms: BucketTerms, for priority: Priority, maximumWait: Int64, closed: Int64, axis: AxisTime
    ) -> AxisTime {
        let room = terms.room(for: priority)
        return axis + (room == terms.tolerance ? room + maximumWait : room) - closed
    }

    /// The second inequality: how far the log covers a bucket now; `.never` if nothing may be handed out at all.
    func coveredEnd(of bucket: OwnedBucket, log: borrowing RangeState, axis: AxisTime) -> AxisTime {
        guard isCovered, axis <= log.horizon + parameters.grace else { return .never }
        guard !awaitsRate(bucket, log: log, axis: axis) else { return .never }
        let bound = bucket.record.loweredAt <= log.appliedBounds ? bucket.bound : .never
        return max(bound, min(axis, log.horizon) + parameters.slack(of: bucket.terms))
    }

    // MARK: Requests

    /// The decision about a group of equal requests. The first ones pass, the next ones wait for the log, and the rest
    /// are over the limit.
    struct GroupRuling {
        var admitted: Int64
        var waiting: Int64
        var refused: Int64
        /// How far the log must cover the bucket for those that wait. Returned time needs no new cover.
        var end: AxisTime
    }

    /// Admits as many of a group's requests as possible. `closed` is the part of the bucket that their holder cannot
    /// use.
    ///
    /// Requests use returned spans first, because those expire sooner. Requests that may wait for a turn do not: see
    /// ``dueAtOnce(_:of:closed:axis:)``.
    mutating func admit(
        _ group: WaitingGroup, to bucket: inout OwnedBucket, closed: Int64,
        log: borrowing RangeState, axis: AxisTime
    ) -> GroupRuling {
        let start = max(bucket.tat, axis)
        let allowed = allowedEnd(
            of: bucket.terms, for: group.priority, maximumWait: group.maximumWait, closed: closed, axis: axis)
        let covered = coveredEnd(of: bucket, for: group, log: log, axis: axis)
        let limit = min(allowed, covered)
        let usesReturned: Bool = !returned.isEmpty && !group.mayWaitForTurn
        let free: Int64 = usesReturned ? returned.time(of: bucket.id, upTo: limit, at: axis) : 0
        // Returned time that the log does not cover now is a reason to wait, and not to refuse.
        let allFree: Int64 =
            usesReturned && covered < allowed ? returned.time(of: bucket.id, upTo: allowed, at: axis) : free
        // If the bucket is in debt, returned spans pay the debt first.
        let top: AxisTime = usesReturned ? end(of: bucket, withoutGapsAbove: allowed, axis: axis) : start
        let fitting = max(0, min(Int64(group.count), (allFree + (allowed - top)) / group.time))
        let admitted = max(0, min(fitting, (free + (covered - top)) / group.time))
        if admitted > 0 {
            let time = admitted * group.time
            returned.spend(min(free, time), of: bucket.id, upTo: limit, at: axis)
            if time > free { bucket.tat = start + (time - free) }
            // The earlier turns may still be given up, and then their tokens come back.
            let spendsAtOnce: Bool = !group.mayWaitForTurn || start + group.time <= bucket.terms.emptyTat(at: axis)
            if spendsAtOnce, turns.areWaiting(at: bucket.id, axis: axis) { bucket.record.mayFall = true }
            // The record holds only one spent span. If a new one begins here, move the old one to the returned spans.
            let keepsSpent = bucket.record.mayFall || bucket.record.hearsOfSpending
            if keepsSpent, time > free, start != bucket.record.spentEnd {
                fileSpent(of: &bucket, axis: axis)
            }
            bucket.note(group, from: start, axis: axis)
            noteSpent(time, of: bucket.id, bucket.record, axis: axis)
            if group.mayWaitForTurn {
                lentUntil = max(lentUntil, bucket.tat - bucket.terms.tolerance, axis + Loans.longestLife)
            }
            wasUsed = true
        }
        // A refused request changes the key's rate too, so it also waits until the log has that rate.
        let waiting: Int64 = awaitsRate(bucket, log: log, axis: axis) ? Int64(group.count) : fitting - admitted
        return GroupRuling(
            admitted: admitted, waiting: waiting, refused: Int64(group.count) - fitting,
            end: min(allowed, top + (fitting * group.time - allFree)))
    }

    /// The ``Verdict/refusalTat`` for requests that a bucket with this `tat` has refused. The wait that it implies is
    /// shortened for borrowed tokens and for the `closed` part, since both may soon be available.
    func refusalTat(_ tat: AxisTime, closed: Int64, for group: WaitingGroup, of bucket: OwnedBucket, axis: AxisTime)
        -> AxisTime
    {
        let tat: AxisTime = max(.never, tat + closed - (group.purpose == .charge ? bucket.terms.maximumDebt : 0))
        let wait: Int64 = (Amount(tat - axis) + group.time - bucket.terms.room(for: group.priority)).value
        let soonest: Int64 = Loans.wait(wait, borrowed: closed + borrowedTime(of: bucket.id, axis: axis))
        return tat - (wait - soonest)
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
        _ want: Int64, of bucket: inout OwnedBucket, in turn: FairShare.Turn, log: borrowing RangeState,
        axis: AxisTime
    ) -> Lending {
        guard earlierLoans.isEmpty || earlierLoans[bucket.id] == nil else { return .tooLittle }
        let terms = bucket.terms
        let start = max(bucket.tat, axis)
        let left = allowedEnd(of: terms, for: .normal, maximumWait: 0, closed: turn.share.closed, axis: axis) - start
        // An allowance from a bucket that is more than half full expires before it is used up, so it should not be too
        // short.
        let wanted = left > terms.room(for: .normal) / 2 ? max(want, Tenure.allowanceTime) : want
        let half = turn.share.portion(of: left) / 2
        let covered = coveredEnd(of: bucket, log: log, axis: axis) - start
        let length = min(wanted, half, covered, Tenure.maximumAllowance(of: terms))
        let time = length / terms.emissionInterval * terms.emissionInterval
        guard time > 0, time >= turn.request, terms.room(for: .normal) - time >= Tenure.minimumBracketRoom
        else {
            return covered < min(wanted, half) ? .uncovered : .tooLittle
        }
        let allowance = Allowance(start: start, end: start + time)
        if allowance.isLong(at: axis) {
            guard mayLendLong(bucket, axis: axis) else { return .tooLittle }
            let at = watch(bucket.id, at: axis)
            activities[at].lentAt = axis
            longAllowances.add(allowance, of: bucket.id, at: axis)
            bucket.record.mayFall = true
        }
        awaitReports(on: allowance, of: bucket, axis: axis)
        // A short allowance is never settled, so the `tat` may now include tokens that nobody uses.
        if !allowance.isLong(at: axis) { bucket.record.isEstimate = true }
        bucket.tat = allowance.end
        lentUntil = max(lentUntil, axis + Loans.longestLife)
        wasUsed = true
        return .allowance(allowance)
    }

    /// Whether the bucket may lend a long allowance. Its rest can come back only to this tenure, so the range must not
    /// be about to move. And requests must first use up most of the returned time, which a crash would lose.
    private func mayLendLong(_ bucket: OwnedBucket, axis: AxisTime) -> Bool {
        guard !isAboutToMove(at: axis), canWatch(bucket.id), longAllowances.hasRoom else { return false }
        let gaps = bucket.tat - shownTat(of: bucket, axis: axis)
        return gaps <= max(Holder.minimumCredit, spending(of: bucket.id, at: axis) / 4)
    }

    /// The minimum length of an allowance from a nearly full bucket, in nanoseconds.
    private static let allowanceTime: Int64 = 100_000_000
    /// The part of the tolerance that an allowance must leave, in nanoseconds. Compared with it, a bracket's error is
    /// small.
    private static let minimumBracketRoom: Int64 = 20_000_000

    /// The maximum length of an allowance, in nanoseconds: a second, or a sixteenth of the bucket if that is more.
    /// Nobody else can use an unused allowance until it expires or comes back. So a quota of ten tokens a day is handed
    /// out one by one.
    static func maximumAllowance(of terms: BucketTerms) -> Int64 { max(1_000_000_000, terms.tolerance / 16) }
}
