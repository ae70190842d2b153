/// A binary heap that finds the largest allotment.
struct MaximumHeap {
    /// An allotment, ordered by its size and then by its number.
    struct Entry: Comparable {
        var bytes: Int
        var number: UInt64

        static func < (a: Entry, b: Entry) -> Bool { (a.bytes, a.number) < (b.bytes, b.number) }
    }

    /// The children of the entry at `i` are at `2 * i + 1` and `2 * i + 2`, and are not larger.
    private var entries: [Entry] = []

    var count: Int { entries.count }
    var first: Entry? { entries.first }

    mutating func insert(_ entry: Entry) {
        entries.append(entry)
        var at = entries.count - 1
        while at > 0, entries[at] > entries[(at - 1) / 2] {
            entries.swapAt(at, (at - 1) / 2)
            at = (at - 1) / 2
        }
    }

    /// Removes the largest entry. There must be one.
    mutating func removeFirst() {
        entries.swapAt(0, entries.count - 1)
        entries.removeLast()
        var at = 0
        while true {
            var child = 2 * at + 1
            guard child < entries.count else { return }
            if child + 1 < entries.count, entries[child + 1] > entries[child] { child += 1 }
            guard entries[child] > entries[at] else { return }
            entries.swapAt(child, at)
            at = child
        }
    }
}
