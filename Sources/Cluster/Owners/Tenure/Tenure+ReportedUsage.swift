import MillraceClusterState
import MillraceHolders
import MillraceLimiterCore

// A short allowance is not settled, so its bucket counts all of it as used until it expires. Converted to a slower
// rate, its unused tokens could take days to drain. So the owner also counts what holders report as spent, and a
// conversion uses that count (docs/internals/proof.md, "Rules that change").

extension Tenure {
    /// What a key with short allowances is known to have used.
    struct ReportedUsage: BitwiseCopyable {
        /// The key's `tat` if each token had been spent when the owner heard of it.
        var tat: AxisTime
        /// By this axis time, holders should have reported all that they have spent of the short allowances.
        var completeAt: AxisTime
    }

    /// Virtual time of short allowances that nobody has reported as spent.
    struct UnreportedTime {
        var time: Int64
        /// From this axis time on, it counts as unused.
        var until: AxisTime
    }

    /// Starts or extends the count for a key that lends `allowance`. Call it before the record changes.
    mutating func awaitReports(on allowance: Allowance, of bucket: OwnedBucket, axis: AxisTime) {
        // The record has not lent yet, so any count is left over from an earlier record of the key.
        if !bucket.record.hasLent, let at = reported.find(bucket.id) { reported.remove(at: at) }
        guard !allowance.isLong(at: axis) else { return }
        let completeAt: AxisTime = allowance.end + Holder.reportingTime
        if let at = reported.find(bucket.id) {
            reported[at].completeAt = max(reported[at].completeAt, completeAt)
        } else if reported.count < Tenure.maximumActivities {
            let tat: AxisTime = shownTat(of: bucket, axis: axis) - longAllowances.time(of: bucket.id)
            _ = reported.insert(bucket.id, ReportedUsage(tat: tat, completeAt: completeAt))
        }
    }

    /// Counts `time` as spent, or as given back if it is negative.
    mutating func noteSpent(_ time: Int64, of id: BucketID, _ record: BucketRecord, axis: AxisTime) {
        guard record.hasLent, let at = reported.find(id) else { return }
        let known: AxisTime = max(reported[at].tat, axis)
        reported[at].tat = known + min(time, max(0, record.tat - known))
    }

    /// Notes a holder's report that it has spent `tokens` of its allowances.
    mutating func noteReported(_ tokens: Int64, of named: NamedBucket, axis: AxisTime) {
        guard let id = named.key?.id else { return }
        let rate = LimitTag(rule: 0, terms: named.terms)
        let time: Int64 = (Amount((tokens - 1) / named.terms.unit + 1) * named.terms.emissionInterval).value
        if !earlierLoans.isEmpty, let loans = earlierLoans[id], loans.rate.hasSameRate(as: rate) {
            spendEarlierLoans(time, of: id, axis: axis)
        } else if let at = buckets.find(id), tags[buckets[at].tag].hasSameRate(as: rate) {
            noteSpent(time, of: id, buckets[at], axis: axis)
        }
    }

    /// A key's lent time that nobody has reported as spent; nil if the key has no count. Reports may be lost, so the
    /// result is capped at what short allowances can hold.
    func unreportedTime(of bucket: OwnedBucket, axis: AxisTime) -> UnreportedTime? {
        guard bucket.record.hasLent, let at = reported.find(bucket.id) else { return nil }
        let lent: Int64 = shownTat(of: bucket, axis: axis) - max(reported[at].tat, axis)
        return UnreportedTime(
            time: min(max(0, lent - longAllowances.time(of: bucket.id)), HeldSpan.longLife),
            until: min(reported[at].completeAt, axis + HeldSpan.longLife))
    }

    /// The counts that a release passes to the next owner.
    func knownUsage(axis: AxisTime) -> [Handover.Usage] {
        var usage: [Handover.Usage] = []
        reported.forEach { id, _ in
            guard let bucket = storedBucket(id), bucket.tat > axis, let short = unreportedTime(of: bucket, axis: axis)
            else { return }
            usage.append(Handover.Usage(key: id, tat: shownTat(of: bucket, axis: axis) - short.time))
        }
        return usage
    }

    /// Continues the last owner's count. Holders repeat the reports that the last owner has not taken.
    mutating func inherit(_ usage: Handover.Usage, log: borrowing RangeState, axis: AxisTime) {
        guard var bucket = bucket(of: usage.key, log: log, axis: axis), reported.find(usage.key) == nil else { return }
        (bucket.record.loans, bucket.record.isEstimate) = (.something, true)
        update(bucket, axis: axis)
        let completeAt: AxisTime = min(bucket.tat, axis + HeldSpan.longLife) + Holder.reportingTime
        _ = reported.insert(usage.key, ReportedUsage(tat: usage.tat, completeAt: completeAt))
    }

    /// Forgets the keys whose buckets are full.
    mutating func expireReportedUsage(axis: AxisTime) {
        var full: [BucketID] = []
        reported.forEach { id, _ in if buckets.find(id).map({ buckets[$0].tat <= axis }) ?? true { full.append(id) } }
        for id in full { reported.remove(at: reported.find(id)!) }
        reported.shrink()
    }
}
