import ClusterState
import Holders
import LimiterCore

// The long allowances that are out when a key's rate changes. They count as used, since their holders may still spend
// them, and what they leave comes back at the rate in force (docs/internals/proof.md, "Rules that change").

extension Tenure {
    /// A key's ``longAllowances`` under an earlier rate. The key lends nothing more until they are settled, so they all
    /// have that one rate.
    struct EarlierLoans {
        var rate: LimitTag
        /// Where their tokens lie under the rate in force. No holder has any of this time.
        var span: AxisSpan
    }

    /// How much of a key's usage is in long allowances, in the virtual time of its record.
    func lentTime(of id: BucketID, axis: AxisTime) -> Int64 {
        earlierLoans[id].map { max(0, $0.span.end - max($0.span.start, axis)) } ?? longAllowances.time(of: id)
    }

    /// Remembers where a conversion has put a key's allowances, and forgets its traffic under the old rate.
    mutating func awaitLoans(of id: BucketID, lentAt rate: LimitTag, in span: AxisSpan, axis: AxisTime) {
        guard span.length > 0, let at = activities.find(id) else { return unwatch(id) }
        activities[at] = Activity(since: axis, lentAt: activities[at].lentAt)
        earlierLoans[id] = EarlierLoans(rate: earlierLoans[id]?.rate ?? rate, span: span)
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
