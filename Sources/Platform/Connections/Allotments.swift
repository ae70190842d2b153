import HeapModule

/// Divides memory into allotments, and decides who loses when there is not enough.
///
/// The largest allotment loses, and among equal ones the newest. So opening many connections, or sending large
/// requests, never takes memory from smaller requests. All operations take O(log n) steps on average.
struct Allotments {
    enum Outcome: Equatable {
        case granted
        /// The allotment was granted, and this larger one was removed to make room.
        case grantedInstead(of: UInt64)
        /// There is not enough room, and no larger allotment. The allotment was removed.
        case refused
    }

    /// An allotment, ordered by its size and then by its number.
    private struct Entry: Comparable {
        var bytes: Int
        var number: UInt64

        static func < (a: Entry, b: Entry) -> Bool { (a.bytes, a.number) < (b.bytes, b.number) }
    }

    /// The maximum sum of all allotments, in bytes.
    let maximumBytes: Int
    private(set) var total = 0
    private var allotments: [UInt64: Int] = [:]
    /// All allotments, the largest first. It also contains outdated entries.
    private var largest = Heap<Entry>()

    init(maximumBytes: Int) { self.maximumBytes = maximumBytes }

    var count: Int { allotments.count }

    /// Changes the size of an allotment. Newer allotments have higher numbers.
    mutating func set(_ number: UInt64, to bytes: Int) -> Outcome {
        remove(number)
        guard bytes > 0 else { return .granted }
        // `total + bytes` could overflow.
        if bytes <= maximumBytes - total {
            add(number, bytes)
            return .granted
        }
        guard let other = findLargest(), other > Entry(bytes: bytes, number: number) else {
            return .refused
        }
        // The removed allotment was at least as large as the new one, so there is enough room now.
        remove(other.number)
        add(number, bytes)
        return .grantedInstead(of: other.number)
    }

    private mutating func findLargest() -> Entry? {
        while let entry = largest.max {
            if allotments[entry.number] == entry.bytes { return entry }
            largest.removeMax()
        }
        return nil
    }

    private mutating func add(_ number: UInt64, _ bytes: Int) {
        allotments[number] = bytes
        total += bytes
        if largest.count > 2 * allotments.count + 64 {
            largest = Heap(allotments.map { Entry(bytes: $0.value, number: $0.key) })
        } else {
            largest.insert(Entry(bytes: bytes, number: number))
        }
    }

    private mutating func remove(_ number: UInt64) { total -= allotments.removeValue(forKey: number) ?? 0 }
}
