import MillraceClusterState
import MillraceHolders
import MillraceLimiterCore

// Reserved tokens are spent like any others, and come back as a number (docs/internals/proof.md, "Tokens that come
// back"). So they leave no gaps, and survive changes of the rate and of the owner.

extension Tenure {
    /// Notes that the tokens that were just admitted are reserved.
    mutating func reserve(_ time: Int64, of bucket: inout OwnedBucket, as id: UInt64, axis: AxisTime) {
        bucket.record.mayFall = true
        notePlace(of: time, in: bucket, as: id, axis: axis)
    }

    /// Notes when the tokens that were just admitted will have drained.
    mutating func notePlace(of time: Int64, in bucket: OwnedBucket, as id: UInt64, axis: AxisTime) {
        let usage: Int64 =
            spentTime(of: bucket, axis: axis) + inheritedTime(of: bucket.id, axis: axis)
            + undecided.shortTime(of: bucket.id, axis: axis)
        reserved.add(id, time: time, of: bucket.id, usage: usage, axis: axis)
    }

    /// Takes back the unused tokens that have not drained. Returns their time, and the rate in which that is written.
    mutating func take(_ refund: Refund, log: borrowing RangeState, axis: AxisTime) -> (Int64, BucketTerms)? {
        guard !refund.isRepeat || refund.epoch <= epoch else { return nil }
        guard var bucket = bucket(of: refund.key, log: log, axis: axis) else {
            _ = reserved.end(refund, unused: 0, axis: axis)
            return nil
        }
        let tag: LimitTag = tags[bucket.record.tag]
        func time(of tokens: Int64) -> Int64 { (Amount(max(0, tokens) / tag.unit) * tag.emissionInterval).value }
        let unused: Int64 = time(of: refund.unused)
        if let time = giveUpTurn(refund.reservation, of: &bucket, log: log, axis: axis) {
            noteKeptTurns(of: bucket)
            update(bucket, axis: axis)
            return (time, bucket.terms)
        }
        // The turns behind a reservation are final, and could not use its rest.
        if refund.reservation != 0, turns.areWaiting(at: bucket.id, axis: axis) {
            _ = reserved.end(refund, unused: 0, axis: axis)
            return nil
        }
        if !turns.isEmpty { spendPassedTurns(of: &bucket, axis: axis) }
        let known: Int64? = reserved.end(refund, unused: unused, axis: axis)
        // A turn from before a crash stays used.
        if known == nil, refund.takenAt == .never, bucket.record.isEstimate, axis - log.floor <= Rule.maximumDelay {
            crashCosts.noteTokens(of: bucket.id, until: bucket.tat)
        }
        // If nobody knows what was ahead of them, they count as the first to drain.
        let drainTime: Int64 = min(max(0, refund.drainTime), time(of: refund.cost))
        let left: Int64 = max(0, drainTime - max(0, axis - refund.takenAt))
        let due: Int64 = known ?? min(unused, Amount(time(of: refund.cost)).share(left, of: max(1, drainTime)))
        settleInherited(for: due, of: &bucket, axis: axis)
        // An earlier tenure's allowance would move down, and may be spent after the axis has passed its new place.
        let own: Int64 = ownSpentTime(of: bucket, axis: axis)
        let safe: Int64 = min(due, max(own, due - max(0, inheritsAt - axis)))
        let freed: Int64 = free(safe, of: &bucket, axis: axis)
        if freed < due { noteKeptTurns(of: bucket) }
        if freed > own, let end = inherited[bucket.id] { inherited[bucket.id] = end - (freed - own) }
        if known == nil { reserved.advance(of: refund.key, by: freed, takenAt: refund.takenAt) }
        keepSpent(of: bucket.id, in: &bucket.record, axis: axis)
        if refund.reservation != 0 { lowerAfterReturn(&bucket, axis: axis) }
        update(bucket, axis: axis)
        return (freed, bucket.terms)
    }

    /// Turns that a crash has left without a name may keep a refund's tokens. That must block nobody.
    private mutating func noteKeptTurns(of bucket: OwnedBucket) {
        guard turns[bucket.id].contains(where: { $0.id == Handover.Turn.unknown }) else { return }
        crashCosts.noteTokens(of: bucket.id, until: bucket.tat)
    }
}
