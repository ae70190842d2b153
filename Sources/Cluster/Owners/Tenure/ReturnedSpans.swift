import MillraceHolders
import MillraceLimiterCore

/// The virtual time that has come back to a tenure's buckets. The tenure can hand it out again until the axis passes it
/// (docs/internals/proof.md, "Tokens that come back").
///
/// Adjacent parts are merged, and their spent time moves to the front. Say that two holders return [10, 14) and [14,
/// 18), and each has spent 3 s. The merged part is spent up to 16, so [16, 18) is free in one piece. If the bucket's
/// `tat` was 18, it falls to 16.
struct ReturnedSpans {
    /// A span of a bucket's virtual time that no holder has. It is spent up to ``free``.
    struct Part: Equatable {
        var start: AxisTime
        var free: AxisTime
        var end: AxisTime
    }

    private var parts: [BucketID: [Part]] = [:]
    /// The number of parts of all buckets.
    private var count = 0

    /// The maximum number of buckets with returned time in a range. Time that is returned to further buckets is lost.
    static let maximumBuckets = 4_096
    /// The maximum number of parts of a bucket. Beyond it, the part with the least free time is dropped.
    static let maximumParts = 1_024
    /// The maximum number of parts of a bucket while the range has ``crowdedCount`` parts. Beyond this number, a part
    /// without free time is dropped in any case.
    static let fewParts = 64
    /// Smaller only in tests.
    var crowdedCount = 65_536

    var isEmpty: Bool { parts.isEmpty }

    /// The parts of a bucket that the axis has not passed, in ascending order.
    func parts(of id: BucketID, at axis: AxisTime) -> [Part] {
        parts.isEmpty ? [] : (parts[id] ?? []).filter { $0.end > axis }
    }

    // MARK: Taking back

    /// Adds a returned part. If the bucket now ends in free time, its `tat` falls.
    mutating func add(_ new: Part, to bucket: inout OwnedBucket, at axis: AxisTime) {
        var list = parts(of: bucket.id, at: axis)
        // A span cannot be returned if it was never handed out, or has already been returned.
        guard new.end > axis, new.end <= bucket.tat, !list.contains(where: { $0.start < new.end && new.start < $0.end })
        else { return }
        // Half of the table is kept for buckets that have got time back, or may get some.
        guard
            new.free < new.end || bucket.record.mayFall || !list.isEmpty
                || parts.count < ReturnedSpans.maximumBuckets / 2
        else { return }
        var at = list.firstIndex { $0.start >= new.end } ?? list.count
        list.insert(new, at: at)
        if at + 1 < list.count, list[at].end == list[at + 1].start {
            list[at] = ReturnedSpans.joined(list[at], list.remove(at: at + 1), at: axis)
        }
        if at > 0, list[at - 1].end == list[at].start {
            at -= 1
            list[at] = ReturnedSpans.joined(list[at], list.remove(at: at + 1), at: axis)
        }
        update(&bucket, with: &list, at: axis)
    }

    /// Frees up to `time` nanoseconds of what is spent ahead of the axis, the latest first. Returns how much it freed.
    mutating func free(_ time: Int64, of bucket: inout OwnedBucket, at axis: AxisTime) -> Int64 {
        var list = parts(of: bucket.id, at: axis)
        var freed: Int64 = 0
        for i in list.indices.reversed() {
            let more = max(0, min(time - freed, list[i].free - max(list[i].start, axis)))
            list[i].free = list[i].free - more
            freed += more
        }
        if freed > 0 { update(&bucket, with: &list, at: axis) }
        return freed
    }

    /// Stores a bucket's parts after time has become free.
    private mutating func update(_ bucket: inout OwnedBucket, with list: inout [Part], at axis: AxisTime) {
        if let last = list.last, last.end == bucket.tat {
            bucket.tat = last.free
            // Keep the spent part. It may move down when an earlier span is returned.
            list[list.count - 1].end = last.free
            if last.start == last.free { list.removeLast() }
        }
        if list.count > ReturnedSpans.fewParts {
            let least = list.indices.min { list[$0].end - list[$0].free < list[$1].end - list[$1].free }!
            let isFull = list.count > ReturnedSpans.maximumParts || count >= crowdedCount
            if isFull || list[least].free == list[least].end { list.remove(at: least) }
        }
        store(list, of: bucket.id, at: axis)
    }

    /// Merges two adjacent parts. Spent tokens may only move to time that lies ahead of the axis: a token must not lie
    /// before the moment when it was spent.
    private static func joined(_ first: Part, _ second: Part, at axis: AxisTime) -> Part {
        let spent = max(0, second.free - max(second.start, axis))
        return Part(start: first.start, free: max(first.free, axis) + spent, end: second.end)
    }

    private mutating func store(_ list: [Part], of id: BucketID, at axis: AxisTime) {
        if parts[id] == nil, !list.isEmpty, parts.count >= ReturnedSpans.maximumBuckets {
            expire(at: axis)
            // Make room by dropping buckets without free time. Their parts only help to merge, and hold no tokens.
            if parts.count >= ReturnedSpans.maximumBuckets, list.contains(where: { $0.free < $0.end }) {
                for id in parts.keys.filter({ time(of: $0, upTo: AxisTime(ns: .max), at: axis) == 0 }) { forget(id) }
            }
            guard parts.count < ReturnedSpans.maximumBuckets else { return }
        }
        count += list.count - (parts[id]?.count ?? 0)
        parts[id] = list.isEmpty ? nil : list
    }

    /// Forgets the buckets whose parts the axis has passed.
    mutating func expire(at axis: AxisTime) {
        for id in parts.filter({ !$0.value.contains { $0.end > axis } }).keys { forget(id) }
    }

    mutating func forget(_ id: BucketID) { count -= parts.removeValue(forKey: id)?.count ?? 0 }

    // MARK: Handing out

    /// The free time of a bucket that ends at `limit` or before.
    func time(of id: BucketID, upTo limit: AxisTime, at axis: AxisTime) -> Int64 {
        // A part that the axis has passed adds nothing.
        parts[id]?.reduce(0) { $0 + max(0, min($1.end, limit) - max($1.free, axis)) } ?? 0
    }

    /// Spends `time` nanoseconds of the free time before `limit`, the earliest first. That much time must be free.
    mutating func spend(_ time: Int64, of id: BucketID, upTo limit: AxisTime, at axis: AxisTime) {
        guard time > 0 else { return }
        var list = parts(of: id, at: axis)
        var left = time
        for i in list.indices {
            let start = max(list[i].free, axis)
            let taken = min(left, min(list[i].end, limit) - start)
            guard taken > 0 else { continue }
            list[i].free = start + taken
            left -= taken
        }
        precondition(left == 0, "\(left) ns of returned time are missing")
        store(list, of: id, at: axis)
    }
}
