import MillraceClusterState
import MillraceLimiterCore

// A tenure keeps the rules of the format in which it began. One from before format 11 is a legacy tenure: it has a
// record for each limit of a key, and its bounds only rise. Its owner releases it right after the upgrade, without
// being asked. The next tenure carries a legacy bound over at the key's first use.
//
// Owners from before log format 11 had a slack of a tenth of the burst. The log keeps their floor apart, as
// `wideFloor`, and a bucket also starts beyond `wideFloor` plus that slack, and beyond the bound that such an owner
// wrote for it.
extension Tenure {
    /// Carries the usage in the legacy records of a rule's earlier versions over to this bucket, once (decision 13).
    ///
    /// The earlier version with the highest usage counts, even if it is not the last one. The last one may have been
    /// too small to hold what was used before it.
    func carryOver(
        from predecessors: [RuleDirectory.Predecessor], to bucket: inout OwnedBucket, log: borrowing RangeState,
        axis: AxisTime
    ) {
        guard bucket.record.carriedOver == .never else { return }
        var (end, isFinal) = (axis, true)
        for old in predecessors {
            let tat = buckets.find(old.id).map { buckets[$0].tat } ?? log.bounds.bound(old.id)
            bucket.tat = max(bucket.tat, axis + bucket.terms.time(ofTokensIn: tat - axis, of: old))
            end = max(end, tat)
            // If requests for that version are still waiting for the log, they are served first.
            if waiting.contains(where: { $0.bucket.id == old.id }) { isFinal = false }
        }
        if isFinal { bucket.record.carriedOver = end }
    }

    /// Moves a bucket beyond the legacy bound of its own limit. The key's record may have been created under another
    /// limit, whose identity did not find that bound. It is skipped during a lowering, since a reset may have ended it.
    func passLegacyBound(of named: NamedBucket, _ bucket: inout OwnedBucket, log: borrowing RangeState) {
        guard !isLegacy, bucket.record.loweredAt <= log.appliedBounds, let bound = log.bounds[named.id]?.time,
            bucket.tat < bound
        else { return }
        (bucket.tat, bucket.record.isEstimate) = (bound + parameters.margin, true)
    }
}
