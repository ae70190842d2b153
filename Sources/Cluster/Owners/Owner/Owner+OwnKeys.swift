package import MillraceClusterState
package import MillraceHolders
package import MillraceLimiterCore

// Requests of this process's own holder that need no report.

extension Owner {
    /// Admits a single request. Returns nil and spends nothing if the request cannot pass at once, or if its holder
    /// needs an answer about the bucket. The holder then asks in a report.
    package mutating func admit(
        _ group: WaitingGroup, to requested: RequestedBucket, key: KeyIdentity?, state: borrowing ReplicatedState,
        now: ClockTime
    ) -> Verdict? {
        let (range, named) = (requested.range, NamedBucket(id: requested.id, key: key, terms: requested.terms))
        guard tenures[range].phase == .serving, isCurrent(named, state: state) else { return nil }
        let axis = tenures[range].axis(at: now)
        guard case .open(var bucket)? = open(named, in: range, to: .change, state: state, axis: axis),
            !bucket.record.mayFall, !tenures[range].shares.isContended(bucket.id, now: now)
        else { return nil }
        let ruling = tenures[range].admit(
            group, to: &bucket, closed: 0, log: state[range], axis: axis)
        guard ruling.admitted > 0 else { return nil }
        let shown = tenures[range].shownTat(of: bucket, axis: axis)
        noteAdmitted(ruling.admitted, group, of: named, shown: shown, in: range, now: now)
        requestNextBound(&bucket, in: range, state: state, axis: axis)
        tenures[range].update(bucket, axis: axis)
        return Verdict(firstTicket: 0, count: 1, outcome: .decided, admitted: 1, axis: axis, tat: shown)
    }

    /// Makes a later decision about the record with this identity faster.
    package func prefetch(_ id: BucketID, in range: RangeID, state: borrowing ReplicatedState) {
        guard tenures[range].phase == .serving else { return }
        tenures[range].prefetch(id)
        state[range].bounds.prefetch(id)
    }
}
