import MillraceClusterState
import MillraceHolders
import MillraceLimiterCore

// The allowances that are out when a key's rate changes. They count as used, since their holders may still spend them.
// Their unused tokens come back, converted to the new rate (docs/internals/proof.md, "Rules that change").

extension Tenure {
    /// A key's allowances under an earlier rate. The key lends nothing more until they are settled, so they all have
    /// the same rate. The long allowances are listed in ``longAllowances``.
    struct EarlierLoans {
        var rate: LimitTag
        /// Where their tokens lie under the rate in force. No holder has any of this time.
        var span: AxisSpan
        var short = UnreportedTime(time: 0, until: .never)
        /// The part of ``short`` that is not counted yet, since it would be debt. It counts once it is spent.
        var deferred: Int64 = 0
    }

    /// How much of a key's usage is in long allowances, in the virtual time of its record.
    func lentTime(of id: BucketID, axis: AxisTime) -> Int64 {
        earlierLoans[id].map { max(0, $0.span.end - max($0.span.start, axis)) } ?? longAllowances.time(of: id)
    }

    /// Remembers where a conversion has put a key's allowances, and forgets its traffic under the old rate.
    mutating func awaitLoans(_ loans: EarlierLoans, of id: BucketID, axis: AxisTime) {
        guard loans.span.length > 0 || loans.deferred > 0 else { return unwatch(id) }
        let at: Int = watch(id, at: axis)
        activities[at] = Activity(since: axis, lentAt: activities[at].lentAt)
        earlierLoans[id, default: loans].span = loans.span
        earlierLoans[id]!.deferred = loans.deferred
    }

    /// Notes a holder's report that it has spent `time` of the short allowances of an earlier rate.
    mutating func spendEarlierLoans(_ time: Int64, of id: BucketID, axis: AxisTime) {
        var loans: EarlierLoans = earlierLoans[id]!
        loans.short.time = max(0, loans.short.time - time)
        let due: Int64 = max(0, loans.deferred - loans.short.time)
        loans.deferred -= due
        earlierLoans[id] = loans
        guard due > 0, let at = buckets.find(id), case var record = buckets[at] else { return }
        record.tat = max(record.tat, axis) + loans.rate.convert(due, to: tags[record.tag])
        if record.tat > record.proposed { append(record.tat, of: id, &record) }
        buckets[at] = record
    }

    /// Takes back the unused parts of allowances from before a conversion. Returns the other spans.
    mutating func takeBackEarlier(_ spans: [SettledSpan], of named: NamedBucket, axis: AxisTime) -> [SettledSpan] {
        guard !earlierLoans.isEmpty, let id = named.key?.id, let loans = earlierLoans[id],
            loans.rate.hasSameRate(as: LimitTag(rule: 0, terms: named.terms))
        else { return spans }
        var (others, long, short): ([SettledSpan], Int64, Int64) = ([], 0, 0)
        for span in spans {
            let spent: Int64 = longAllowances.remove(AxisSpan(start: span.start, end: span.start + span.used), of: id)
            let rest = AxisSpan(start: span.start + span.used, end: span.end)
            let unused: Int64 = longAllowances.remove(rest, of: id)
            long += unused
            if short < loans.short.time, !rest.isLong(at: axis) {
                // What had expired was never counted.
                short += max(0, rest.end - max(rest.start, axis) - unused)
            } else if spent + unused == 0 {
                others.append(span)
            }
        }
        freeEarlierLoans(of: id, long: long, short: min(short, loans.short.time), axis: axis)
        return others
    }

    /// Frees the short allowances of an earlier rate that nobody has reported as spent in time. Returns whether there
    /// were any.
    mutating func expireEarlierLoans(of id: BucketID, axis: AxisTime) -> Bool {
        guard !earlierLoans.isEmpty, let short = earlierLoans[id]?.short, short.time > 0, axis >= short.until else {
            return false
        }
        freeEarlierLoans(of: id, long: 0, short: short.time, axis: axis)
        return true
    }

    /// Gives unused allowances back to their key. `long` and `short` are in the earlier rate's virtual time.
    private mutating func freeEarlierLoans(of id: BucketID, long: Int64, short: Int64, axis: AxisTime) {
        guard var loans = earlierLoans[id], var bucket = storedBucket(id) else { return endEarlierLoans(of: id) }
        let unused: Int64 = long + max(0, short - loans.deferred)
        (loans.short.time, loans.deferred) = (loans.short.time - short, max(0, loans.deferred - short))
        let time: Int64 = min(loans.rate.convert(unused, to: tags[bucket.record.tag]), lentTime(of: id, axis: axis))
        if time > 0 {
            let start: AxisTime = loans.span.end - time
            fileSpent(of: &bucket, axis: axis)
            returned.add(ReturnedSpans.Part(start: start, free: start, end: loans.span.end), to: &bucket, at: axis)
            (buckets[buckets.find(id)!], loans.span.end) = (bucket.record, start)
        }
        earlierLoans[id] = loans
        if longAllowances.time(of: id) == 0, loans.short.time == 0 { endEarlierLoans(of: id) }
    }

    /// Lets a key lend again. What has not come back stays used.
    mutating func endEarlierLoans(of id: BucketID) {
        if !earlierLoans.isEmpty, earlierLoans.removeValue(forKey: id) != nil { longAllowances.forget(id) }
    }
}
