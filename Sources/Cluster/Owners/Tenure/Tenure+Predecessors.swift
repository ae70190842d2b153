import MillraceClusterState
import MillraceLimiterCore

// The first two releases kept a record for each limit of a key, and the log still has those *legacy* bounds, by their
// hashes alone. A tenure carries such a bound over at the key's first use.
//
// Their owners had a slack of a tenth of the burst. The log keeps their floor apart, as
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
        var end: AxisTime = axis
        for old in predecessors {
            let tat: AxisTime = log.bounds.bound(old.id)
            bucket.tat = max(bucket.tat, axis + bucket.terms.time(ofTokensIn: tat - axis, of: old))
            end = max(end, tat)
        }
        bucket.record.carriedOver = end
    }

    /// Moves a bucket beyond the legacy bound of its own limit. The key's record may have been created under another
    /// limit, whose identity did not find that bound. It is skipped during a lowering, since a reset may have ended it.
    func passLegacyBound(of named: NamedBucket, _ bucket: inout OwnedBucket, log: borrowing RangeState) {
        guard bucket.record.loweredAt <= log.appliedBounds, let bound = log.bounds[named.id]?.time,
            bucket.tat < bound
        else { return }
        (bucket.tat, bucket.record.isEstimate) = (bound + parameters.margin, true)
    }
}
