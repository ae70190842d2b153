package import LimiterCore

/// The bounds of a range's keys: how far each may have been handed out. Owners keep its size within the budget for
/// keys, so it forgets nothing.
///
/// Tenures from before ``Format/keys`` only raise bounds, and for them the table has a limited size. A full table
/// forgets the buckets whose bounds are least far ahead, relative to their burst. It raises the floor of their
/// tolerance class to their bounds: from then on, each bucket of that class that is not in the table counts as handed
/// out up to the floor. What is forgotten depends only on the contents, not on the table's layout, so all replicas
/// agree.
package struct BoundTable: ~Copyable {
    struct Entry: BitwiseCopyable {
        var time: AxisTime
        /// An index into ``BoundTable/tags``.
        var tag: UInt32
    }

    private var table = KeyedTable<Entry>(capacity: .max)
    /// The number of bounds at which ``raise(_:to:axis:)`` forgets some.
    private let capacity: Int
    package private(set) var tags = LimitTags()
    /// By tolerance class.
    package private(set) var floors = Array(repeating: AxisTime.never, count: BucketID.classes)
    /// No bound in the table is higher. An idle owner asks at every tick, so this must not need a search.
    package private(set) var highest = AxisTime.never
    /// No bound in the table is lower.
    package private(set) var lowest = AxisTime(ns: .max)

    init(capacity: Int) { self.capacity = capacity }

    package var count: Int { table.count }

    /// The bound of a bucket, or the floor of its class if the bucket is not in the table.
    package func bound(_ id: BucketID) -> AxisTime {
        let floor = floors[id.toleranceClass]
        guard let at = table.find(id) else { return floor }
        return max(table[at].time, floor)
    }

    /// The bound of a key with its tag; nil if it has none.
    package subscript(id: BucketID) -> Bound? {
        table.find(id).map { Bound(id: id, time: table[$0].time, tag: tags[table[$0].tag]) }
    }

    package func prefetch(_ id: BucketID) { table.prefetch(id) }

    /// Replaces a key's bound. Bounds up to `axis` are no longer needed: nobody can hand out anything before it.
    mutating func set(_ bound: Bound, axis: AxisTime) {
        let known = table.find(bound.id)
        guard bound.time > axis else { return known.map { remove(at: $0) } ?? () }
        (lowest, highest) = (min(lowest, bound.time), max(highest, bound.time))
        let entry = Entry(time: bound.time, tag: tags.add(bound.tag))
        guard let known else {
            _ = table.insert(bound.id, entry)
            return
        }
        tags.remove(table[known].tag)
        table[known] = entry
    }

    private mutating func remove(at position: Int) {
        tags.remove(table[position].tag)
        table.remove(at: position)
    }

    /// Drops the bounds that the axis has passed, which are no longer needed.
    mutating func dropPassed(_ axis: AxisTime) {
        guard lowest <= axis else { return }
        var (low, high, tags) = (AxisTime(ns: .max), AxisTime.never, LimitTags())
        swap(&tags, &self.tags)
        _ = table.sweep(.max) { _, entry in
            guard entry.time > axis else {
                tags.remove(entry.tag)
                return true
            }
            (low, high) = (min(low, entry.time), max(high, entry.time))
            return false
        }
        (lowest, highest, self.tags) = (low, high, tags)
    }

    /// The bounds after `axis`, in any order.
    package func all(after axis: AxisTime = .never) -> [Bound] {
        var all: [Bound] = []
        all.reserveCapacity(count)
        table.forEach { id, entry in
            if entry.time > axis { all.append(Bound(id: id, time: entry.time, tag: tags[entry.tag])) }
        }
        return all
    }

    /// The keys whose tags match, in any order.
    package func keys(where isMatch: (LimitTag) -> Bool) -> [BucketID] {
        let matches = tags.matching(isMatch)
        var keys: [BucketID] = []
        if matches.contains(true) { table.forEach { id, entry in if matches[Int(entry.tag)] { keys.append(id) } } }
        return keys
    }

    /// Empties the table. An empty list of floors means that no bucket was forgotten.
    mutating func reset(floors: [AxisTime]) {
        table.removeAll()
        (tags, lowest, highest) = (LimitTags(), AxisTime(ns: .max), .never)
        self.floors = floors.isEmpty ? Array(repeating: .never, count: BucketID.classes) : floors
    }

    // MARK: Tenures from before format 11

    /// Raises a bucket's bound, and makes room for it.
    mutating func raise(_ id: BucketID, to time: AxisTime, axis: AxisTime) {
        if let at = table.find(id) {
            table[at].time = max(table[at].time, time)
            highest = max(highest, time)
            return
        }
        guard time > axis else { return }
        if count >= capacity { makeRoom(axis: axis) }
        set(Bound(id: id, time: time), axis: axis)
    }

    /// Replaces everything.
    mutating func replace(bounds: [Bound], floors: [AxisTime], axis: AxisTime) {
        reset(floors: floors)
        for bound in bounds { raise(bound.id, to: bound.time, axis: axis) }
    }

    /// Drops the bounds that the axis has passed. If that is not enough, it also drops a quarter of the rest. Each
    /// dropped bound raises the floor of its class, so it drops those that cost the smallest part of a burst. Dropping
    /// the earliest bounds would always evict the fast buckets.
    private mutating func makeRoom(axis: AxisTime) {
        dropPassed(axis)
        guard count > capacity / 8 * 7 else { return }
        var ranked = all().map { (part: $0.id.part(of: $0.time - axis), bound: $0) }
        ranked.sort { ($0.part, $0.bound.time, $0.bound.id) < ($1.part, $1.bound.time, $1.bound.id) }
        for (_, bound) in ranked.prefix(max(1, capacity / 4)) {
            let kind = bound.id.toleranceClass
            floors[kind] = max(floors[kind], bound.time)
            if let at = table.find(bound.id) { remove(at: at) }
        }
    }
}
