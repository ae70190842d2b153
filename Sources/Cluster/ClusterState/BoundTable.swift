package import LimiterCore

/// The bounds of a range's buckets: how far each may have been handed out. The table has a limited size.
///
/// A full table forgets the buckets whose bounds are least far ahead, relative to their burst. It raises the floor of
/// their tolerance class to their bounds: from then on, each bucket of that class that is not in the table counts as
/// handed out up to the floor. So forgetting never refills a bucket. What is forgotten depends only on the contents,
/// not on the table's layout, so all replicas agree.
package struct BoundTable: ~Copyable {
    private var table: KeyedTable<Int64>
    /// By tolerance class.
    package private(set) var floors: [AxisTime]
    /// No bound in the table is higher. An idle owner asks at every tick, so this must not need a search.
    package private(set) var highest = AxisTime.never

    init(capacity: Int) {
        table = KeyedTable(capacity: capacity)
        floors = Array(repeating: .never, count: BucketID.classes)
    }

    var count: Int { table.count }

    /// The bound of a bucket, or the floor of its class if the bucket is not in the table.
    package func bound(_ id: BucketID) -> AxisTime {
        let floor = floors[id.toleranceClass]
        guard let at = table.find(id) else { return floor }
        return max(AxisTime(ns: table[at]), floor)
    }

    package func prefetch(_ id: BucketID) { table.prefetch(id) }

    /// Raises a bucket's bound. Bounds up to `axis` are no longer needed: nobody can hand out anything before it.
    mutating func raise(_ id: BucketID, to time: AxisTime, axis: AxisTime) {
        highest = max(highest, time)
        if let at = table.find(id) {
            table[at] = max(table[at], time.ns)
            return
        }
        guard time > axis else { return }
        if table.isFull { makeRoom(axis: axis) }
        let position = table.insert(id, time.ns)
        precondition(position != nil, "no room for a bound after making room")
    }

    /// Drops the bounds that the axis has passed. If that is not enough, it also drops a quarter of the rest. Each
    /// dropped bound raises the floor of its class, so it drops those that cost the smallest part of a burst. Dropping
    /// the earliest bounds would always evict the fast buckets.
    private mutating func makeRoom(axis: AxisTime) {
        dropPassed(axis)
        guard table.count > table.capacity / 8 * 7 else { return }
        var all: [(part: Int64, bound: Bound)] = []
        table.forEach { id, time in
            let (ahead, overflow) = time.subtractingReportingOverflow(axis.ns)
            all.append((id.part(of: overflow ? .max : ahead), Bound(id: id, time: AxisTime(ns: time))))
        }
        all.sort { ($0.part, $0.bound.time, $0.bound.id) < ($1.part, $1.bound.time, $1.bound.id) }
        for (_, bound) in all.prefix(max(1, table.capacity / 4)) {
            let kind = bound.id.toleranceClass
            floors[kind] = max(floors[kind], bound.time)
            if let at = table.find(bound.id) { table.remove(at: at) }
        }
    }

    /// Drops the bounds that the axis has passed, which are no longer needed.
    mutating func dropPassed(_ axis: AxisTime) {
        _ = table.sweep(.max) { _, time in time <= axis.ns }
    }

    /// The bounds after `axis`, in any order.
    package func all(after axis: AxisTime = .never) -> [Bound] {
        var all: [Bound] = []
        all.reserveCapacity(count)
        table.forEach { id, time in if time > axis.ns { all.append(Bound(id: id, time: AxisTime(ns: time))) } }
        return all
    }

    /// All bounds after `axis`, by identity.
    func sorted(after axis: AxisTime) -> [Bound] { all(after: axis).sorted { $0.id < $1.id } }

    /// Replaces everything. An empty list of floors means that no bucket was forgotten.
    mutating func replace(bounds: [Bound], floors: [AxisTime], axis: AxisTime) {
        table.removeAll()
        highest = .never
        self.floors = floors.isEmpty ? Array(repeating: .never, count: BucketID.classes) : floors
        for bound in bounds { raise(bound.id, to: bound.time, axis: axis) }
    }
}
