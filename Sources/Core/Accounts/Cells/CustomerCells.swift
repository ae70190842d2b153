import MillraceLimiterCore

/// The ``CustomerCell``s of all keys that have a name, by their accounts.
struct CustomerCells: Sendable {
    /// A cell with its shape, while it is changed.
    typealias Open = (cell: CustomerCell, shape: CellShape)

    private struct LongKey: Sendable {
        var bytes: [UInt8]
        var keptUntil: UInt32

        var allocatedBytes: Int { 80 + bytes.count }
    }

    private(set) var cells: ShardedTable<CustomerCell> = ShardedTable()
    private(set) var shapes = ShapeTable()
    /// Each new key moves some cells of a page, which is much faster if they hold no references. So keys that are too
    /// long for a cell are in a table of their own.
    private var longKeys: ShardedTable<LongKey> = ShardedTable()
    /// The memory that long keys take.
    private(set) var allocatedBytes: Int = 0
    /// The number of cells that have a counter, in all and for each rule.
    private(set) var counterCount: Int = 0
    private(set) var countersByLimit = WorkTable<LimitNumber, Int>()
    /// By this time of the ``RefillClock``, the buckets in all cells are full.
    private(set) var fullAt: Int64 = 0

    var count: Int { cells.count }

    subscript(account: BucketID) -> Open? { cells[account].map { ($0, shapes[$0.shape]) } }

    mutating func reserve(_ count: Int) { cells.reserve(count) }

    /// Stores a cell that is there already.
    mutating func store(_ open: Open, as account: BucketID) {
        var cell: CustomerCell = open.cell
        fullAt = max(fullAt, cell.tat)
        if open.shape != shapes[cell.shape] {
            release(cell.shape)
            guard !open.shape.isEmpty else {
                _ = cells.set(account, to: nil)
                return
            }
            cell.shape = use(open.shape)
        }
        cells.set(account, to: cell)
    }

    private mutating func use(_ shape: CellShape) -> UInt32 {
        count(1, of: shape.counter?.limit)
        return shapes.use(shape)
    }

    private mutating func release(_ shape: UInt32) {
        count(-1, of: shapes[shape].counter?.limit)
        shapes.release(shape)
    }

    private mutating func count(_ more: Int, of limit: LimitNumber?) {
        guard let limit else { return }
        counterCount += more
        countersByLimit.add(more, to: limit)
    }

    /// Removes some cells in which nothing is of interest any more.
    mutating func sweep(_ steps: Int, at clock: ClusterClock) {
        func isOver(_ cell: CustomerCell) -> Bool {
            guard clock.isPast(cell.usedUntil), cell.tat <= clock.refill.time, case let shape = shapes[cell.shape]
            else { return false }
            return clock.isPast(shape.name?.heldUntil ?? 0) && shape.counter?.isOver(at: clock) != false
        }
        var freed: [UInt32] = []
        cells.sweep(steps, where: isOver) { freed.append($0.shape) }
        for shape in freed { release(shape) }
        longKeys.sweep(steps, where: { clock.isPast($0.keptUntil) }) { allocatedBytes -= $0.allocatedBytes }
    }

    // MARK: Names

    /// A name that has expired may have lost its long key already.
    func name(in cell: CustomerCell, of account: BucketID) -> AccountName? {
        shapes[cell.shape].name.map {
            AccountName(
                key: KeyBytes(cell.key) ?? KeyBytes(longKeys[account]?.bytes ?? []), rule: $0.rule, plan: $0.plan,
                usedUntil: cell.usedUntil, heldUntil: $0.heldUntil)
        }
    }

    /// Stores or removes a name. A key gets its cell with its name.
    mutating func setName(of account: BucketID, to name: AccountName?) {
        let shared: CellShape.Name? = name.map { CellShape.Name(rule: $0.rule, plan: $0.plan, heldUntil: $0.heldUntil) }
        if var open = self[account] {
            (open.cell.key, open.cell.usedUntil) = (name?.key.short ?? open.cell.key, name?.usedUntil ?? 0)
            open.shape.name = shared
            store(open, as: account)
        } else if let name {
            let shape: UInt32 = use(CellShape(name: shared))
            cells.set(account, to: CustomerCell(key: name.key.short, shape: shape, usedUntil: name.usedUntil))
        }
        setLongKey(name?.key, of: account, keptUntil: name?.keptUntil ?? 0)
    }

    private mutating func setLongKey(_ key: KeyBytes?, of account: BucketID, keptUntil: UInt32) {
        let long: LongKey? = key?.short.isTooLong == true ? LongKey(bytes: key!.array, keptUntil: keptUntil) : nil
        guard long != nil || longKeys[account] != nil else { return }
        allocatedBytes += (long?.allocatedBytes ?? 0) - (longKeys.set(account, to: long)?.allocatedBytes ?? 0)
    }

    // MARK: For precedents

    /// Keeps a shape's number valid, until it is let go.
    mutating func hold(shape: UInt32) { shapes.use(shape) }
    mutating func letGo(shape: UInt32) { shapes.release(shape) }

    /// Stores a cell that has kept its shape.
    mutating func replace(_ cell: CustomerCell, as account: BucketID) {
        fullAt = max(fullAt, cell.tat)
        cells.set(account, to: cell)
    }

    /// Adds a cell whose shape is held. Nothing but its usage keeps its name.
    mutating func add(_ cell: CustomerCell, as account: BucketID, key: KeyBytes, limit: LimitNumber) {
        shapes.use(cell.shape)
        count(1, of: limit)
        replace(cell, as: account)
        if cell.key.isTooLong { setLongKey(key, of: account, keptUntil: cell.usedUntil) }
    }
}
