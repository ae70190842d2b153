import MillraceHolders
import MillraceLimiterCore

/// Divides buckets among the holders that report on them. An owner does that for nodes, and a node for its clients.
///
/// Serve each item of a report between ``begin(_:of:for:now:)`` and ``end(_:granted:of:now:)``.
///
/// A holder is unsatisfied if it got less than it asked for. If a holder has had more for its weight than the
/// unsatisfied one that got the least, a small part of the bucket is closed to it. Holders that are behind catch up
/// from that part. This is max-min fairness without queues, which we cannot have because answers must not wait.
/// Dividing each answer's tokens among all holders would waste what the others do not use, and refusing some requests
/// at random would use less than the limit.
///
/// - A part is closed only within a second of a refused request. A short allowance is not enough: the last token of a
///   burst would be refused to a key that is within its limit.
/// - A bucket of one token has no room for a closed part, so its first caller gets the token.
/// - In large buckets, a holder stays unsatisfied for a second. Otherwise a light user would be refused once before
///   every grant.
/// - A node reports the sum of the weights of its clients that were refused in the last second, plus 1 for its own
///   callers if they were. So a client's share does not depend on its node. A node that forwards a client's request
///   says how much is closed to that client, or the owner would grant what the node has refused.
///
/// Under `reserveForCritical`, allowances are parts of the smaller bucket that normal requests see, because nobody
/// knows which requests will spend them. At most half of the reserve is closed to a holder that is ahead, so its
/// critical requests still come before others' normal ones. A bucket for each priority would not do, since the sum of
/// two limits is not the limit. Nor can an owner take a span back for a critical request.
struct FairShare {
    /// One holder's item of one report.
    struct Turn {
        fileprivate var holder: UInt64
        /// The bucket's place in the table; 0 if nobody competes for it.
        fileprivate var place: Int32 = 0
        var share = ContentionTable.Share()
        /// The virtual time of one of the larger recent requests: a smaller allowance would be of no use.
        var request: Int64 = 0
        /// Whether the holder has got less than it wanted.
        var isUnsatisfied: Bool = false
        /// Whether any of its requests were refused.
        var isRefused: Bool

        var isShared: Bool { place > 0 }
    }

    private struct Bucket {
        var id: BucketID
        var request: Int64 = 0
        /// When a holder last wanted an allowance, or had refused requests.
        var wantedAt: ClockTime
        /// A part of the bucket may be closed until this time, shortly after the last refusal. Later, that part would
        /// refuse a key that is within its limit.
        var closesUntil = ClockTime(ns: .min)
    }

    /// How long a bucket stays contended after ``Bucket/wantedAt``, in nanoseconds.
    private static let contentionLasts: Int64 = 10_000_000_000

    private var table = ContentionTable()
    /// The contended buckets. The index is the place in ``table``, less 1.
    private var buckets: [Bucket] = []
    private var places: [BucketID: Int32] = [:]

    /// Whether holders compete for a bucket.
    func isContended(_ id: BucketID, now: ClockTime) -> Bool {
        places[id].map { now - buckets[Int($0) - 1].wantedAt < FairShare.contentionLasts } ?? false
    }

    /// Returns what a holder may have of the bucket with this identity.
    mutating func begin(_ item: ReportItem, of id: BucketID, for holder: UInt64, now: ClockTime) -> Turn {
        var turn = Turn(holder: holder, isRefused: item.refused > 0)
        let wants = item.want > 0 || item.refused > 0
        guard wants || isContended(id, now: now) else { return turn }
        turn.place = place(of: id, now: now)
        turn.share = table.share(turn.place, holder: holder, weight: Int64(item.weight), of: item.terms, at: now)
        let index = Int(turn.place) - 1
        turn.request = item.waiting.typicalRequest(after: buckets[index].request)
        buckets[index].request = turn.request
        if wants { buckets[index].wantedAt = now }
        if item.refused > 0 { charge(id, to: holder, granted: 0, isRefused: true, now: now) }
        if now >= buckets[index].closesUntil { turn.share.closed = 0 }
        return turn
    }

    /// Records the virtual time that the holder was granted in its turn.
    mutating func end(_ turn: Turn, granted: Int64, of terms: BucketTerms, now: ClockTime) {
        guard turn.isShared else { return }
        if turn.isRefused { noteRefusal(at: turn.place, now: now) }
        table.note(
            turn.place, holder: turn.holder, granted: granted, isUnsatisfied: turn.isUnsatisfied || turn.isRefused,
            of: terms, at: now)
    }

    /// Records a decision that came after the holder's turn.
    mutating func charge(_ id: BucketID, to holder: UInt64, granted: Int64, isRefused: Bool, now: ClockTime) {
        guard let place = places[id] else { return }
        if isRefused { noteRefusal(at: place, now: now) }
        table.charge(place, holder: holder, granted: granted, isRefused: isRefused, at: now)
    }

    private mutating func noteRefusal(at place: Int32, now: ClockTime) {
        buckets[Int(place) - 1].closesUntil = now + ContentionTable.presenceLasts
    }

    /// The number of holders that have reported on a contended bucket lately.
    func holders(of id: BucketID, now: ClockTime) -> Int { table.holders(places[id] ?? 0, at: now) }

    /// The total weight of the holders that were refused in the last second.
    func refusedWeight(of id: BucketID, now: ClockTime) -> Int64 { table.refusedWeight(places[id] ?? 0, at: now) }

    private mutating func place(of id: BucketID, now: ClockTime) -> Int32 {
        if let known = places[id] { return known }
        let (place, bucket) = (table.addPlace(at: now), Bucket(id: id, wantedAt: now))
        if Int(place) > buckets.count {
            buckets.append(bucket)
        } else {
            places[buckets[Int(place) - 1].id] = nil
            buckets[Int(place) - 1] = bucket
        }
        places[id] = place
        return place
    }
}
