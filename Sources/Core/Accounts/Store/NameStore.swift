import MillraceBasics
import MillraceLimiterCore

/// The bytes of customers' names, apart from their cells.
///
/// Cells are sorted, so they move when keys come and go, and a snapshot copies those that change. A name stays where it
/// is, and takes only its own length, rounded up to eight bytes. Each page has slots of one size.
struct NameStore: Sendable {
    /// Where a name is.
    struct Place: BitwiseCopyable, Sendable {
        /// The number of its page times 64, plus its slot there.
        fileprivate let number: UInt32
        fileprivate let length: UInt32

        /// For a cell that is not stored yet.
        static let none = Place(number: .max, length: 0)

        fileprivate var page: Int { Int(number / 64) }
        fileprivate var slot: Int { Int(number % 64) }
        fileprivate var words: Int { NameStore.words(for: Int(length)) }
    }

    private struct Page: Sendable {
        var words: [UInt64] = []
        /// A bit for each slot that has no name.
        var freeSlots: UInt64 = 0
        /// Its place in ``NameStore/pagesWithRoom``, while it has room.
        var listedAt: Int = 0
    }

    private var pages: [Page] = []
    /// The pages that have a free slot, by the words in a slot.
    private var pagesWithRoom: [[Int]] = []
    /// The pages without memory.
    private var unusedPages: [Int] = []
    /// The bytes by which names exceed ``usualBytes``.
    private(set) var excessBytes: Int = 0

    /// A customer's place in the budget includes a name of this length. A UUID has 36 bytes.
    private static let usualBytes: Int = 40
    /// Pages have at most so many words, unless one name needs more.
    private static let pageWords: Int = 512

    /// The bytes that all pages have memory for.
    var capacity: Int { pages.reduce(0) { $0 + 8 * $1.words.count } }

    private static func words(for length: Int) -> Int { max(1, (length + 7) / 8) }

    /// A bit for each slot of a page.
    private static func slots(ofWords words: Int) -> UInt64 { .max >> (64 - min(64, max(1, pageWords / words))) }

    subscript(place: Place) -> KeyBytes {
        pages[place.page].words.withUnsafeBytes { page in
            let bytes: Slice<UnsafeRawBufferPointer> = page[(8 * place.words * place.slot)...].prefix(Int(place.length))
            return KeyBytes(copying: UnsafeRawBufferPointer(rebasing: bytes))
        }
    }

    /// Makes a later look-up faster.
    func prefetch(_ place: Place) {
        pages[place.page].words.prefetchCount()
        pages[place.page].words.withUnsafeBytes { ($0.baseAddress! + 8 * place.words * place.slot).prefetch() }
    }

    mutating func add(_ name: borrowing KeyBytes) -> Place {
        let words: Int = Self.words(for: name.count)
        let page: Int = pageWithRoom(words: words)
        let slot: Int = pages[page].freeSlots.trailingZeroBitCount
        pages[page].freeSlots &= ~(1 << slot)
        name.withBytes { bytes in
            pages[page].words.withUnsafeMutableBytes {
                UnsafeMutableRawBufferPointer(rebasing: $0[(8 * words * slot)...]).copyMemory(from: bytes)
            }
        }
        if pages[page].freeSlots == 0 { unlist(page, words: words) }
        excessBytes += max(0, name.count - Self.usualBytes)
        return Place(number: UInt32(64 * page + slot), length: UInt32(name.count))
    }

    mutating func remove(_ place: Place) {
        precondition(pages[place.page].freeSlots >> place.slot & 1 == 0, "the name at \(place) was removed before")
        if pages[place.page].freeSlots == 0 { list(place.page, words: place.words) }
        pages[place.page].freeSlots |= 1 << place.slot
        excessBytes -= max(0, Int(place.length) - Self.usualBytes)
        guard pages[place.page].freeSlots == Self.slots(ofWords: place.words) else { return }
        unlist(place.page, words: place.words)
        pages[place.page] = Page()
        unusedPages.append(place.page)
    }

    private mutating func pageWithRoom(words: Int) -> Int {
        while pagesWithRoom.count <= words { pagesWithRoom.append([]) }
        if let page = pagesWithRoom[words].last { return page }
        let (page, slots): (Int, UInt64) = (unusedPages.popLast() ?? pages.count, Self.slots(ofWords: words))
        if page == pages.count { pages.append(Page()) }
        pages[page] = Page(words: Array(repeating: 0, count: words * slots.nonzeroBitCount), freeSlots: slots)
        list(page, words: words)
        return page
    }

    private mutating func list(_ page: Int, words: Int) {
        pages[page].listedAt = pagesWithRoom[words].count
        pagesWithRoom[words].append(page)
    }

    /// The last page of the list takes its place.
    private mutating func unlist(_ page: Int, words: Int) {
        let last: Int = pagesWithRoom[words].removeLast()
        guard last != page else { return }
        pagesWithRoom[words][pages[page].listedAt] = last
        pages[last].listedAt = pages[page].listedAt
    }
}
