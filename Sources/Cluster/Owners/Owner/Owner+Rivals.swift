import MillraceClusterState
import MillraceHolders
import MillraceLimiterCore

// A turn keeps its time once it is given. So nobody gets one behind a call that the log may yet refuse
// (design, section 10).

/// An owner's latest admissions. The log may not have counted them yet.
struct RecentTakes {
    private struct Take {
        var key: BucketID
        var time: Int64
        var at: ClockTime
    }

    /// A ring, in which `next` is the place of the oldest one.
    private var takes: [Take] = []
    private var next: Int = 0

    private static let capacity: Int = 4_096

    mutating func add(_ time: Int64, of key: BucketID, now: ClockTime) {
        let take = Take(key: key, time: time, at: now)
        guard takes.count == Self.capacity else { return takes.append(take) }
        (takes[next], next) = (take, (next + 1) % Self.capacity)
    }

    /// The virtual time that a key's requests have taken.
    func time(of key: BucketID, since: ClockTime) -> Int64 {
        var sum: Amount = .zero
        for age in takes.indices {
            let take: Take = takes[(next + takes.count - 1 - age) % takes.count]
            if take.at < since { break }
            if take.key == key { sum += take.time }
        }
        return sum.value
    }
}

extension Owner {
    /// Whether requests would get late turns or refusals behind calls that race them for the rest of a quota.
    func hasRival(_ waiter: Tenure.Waiter, in range: RangeID, _ bucket: OwnedBucket, axis: AxisTime) -> Bool {
        guard let left = waiter.group.quotaLeft else { return false }
        let (group, usage) = (waiter.group, max(0, tenures[range].shownTat(of: bucket, axis: axis) - axis))
        let (own, room): (Amount, Int64) = (Amount(group.time) * Int64(group.count), bucket.terms.tolerance - usage)
        guard (own - room).value > UndecidedSpans.longestWait else { return false }
        let taken: Int64 = recentTakes.time(of: bucket.id, since: waiter.since + -UndecidedSpans.callTime)
        return taken > 0 && (own + taken).value > left
    }
}
