import ClusterState
import Holders
import LimiterCore

// The allowances that are out when a key's rate changes. They count as used, since their holders may still spend
// them, and what they leave comes back at the rate in force (docs/internals/proof.md, "Rules that change").

extension Tenure {
    /// A key's ``longAllowances`` under an earlier rate. The key lends nothing more until they are settled, so they all
    /// have that one rate.
    struct EarlierLoans {
        var rate: LimitTag
        /// Where their tokens lie under the rate in force. No holder has any of this time.
        var span: AxisSpan
        /// The time at ``rate`` that the conversion has forgiven. So much of what comes back frees nothing.
        var forgiven: Int64
    }

    /// Counts a bucket's first seconds as lent, unless they are known to be spent. Short allowances may have them, and
    /// would expire long before a slower rate refills their tokens. Returns false if it does not.
    mutating func includeShortLoans(of bucket: OwnedBucket, axis: AxisTime) -> Bool {
        let (id, record): (BucketID, BucketRecord) = (bucket.id, bucket.record)
        guard record.isEstimate, record.hasLent, axis >= crashedUntil, earlierLoans[id] == nil, canWatch(id),
            longAllowances.hasRoom
        else { return false }
        let near = AxisSpan(start: axis, end: min(bucket.tat, axis + HeldSpan.longLife))
        longAllowances.remove(near, of: id)
        longAllowances.add(near, of: id, at: axis)
        if record.spentStart < record.spentEnd {
            longAllowances.remove(AxisSpan(start: record.spentStart, end: record.spentEnd), of: id)
        }
        for part in returned.parts(of: id, at: axis) {
            longAllowances.remove(AxisSpan(start: part.start, end: part.end), of: id)
        }
        let at: Int = watch(id, at: axis)
        activities[at].lentAt = axis
        return true
    }

    /// How much of a key's usage is in long allowances, in the virtual time of its record.
    func lentTime(of id: BucketID, axis: AxisTime) -> Int64 {
        earlierLoans[id].map { max(0, $0.span.end - max($0.span.start, axis)) } ?? longAllowances.time(of: id)
    }

    /// Remembers where a conversion has put a key's allowances, and forgets its traffic under the old rate.
    mutating func awaitLoans(_ loans: EarlierLoans, of id: BucketID, axis: AxisTime) {
        guard loans.span.length > 0, let at = activities.find(id) else { return unwatch(id) }
        activities[at] = Activity(since: axis, lentAt: activities[at].lentAt)
        let first: EarlierLoans = earlierLoans[id] ?? loans
        earlierLoans[id] = EarlierLoans(rate: first.rate, span: loans.span, forgiven: first.forgiven)
    }

    /// Takes back what is left of allowances from before a conversion. Returns the spans that are none of those.
    mutating func takeBackEarlier(_ spans: [SettledSpan], of named: NamedBucket, axis: AxisTime) -> [SettledSpan] {
        guard !earlierLoans.isEmpty, let id = recordID(of: named), var loans = earlierLoans[id],
            loans.rate.hasSameRate(as: LimitTag(rule: 0, terms: named.terms)), let at = buckets.find(id)
        else { return spans }
        var (others, unused): ([SettledSpan], Int64) = ([], 0)
        for span in spans {
            let lent: Int64 = longAllowances.time(of: id)
            longAllowances.remove(AxisSpan(start: span.start, end: span.start + span.used), of: id)
            let unspent: Int64 = longAllowances.time(of: id)
            longAllowances.remove(AxisSpan(start: span.start + span.used, end: span.end), of: id)
            unused += unspent - longAllowances.time(of: id)
            if longAllowances.time(of: id) == lent { others.append(span) }
        }
        (unused, loans.forgiven) = (max(0, unused - loans.forgiven), max(0, loans.forgiven - unused))
        let time: Int64 = min(loans.rate.convert(unused, to: tags[buckets[at].tag]), lentTime(of: id, axis: axis))
        if time > 0 {
            var bucket = OwnedBucket(id: id, terms: named.terms, record: buckets[at])
            let start: AxisTime = loans.span.end - time
            fileSpent(of: &bucket, axis: axis)
            returned.add(ReturnedSpans.Part(start: start, free: start, end: loans.span.end), to: &bucket, at: axis)
            (buckets[at], loans.span.end) = (bucket.record, start)
        }
        earlierLoans[id] = loans
        if longAllowances.time(of: id) == 0 { endEarlierLoans(of: id) }
        return others
    }

    /// Lets a key lend again. What has not come back stays used.
    mutating func endEarlierLoans(of id: BucketID) {
        if !earlierLoans.isEmpty, earlierLoans.removeValue(forKey: id) != nil { longAllowances.forget(id) }
    }
}
