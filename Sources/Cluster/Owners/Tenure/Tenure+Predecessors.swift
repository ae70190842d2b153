import MillraceClusterState
import MillraceLimiterCore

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
