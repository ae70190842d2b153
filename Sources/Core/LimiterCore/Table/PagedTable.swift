public import MillraceBasics

/// What a look-up in a ``PagedTable`` reads. Each has the address of the next.
@frozen public enum LookUpStep: Sendable { case list, chunk, page }

/// A map from bucket identities to small values, for millions of keys.
///
/// The values are sorted by identity, in small pages with hardly any empty cells. Identities are keyed hashes, so their
/// first bits name the page, and the next ones say about where in it they are. As in linear hashing, the table grows
/// and shrinks by one page at a time, so no change takes long. A copy shares the pages until they change.
///
/// A table that doubles, or is copied for a snapshot, would stop its node for longer than an election takes. The price
/// is that an insertion moves half a page. Identities stay at 128 bits: with 64, two of 20 million keys would share a
/// bucket once in 90,000 such sets.
public struct PagedTable<Value: Sendable>: Sendable {
    @usableFromInline
    struct Cell: Sendable {
        @usableFromInline var id: BucketID
        @usableFromInline var value: Value

        @inlinable init(id: BucketID, value: Value) { (self.id, self.value) = (id, value) }
    }

    /// A page for each value of the first ``depth`` bits. The first ones are empty while their ``halves`` exist.
    @usableFromInline var pages: ChunkedArray<[Cell]> = ChunkedArray(repeating: [], count: 1)
    /// Two pages for each page that was split. When all are split, these take their place.
    @usableFromInline var halves: ChunkedArray<[Cell]> = ChunkedArray()
    @usableFromInline var depth: Int = 0
    @usableFromInline var used: Int = 0
    /// The position at which the next sweep starts.
    @usableFromInline var hand: UInt64 = 0
    @usableFromInline let commonBits: Int
    private let inPlace = InPlace()

    /// An empty table for identities that all begin with the same `commonBits` bits.
    public init(commonBits: Int = 0) { self.commonBits = commonBits }

    /// The number of values.
    @inlinable public var count: Int { used }

    /// The number of cells that it has memory for.
    package var capacity: Int { (pages.chunks + halves.chunks).joined().reduce(0) { $0 + $1.capacity } }

    /// A page is split when the average one has more values than this. Larger pages would save little memory, and an
    /// insertion moves half of one.
    @inlinable static var valuesPerPage: Int { MemoryLayout<Cell>.stride > 48 ? 16 : 32 }
    /// A page grows by this many cells at a time.
    @inlinable static var growth: Int { 4 }

    // MARK: Finding

    @inlinable @inline(__always) var pageCount: Int { pages.count + halves.count / 2 }

    /// An identity as a fraction of all that the table can have.
    @inlinable @inline(__always) func position(of id: BucketID) -> UInt64 { id.high << commonBits }

    /// The number of bits that name the page at a position.
    @inlinable @inline(__always)
    func bits(at position: UInt64) -> Int { Int(position >> (64 - depth)) < halves.count / 2 ? depth + 1 : depth }

    @inlinable @inline(__always) subscript(position: UInt64, bits bits: Int) -> [Cell] {
        address(at: position, bits: bits).pointee
    }

    /// A `_modify` with two yields would allocate its frame at each use.
    @inlinable @inline(__always)
    mutating func changePage(at position: UInt64, bits: Int, _ body: (inout [Cell]) -> Void) {
        let index = Int(position >> (64 - bits))
        if bits > depth { halves.change(index, body) } else { pages.change(index, body) }
    }

    /// Where a page is listed, until the table changes. Reading it from there counts no references, which would take
    /// longer than the search.
    @inlinable @inline(__always)
    func address(at position: UInt64, bits: Int) -> UnsafePointer<[Cell]> {
        let index = Int(position >> (64 - bits))
        return bits > depth ? halves.address(of: index) : pages.address(of: index)
    }

    /// The likely place of a position among `count` values of its page.
    @inlinable @inline(__always)
    static func guess(_ position: UInt64, bits: Int, count: Int) -> Int {
        Int((position << bits).multipliedFullWidth(by: UInt64(count)).high)
    }

    /// Where an identity is in its page, or where it belongs.
    @inlinable @inline(__always)
    func place(of id: BucketID) -> (position: UInt64, bits: Int, cell: Int, value: Value?) {
        let position: UInt64 = position(of: id)
        let bits: Int = bits(at: position)
        let cells: UnsafePointer<[Cell]> = address(at: position, bits: bits)
        let count: Int = cells.pointee.count
        var cell: Int = Self.guess(position, bits: bits, count: count)
        while cell > 0, !(cells.pointee[cell - 1].id < id) { cell -= 1 }
        while cell < count, cells.pointee[cell].id < id { cell += 1 }
        return (position, bits, cell, cell < count && cells.pointee[cell].id == id ? cells.pointee[cell].value : nil)
    }

    @inlinable public subscript(id: BucketID) -> Value? { used > 0 ? place(of: id).value : nil }

    @inlinable package func contains(_ id: BucketID) -> Bool { self[id] != nil }

    /// The first identity with this high word whose value matches. All such identities are neighbours.
    @inlinable package func first(withHigh high: UInt64, where matches: (Value) -> Bool) -> BucketID? {
        guard used > 0 else { return nil }
        let (position, bits, start, _) = place(of: BucketID(high: high, low: 0))
        let cells: UnsafePointer<[Cell]> = address(at: position, bits: bits)
        for cell in start..<cells.pointee.count {
            guard cells.pointee[cell].id.high == high else { break }
            if matches(cells.pointee[cell].value) { return cells.pointee[cell].id }
        }
        return nil
    }

    /// Makes a later look-up faster. It waits for the steps before `step`, unless they were prefetched.
    @inlinable public func prefetch(_ id: BucketID, _ step: LookUpStep = .page) {
        guard depth > 2 else { return }
        let position: UInt64 = position(of: id)
        let bits: Int = bits(at: position)
        let index = Int(position >> (64 - bits))
        switch step {
        case .list: return bits > depth ? halves.prefetchList(for: index) : pages.prefetchList(for: index)
        case .chunk: return bits > depth ? halves.prefetch(index) : pages.prefetch(index)
        case .page: break
        }
        // Reading the page's own count would be the wait that this is meant to avoid.
        let cell: Int = Self.guess(position, bits: bits, count: used >> bits)
        // An array is the address of a short header, which its elements follow.
        let page: UnsafeRawPointer = UnsafeRawPointer(address(at: position, bits: bits)).load(as: UnsafeRawPointer.self)
        page.prefetch()
        for line in -1...3 { (page + cell * MemoryLayout<Cell>.stride + 64 * line).prefetch() }
    }

    /// Calls `body` with each identity and value, in ascending order.
    @inlinable public func forEach(_ body: (BucketID, Value) -> Void) {
        for page in halves.chunks.joined() { for cell in page { body(cell.id, cell.value) } }
        for page in pages.chunks.joined() { for cell in page { body(cell.id, cell.value) } }
    }

    /// Does the same for the identities above `last`, while `body` returns true. Returns true at the end.
    @inlinable public func scan(after last: BucketID?, _ body: (BucketID, Value) -> Bool) -> Bool {
        var next: UInt64 = last.map(position) ?? 0
        repeat {
            let bits: Int = bits(at: next)
            for cell in self[next, bits: bits] where last == nil || last! < cell.id {
                guard body(cell.id, cell.value) else { return false }
            }
            next = (next >> (64 - bits) &+ 1) << (64 - bits)
        } while next != 0
        return true
    }

    // MARK: Changing

    /// Stores or removes a value, and returns the one that was there.
    @inlinable @discardableResult
    public mutating func set(_ id: BucketID, to value: Value?) -> Value? {
        let (position, bits, cell, old) = place(of: id)
        switch (old, value) {
        case (_?, let value?): changePage(at: position, bits: bits) { $0[cell].value = value }
        case (nil, let value?):
            changePage(at: position, bits: bits) { Self.insert(Cell(id: id, value: value), into: &$0, at: cell) }
            used += 1
            reserve(used)
        case (_?, nil):
            changePage(at: position, bits: bits) { page in
                page.remove(at: cell)
                Self.trim(&page)
            }
            used -= 1
            merge()
        case (nil, nil): break
        }
        return old
    }

    /// Changes a value, if there is one.
    @inlinable public mutating func update(_ id: BucketID, _ body: (inout Value) -> Void) {
        guard case (let position, let bits, let cell, _?) = place(of: id) else { return }
        changePage(at: position, bits: bits) { body(&$0[cell].value) }
    }

    /// Changes all values.
    @inlinable public mutating func updateAll(_ body: (inout Value) -> Void) {
        for i in 0..<halves.count { for cell in halves[i].indices { body(&halves[i][cell].value) } }
        for i in 0..<pages.count { for cell in pages[i].indices { body(&pages[i][cell].value) } }
    }

    /// Replaces each value with what `body` makes of it, or removes it for nil.
    @inlinable public mutating func replaceAll(_ body: (BucketID, Value) -> Value?) {
        var next: UInt64 = 0
        repeat {
            let bits: Int = bits(at: next)
            let before: Int = self[next, bits: bits].count
            var kept: Int = 0
            changePage(at: next, bits: bits) { page in
                for i in page.indices {
                    guard let value = body(page[i].id, page[i].value) else { continue }
                    page[kept] = Cell(id: page[i].id, value: value)
                    kept += 1
                }
                page.removeLast(before - kept)
                Self.trim(&page)
            }
            used -= before - kept
            next = (next >> (64 - bits) &+ 1) << (64 - bits)
        } while next != 0
        merge()
    }

    /// Removes the values for which `isRemoved` is true, and passes each to `removed`. It looks at whole pages with
    /// about `steps` values, starting where the last sweep ended; by default at all.
    @inlinable public mutating func sweep(
        _ steps: Int = .max, where isRemoved: (Value) -> Bool, removed: (Value) -> Void
    ) {
        var left: Int = min(steps, used)
        while left > 0 {
            let bits: Int = bits(at: hand)
            let before: Int = self[hand, bits: bits].count
            // A page without changes stays shared with the table's copies.
            if self[hand, bits: bits].contains(where: { isRemoved($0.value) }) {
                changePage(at: hand, bits: bits) { page in
                    page.removeAll { cell in
                        guard isRemoved(cell.value) else { return false }
                        removed(cell.value)
                        return true
                    }
                    Self.trim(&page)
                }
                used -= before - self[hand, bits: bits].count
            }
            left -= before
            hand = (hand >> (64 - bits) &+ 1) << (64 - bits)
        }
        merge()
    }

    // MARK: Memory

    /// Makes the pages for this many values. Without them, values that come in ascending order would crowd into a few.
    @inlinable public mutating func reserve(_ count: Int) {
        while count > pageCount * Self.valuesPerPage { split() }
    }

    @inlinable static func insert(_ cell: Cell, into page: inout [Cell], at index: Int) {
        // An array would double its memory.
        if page.count == page.capacity { page.reserveCapacity(page.count + growth) }
        page.insert(cell, at: index)
    }

    @inlinable static func trim(_ page: inout [Cell]) {
        if page.capacity > page.count + growth || page.isEmpty { page = fitted(page[...]) }
    }

    /// The cells in no more memory than they need, with `room` for further ones.
    @inlinable static func fitted(_ cells: ArraySlice<Cell>, _ more: ArraySlice<Cell> = [], room: Int = 0) -> [Cell] {
        var fitted: [Cell] = []
        fitted.reserveCapacity(cells.count + more.count + (cells.isEmpty ? 0 : room))
        fitted += cells
        fitted += more
        return fitted
    }

    @inlinable mutating func split() {
        let page: [Cell] = pages[halves.count / 2]
        let middle: Int = page.firstIndex { (position(of: $0.id) << depth) >> 63 == 1 } ?? page.count
        pages[halves.count / 2] = []
        halves.append(Self.fitted(page[..<middle], room: Self.growth - 2))
        halves.append(Self.fitted(page[middle...], room: Self.growth - 2))
        if halves.count == 2 * pages.count { (pages, halves, depth) = (halves, ChunkedArray(), depth + 1) }
    }

    /// Undoes the last splits, while the average page has less than a quarter of its values.
    @inlinable mutating func merge() {
        while pageCount > 1, used < pageCount * Self.valuesPerPage / 4 {
            if halves.count == 0 {
                (halves, pages, depth) = (pages, ChunkedArray(repeating: [], count: pages.count / 2), depth - 1)
            }
            let (second, first): ([Cell], [Cell]) = (halves.removeLast(), halves.removeLast())
            pages[halves.count / 2] = Self.fitted(first[...], second[...])
        }
    }
}
