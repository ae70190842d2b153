public import MillraceBasics

/// A hash table of bounded capacity from bucket identities to small plain values.
///
/// Open addressing with linear probing and backward-shift removal: there are no tombstones, and most look-ups touch one
/// cache line. The keys are keyed hashes already and are used as they are. It holds at most `capacity` values at a load
/// of three quarters. It grows by doubling. The caller chooses what happens when the table is full (see
/// ``sweep(_:removing:)``).
public struct KeyedTable<Value: BitwiseCopyable>: ~Copyable {
    @usableFromInline
    struct Cell {
        @usableFromInline var id: BucketID
        @usableFromInline var value: Value

        @inlinable init(id: BucketID, value: Value) {
            self.id = id
            self.value = value
        }
    }

    /// An empty cell has an `id.high` of 0, which no identity has.
    @usableFromInline var cells: UnsafeMutablePointer<Cell>
    @usableFromInline var mask: Int
    /// Where the next sweep starts.
    @usableFromInline var hand = 0

    /// How many values are in the table.
    @usableFromInline var used = 0
    @inlinable public var count: Int { used }

    /// The number of cells, which is the cost of a whole sweep.
    public var size: Int { mask + 1 }

    /// How many values fit.
    public let capacity: Int

    /// An empty table for up to `capacity` values (at least 1).
    public init(capacity: Int) {
        precondition(capacity >= 1, "a table needs room for at least one value")
        self.capacity = capacity
        mask = 7
        cells = KeyedTable.emptyCells(mask + 1)
    }

    deinit { UnsafeMutableRawPointer(cells).deallocate() }

    @usableFromInline
    static func emptyCells(_ size: Int) -> UnsafeMutablePointer<Cell> {
        let bytes = size * MemoryLayout<Cell>.stride
        let raw = UnsafeMutableRawPointer.allocate(byteCount: bytes, alignment: 64)
        raw.initializeMemory(as: UInt8.self, repeating: 0, count: bytes)
        return raw.bindMemory(to: Cell.self, capacity: size)
    }

    @inlinable public var isFull: Bool { count >= capacity }

    @inlinable @inline(__always)
    func home(_ id: BucketID) -> Int { Int(truncatingIfNeeded: id.low >> 6) & mask }

    /// The position of `id`, or nil. Positions are valid until the next insertion, removal or sweep.
    @inlinable @inline(__always)
    public func find(_ id: BucketID) -> Int? {
        // Many tables are empty most of the time, and their cells are in no cache.
        guard used > 0 else { return nil }
        var i = home(id)
        while true {
            let there = cells[i].id
            if there == id { return i }
            if there.high == 0 { return nil }
            i = (i &+ 1) & mask
        }
    }

    /// Makes a later ``find(_:)`` faster.
    @inlinable @inline(__always)
    public func prefetch(_ id: BucketID) {
        let cell = UnsafeRawPointer(cells + home(id))
        cell.prefetch()
        (cell + 64).prefetch()
        // A search often goes on to the next cells.
        if MemoryLayout<Cell>.stride > 64 { (cell + 128).prefetch() }
    }

    /// The value at a position that ``find(_:)`` or ``insert(_:_:)`` returned.
    @inlinable
    public subscript(position: Int) -> Value {
        @inline(__always) get { cells[position].value }
        @inline(__always) _modify { yield &cells[position].value }
    }

    /// The identity at a position.
    public func id(at position: Int) -> BucketID { cells[position].id }

    /// Adds a value that is not in the table yet, and returns its position; nil if the table is full.
    @inlinable
    public mutating func insert(_ id: BucketID, _ value: Value) -> Int? {
        guard count < capacity else { return nil }
        if count >= (mask + 1) / 4 * 3 { resize(to: 2 * (mask + 1)) }
        used += 1
        return place(id, value)
    }

    @inlinable
    mutating func place(_ id: BucketID, _ value: Value) -> Int {
        var i = home(id)
        while cells[i].id.high != 0 {
            precondition(cells[i].id != id, "the identity \(id) is in the table already")
            i = (i + 1) & mask
        }
        cells[i] = Cell(id: id, value: value)
        return i
    }

    /// Frees three quarters of the cells, if the table is nearly empty.
    @inlinable
    public mutating func shrink() {
        if mask >= 255, count < mask / 16 { resize(to: (mask + 1) / 4) }
    }

    @inlinable
    mutating func resize(to newSize: Int) {
        let old = cells
        let size = mask + 1
        cells = KeyedTable.emptyCells(newSize)
        mask = newSize - 1
        for i in 0..<size where old[i].id.high != 0 { _ = place(old[i].id, old[i].value) }
        UnsafeMutableRawPointer(old).deallocate()
    }

    /// Removes the value at a position. Values that had to probe past it move one step nearer to their home.
    @inlinable
    public mutating func remove(at position: Int) {
        var hole = position
        var i = (hole + 1) & mask
        while cells[i].id.high != 0 {
            // The value at i can move into the hole only if its home is not strictly between the hole and i.
            if (i - home(cells[i].id)) & mask >= (i - hole) & mask {
                cells[hole] = cells[i]
                hole = i
            }
            i = (i + 1) & mask
        }
        cells[hole].id = .none
        used -= 1
    }

    /// Looks at the next `steps` cells, starting where the last sweep ended, and removes the values for which
    /// `removing` is true.
    ///
    /// Returns the identity and the `rank` of the lowest-ranked value that it visited and kept, so that a full table
    /// can evict it; nil if it saw none. The cost is `steps`, whatever the size of the table.
    @inlinable
    public mutating func sweep(
        _ steps: Int, rank: (BucketID, Value) -> Int64? = { _, _ in nil }, removing: (BucketID, Value) -> Bool
    ) -> (BucketID, Int64)? {
        guard count > 0 else { return nil }
        var lowest: (BucketID, Int64)?
        var left = min(steps, mask + 1)
        while left > 0 {
            left -= 1
            hand = (hand + 1) & mask
            // The removal may have shifted another value into this cell: look at it again.
            while cells[hand].id.high != 0, removing(cells[hand].id, cells[hand].value) { remove(at: hand) }
            guard cells[hand].id.high != 0, let value = rank(cells[hand].id, cells[hand].value) else { continue }
            if lowest == nil || value < lowest!.1 { lowest = (cells[hand].id, value) }
        }
        return lowest
    }

    /// Changes all values.
    @inlinable
    package mutating func updateAll(_ body: (inout Value) -> Void) {
        for i in 0...mask where cells[i].id.high != 0 { body(&cells[i].value) }
    }

    /// Removes everything.
    public mutating func removeAll() {
        for i in 0...mask { cells[i].id = .none }
        used = 0
    }

    /// Calls `body` with each identity and value, in cell order. The order is deterministic.
    @inlinable
    public func forEach(_ body: (BucketID, Value) -> Void) {
        for i in 0...mask where cells[i].id.high != 0 { body(cells[i].id, cells[i].value) }
    }

    /// Does the same for up to ``size`` cells. Positions beyond the end continue at the beginning.
    @inlinable
    public func forEach(inCells positions: Range<Int>, _ body: (BucketID, Value) -> Void) {
        for i in positions where cells[i & mask].id.high != 0 { body(cells[i & mask].id, cells[i & mask].value) }
    }

    /// Traps unless every value can be found from its home and the count is right; for tests.
    package func checkInvariants() {
        var seen = 0
        for i in 0...mask where cells[i].id.high != 0 {
            seen += 1
            precondition(find(cells[i].id) == i, "\(cells[i].id) cannot be found")
        }
        precondition(seen == count, "\(seen) values, but a count of \(count)")
        precondition(count <= capacity, "\(count) values in a table for \(capacity)")
    }
}

extension KeyedTable: @unchecked Sendable where Value: Sendable {
    // The cells are owned by this one value, which cannot be copied.
}
