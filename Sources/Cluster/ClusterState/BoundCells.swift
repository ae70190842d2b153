import MillraceBasics
import MillraceLimiterCore

/// The entries of a ``BoundTable``.
///
/// Most bounds of fast limits come and go within seconds, and a hash table does that fastest. All others are in a paged
/// table, which takes less memory. A key stays in the table where it began. So the replicas may differ in that, and
/// no replicated state must depend on it.
struct BoundCells: ~Copyable {
    typealias Entry = BoundTable.Entry

    /// A snapshot copies the hash table, so it must stay small.
    static let maximumHashed: Int = 24_576

    private var hashed: KeyedTable<Entry> = KeyedTable(capacity: BoundCells.maximumHashed)
    private var paged: PagedTable<Entry> = PagedTable()
    private let inPlace = InPlace()

    var count: Int { hashed.count + paged.count }
    var hashedCount: Int { hashed.count }

    subscript(id: BucketID) -> Entry? {
        if let at = hashed.find(id) { return hashed[at] }
        return paged.count > 0 ? paged[id] : nil
    }

    func prefetch(_ id: BucketID) {
        if hashed.count > 0 { hashed.prefetch(id) }
        if paged.count > 0 { paged.prefetch(id) }
    }

    /// Stores or removes an entry, and returns the one that was there.
    mutating func set(_ id: BucketID, to entry: Entry?, isShortLived: Bool) -> Entry? {
        if let at = hashed.find(id) {
            let old: Entry = hashed[at]
            if let entry { hashed[at] = entry } else { hashed.remove(at: at) }
            return old
        }
        if let entry, isShortLived, paged.count == 0 || paged[id] == nil, hashed.insert(id, entry) != nil { return nil }
        return paged.set(id, to: entry)
    }

    /// Changes an entry, if there is one.
    mutating func update(_ id: BucketID, _ body: (inout Entry) -> Void) {
        if let at = hashed.find(id) { body(&hashed[at]) } else { paged.update(id, body) }
    }

    mutating func updateAll(_ body: (inout Entry) -> Void) {
        hashed.updateAll(body)
        paged.updateAll(body)
    }

    /// Removes the entries for which `isRemoved` is true, and passes each to `removed`.
    mutating func removeAll(where isRemoved: (Entry) -> Bool, removed: (Entry) -> Void) {
        _ = hashed.sweep(.max) { _, entry in
            guard isRemoved(entry) else { return false }
            removed(entry)
            return true
        }
        hashed.shrink()
        paged.sweep(where: isRemoved, removed: removed)
    }

    /// Makes room for this many long-lived entries.
    mutating func reserve(_ count: Int) { paged.reserve(count) }

    /// Calls `body` with each identity and entry, in no particular order.
    func forEach(_ body: (BucketID, Entry) -> Void) {
        hashed.forEach(body)
        paged.forEach(body)
    }

    /// A copy that shares the pages.
    struct Copy: Sendable {
        fileprivate let hashed: [(id: BucketID, entry: Entry)]
        fileprivate let paged: PagedTable<Entry>

        var count: Int { hashed.count + paged.count }

        /// Calls `body` with each identity and entry, in ascending order.
        func forEach(_ body: (BucketID, Entry) -> Void) {
            var rest: [(id: BucketID, entry: Entry)] = descending()
            paged.forEach { id, entry in
                while let next = rest.last, next.id < id { body(next.id, rest.removeLast().entry) }
                body(id, entry)
            }
            for (id, entry) in rest.reversed() { body(id, entry) }
        }

        /// Identities are hashes, so their first bits nearly sort them. That leaves little for comparisons.
        private func descending() -> [(id: BucketID, entry: Entry)] {
            let bits: Int = Int.bitWidth - hashed.count.leadingZeroBitCount
            func bin(_ id: BucketID) -> Int { Int(~id.high >> (64 - bits)) }
            var next: [Int] = Array(repeating: 0, count: 1 << bits + 1)
            for (id, _) in hashed { next[bin(id) + 1] += 1 }
            for i in 1..<next.count { next[i] += next[i - 1] }
            var sorted: [(id: BucketID, entry: Entry)] = hashed
            for cell in hashed {
                sorted[next[bin(cell.id)]] = cell
                next[bin(cell.id)] += 1
            }
            sorted.sort { $0.id > $1.id }
            return sorted
        }
    }

    func copy() -> Copy {
        var entries: [(id: BucketID, entry: Entry)] = []
        entries.reserveCapacity(hashed.count)
        hashed.forEach { entries.append(($0, $1)) }
        return Copy(hashed: entries, paged: paged)
    }
}
