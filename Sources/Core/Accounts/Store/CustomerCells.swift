import MillraceTables
import MillraceLimiterCore

/// The ``CustomerCell``s of all keys that have a name, by their accounts.
struct CustomerCells: Sendable {
    /// A cell with its shape, while it is changed.
    typealias Open = (cell: CustomerCell, shape: CellShape)

    private(set) var cells: ShardedTable<CustomerCell> = ShardedTable()
    private(set) var shapes = ShapeTable()
    private(set) var names = NameStore()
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
                cells.set(account, to: nil)
                return names.remove(cell.key)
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
        var freed: [CustomerCell] = []
        cells.sweep(steps, where: isOver) { freed.append($0) }
        for cell in freed {
            release(cell.shape)
            names.remove(cell.key)
        }
    }

    // MARK: Names

    func name(in cell: CustomerCell) -> AccountName? { shapes[cell.shape].name(in: cell, from: names) }

    /// See ``PagedTable/scan(after:_:)``.
    func scanNames(after last: BucketID?, _ body: (BucketID, AccountName) -> Bool) -> Bool {
        cells.scan(after: last) { account, cell in name(in: cell).map { body(account, $0) } ?? true }
    }

    /// Stores or removes a name. A key gets its cell with its name.
    mutating func setName(of account: BucketID, to name: AccountName?) {
        let shared: CellShape.Name? = name.map { CellShape.Name(rule: $0.rule, plan: $0.plan, heldUntil: $0.heldUntil) }
        if var open = self[account] {
            if let name, name.key != names[open.cell.key] {
                names.remove(open.cell.key)
                open.cell.key = names.add(name.key)
            }
            (open.cell.usedUntil, open.shape.name) = (name?.usedUntil ?? 0, shared)
            store(open, as: account)
        } else if let name {
            let shape: UInt32 = use(CellShape(name: shared))
            cells.set(account, to: CustomerCell(key: names.add(name.key), shape: shape, usedUntil: name.usedUntil))
        }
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

    /// Adds a cell whose shape is held, and gives it its name.
    mutating func add(_ cell: CustomerCell, as account: BucketID, key: borrowing KeyBytes, limit: LimitNumber) {
        var cell: CustomerCell = cell
        cell.key = names.add(key)
        shapes.use(cell.shape)
        count(1, of: limit)
        replace(cell, as: account)
    }
}
