import MillraceBasics
package import MillraceLimiterCore

/// The bounds of a range's keys: how far each may have been handed out. Owners keep its size within the budget for
/// keys, so it forgets nothing.
///
/// Tenures from before ``Format/keys`` only raise bounds, and for them the table has a limited size. A full table
/// forgets the buckets whose bounds are least far ahead, relative to their burst. It raises the floor of their
/// tolerance class to their bounds: from then on, each bucket of that class that is not in the table counts as handed
/// out up to the floor. What is forgotten depends only on the contents, not on the table's layout, so all replicas
/// agree.
package struct BoundTable: ~Copyable {
    /// With its identity, it takes 32 bytes.
    struct Entry: BitwiseCopyable, Sendable {
        var time: AxisTime
        /// The note, and below it the tag. A range never has 2^26 keys, so it has fewer tags.
        private var word: UInt64

        init(time: AxisTime, tag: UInt32) { (self.time, word) = (time, UInt64(tag)) }

        private static let tagBits: Int = 64 - BoundTable.noteBits
        private static let tagMask: UInt64 = 1 << tagBits - 1

        /// An index into ``BoundTable/tags``.
        var tag: UInt32 { UInt32(word & Entry.tagMask) }

        var note: UInt64 {
            get { word >> Entry.tagBits }
            set { word = word & Entry.tagMask | newValue << Entry.tagBits }
        }
    }

    /// What is known of all notes together.
    package struct Notes: ~Copyable {
        /// The tenure that has taken them.
        package let epoch: UInt64
        package private(set) var count: Int = 0
        /// The tags of their bounds.
        package private(set) var tags = LimitTags()

        fileprivate init(epoch: UInt64) { self.epoch = epoch }

        fileprivate mutating func add(_ tag: LimitTag) {
            _ = tags.add(tag)
            count += 1
        }

        fileprivate mutating func remove(_ tag: LimitTag) {
            tags.remove(tag)
            count -= 1
        }
    }

    /// A bound is short-lived if it is at most this far ahead, in nanoseconds.
    private static let shortLife: Int64 = 60_000_000_000

    private var table = BoundCells()
    /// The number of bounds at which ``raise(_:to:axis:)`` forgets some.
    private let capacity: Int
    package private(set) var tags = LimitTags()
    /// By tolerance class.
    package private(set) var floors = Array(repeating: AxisTime.never, count: BucketID.classes) {
        didSet { hasFloors = floors.contains { $0 != .never } }
    }
    private var hasFloors: Bool = false
    /// No bound in the table is higher. An idle owner asks at every tick, so this must not need a search.
    package private(set) var highest = AxisTime.never
    /// No bound in the table is lower.
    package private(set) var lowest = AxisTime(ns: .max)

    package private(set) var notes = Notes(epoch: 0)
    private let inPlace = InPlace()

    init(capacity: Int) { self.capacity = capacity }

    package var count: Int { table.count }
    /// About how many bounds belong to fast limits. Replicas may differ in that.
    package var shortLivedCount: Int { table.hashedCount }

    /// The bound of a bucket, or the floor of its class if the bucket is not in the table.
    package func bound(_ id: BucketID) -> AxisTime {
        max(table[id]?.time ?? .never, floor(of: id))
    }

    /// The floor of a bucket's class. Only tenures from before ``Format/keys`` raise floors.
    package func floor(of id: BucketID) -> AxisTime { hasFloors ? floors[id.toleranceClass] : .never }

    /// The bound of a key with its tag; nil if it has none.
    package subscript(id: BucketID) -> Bound? { noted(id)?.bound }

    package func prefetch(_ id: BucketID) { table.prefetch(id) }

    /// Replaces a key's bound. Bounds up to `axis` are no longer needed: nobody can hand out anything before it.
    mutating func set(_ bound: Bound, axis: AxisTime) {
        var entry: Entry?
        if bound.time > axis {
            (lowest, highest) = (min(lowest, bound.time), max(highest, bound.time))
            entry = Entry(time: bound.time, tag: tags.add(bound.tag))
        }
        let isShortLived: Bool = bound.time <= axis + BoundTable.shortLife
        guard let old = table.set(bound.id, to: entry, isShortLived: isShortLived) else { return }
        if old.note != 0 { notes.remove(tags[old.tag]) }
        tags.remove(old.tag)
    }

    /// Drops the bounds that the axis has passed, which are no longer needed.
    mutating func dropPassed(_ axis: AxisTime) {
        guard lowest <= axis else { return }
        var (low, high) = (AxisTime(ns: .max), AxisTime.never)
        var table = BoundCells()
        swap(&table, &self.table)
        table.removeAll { entry in
            if entry.time > axis { (low, high) = (min(low, entry.time), max(high, entry.time)) }
            return entry.time <= axis
        } removed: { entry in
            if entry.note != 0 { notes.remove(tags[entry.tag]) }
            tags.remove(entry.tag)
        }
        (lowest, highest) = (low, high)
        self.table = table
    }

    /// The bounds after `axis`, sorted by identity.
    package func all(after axis: AxisTime = .never) -> [Bound] { image.all(after: axis) }

    /// A copy for a snapshot. It shares most of the table's memory.
    struct Image: Sendable {
        fileprivate let table: BoundCells.Copy
        fileprivate let tags: LimitTags
        let floors: [AxisTime]

        var count: Int { table.count }

        /// The bounds after `axis`, sorted by identity.
        func all(after axis: AxisTime = .never) -> [Bound] {
            var all: [Bound] = []
            all.reserveCapacity(count)
            table.forEach { id, entry in
                if entry.time > axis { all.append(Bound(id: id, time: entry.time, tag: tags[entry.tag])) }
            }
            return all
        }
    }

    var image: Image { Image(table: table.copy(), tags: tags, floors: floors) }

    /// The keys whose tags match.
    package func keys(where isMatch: (LimitTag) -> Bool) -> [BucketID] {
        let matches = tags.matching(isMatch)
        var keys: [BucketID] = []
        if matches.contains(true) { table.forEach { id, entry in if matches[Int(entry.tag)] { keys.append(id) } } }
        return keys
    }

    /// Empties the table. An empty list of floors means that no bucket was forgotten.
    mutating func reset(floors: [AxisTime]) {
        table = BoundCells()
        notes = Notes(epoch: 0)
        (tags, lowest, highest) = (LimitTags(), AxisTime(ns: .max), .never)
        self.floors = floors.isEmpty ? Array(repeating: .never, count: BucketID.classes) : floors
    }

    /// Fills an empty table from a snapshot.
    mutating func load(_ bounds: [Bound]) {
        table.reserve(bounds.count)
        for bound in bounds { set(bound, axis: .never) }
    }

    // MARK: Notes

    // A range's owner may keep a few bits beside a bound, in place of the key's record. Notes are no part of the
    // replicated state: other replicas and snapshots do not have them, and each ends with its bound.

    /// The width of a note. A note of 0 is none.
    package static let noteBits: Int = 38

    /// The bound of a key with its note; nil if it has no bound.
    package func noted(_ id: BucketID) -> (bound: Bound, note: UInt64)? {
        table[id].map { (Bound(id: id, time: $0.time, tag: tags[$0.tag]), $0.note) }
    }

    /// Replaces the note of a key's bound, if it has one.
    mutating func setNote(_ note: UInt64, of id: BucketID) {
        var old: Entry?
        table.update(id) { (old, $0.note) = ($0, note) }
        guard let old else { return }
        if note != 0 { notes.add(tags[old.tag]) }
        if old.note != 0 { notes.remove(tags[old.tag]) }
    }

    /// Drops the notes of an earlier tenure. That takes a few milliseconds in a large table.
    mutating func beginNotes(of epoch: UInt64) {
        if notes.count > 0 { table.updateAll { $0.note = 0 } }
        notes = Notes(epoch: epoch)
    }

    // MARK: Tenures from before format 11

    /// Raises a bucket's bound, and makes room for it.
    mutating func raise(_ id: BucketID, to time: AxisTime, axis: AxisTime) {
        if table[id] != nil {
            table.update(id) { $0.time = max($0.time, time) }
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
            set(bound, axis: bound.time)
        }
    }
}
