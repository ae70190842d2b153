import MillraceJudge
import MillraceTables
import MillraceLimiterCore

/// The ``CustomerCell``s of all keys that have a name, by their accounts.
struct CustomerCells: Sendable {
    /// A cell with its shape, while it is changed.
    typealias Open = (cell: CustomerCell, shape: CellShape)

    private(set) var cells: ShardedTable<CustomerCell> = ShardedTable()
    private(set) var shapes = ShapeTable()
    private(set) var names = NameStore()
    private var smallRules = SmallRules()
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

    /// The same for a cell that keeps its shape.
    mutating func replace(_ cell: CustomerCell, as account: BucketID) {
        fullAt = max(fullAt, cell.tat)
        cells.set(account, to: cell)
    }

    private mutating func use(_ shape: CellShape) -> UInt32 {
        count(1, of: shape.counter?.limit)
        return shapes.use(shape)
    }

    private mutating func release(_ shape: UInt32) { add(-1, toUsersOf: shape) }

    private mutating func add(_ cells: Int, toUsersOf shape: UInt32) {
        count(cells, of: shapes[shape].counter?.limit)
        shapes.add(cells, toUsersOf: shape)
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
            if let name = shapes[cell.shape].name { smallRules.removeKey(of: name.rule) }
            release(cell.shape)
            names.remove(cell.key)
        }
    }

    /// Follows a step of the clock, and removes the names and counters that have expired.
    ///
    /// Millions of cells share a few shapes, so each shape is moved once for each ``Fate`` of its cells.
    mutating func move(by step: Int64, from now: Moment) {
        var all: ShardedTable<CustomerCell> = ShardedTable()
        swap(&all, &cells)
        var moves = WorkTable<Fate, ShapeMove>()
        all.replaceAll { _, old in
            let fate = Fate(
                shape: old.shape, isUnused: now.clock.isPast(old.usedUntil),
                beganBeforeLeap: now.clock.part(of: step, forTimesFrom: old.start) == 0)
            let at: Int = moves.place(of: fate) ?? moves.insert(move(fate, like: old, by: step, from: now), as: fate)
            moves[at: at].cells += 1
            let move: ShapeMove = moves[at: at]
            if let rule = move.ruleOfExpiredName { smallRules.removeKey(of: rule) }
            guard let shape = move.shape else {
                names.remove(old.key)
                return nil
            }
            var cell: CustomerCell = old
            cell.shape = shape
            cell.usedUntil = move.keepsName ? old.usedUntil.kept(after: step) : 0
            if move.movesStart { cell.start = old.start.moved(by: step) }
            return cell
        }
        cells = all
        for fate in moves.keys() {
            let move: ShapeMove = moves[known: fate]
            if let shape = move.shape { add(move.cells - 1, toUsersOf: shape) }
            add(-move.cells, toUsersOf: fate.shape)
        }
    }

    /// All that decides what a step of the clock does to a cell's shape.
    private struct Fate: UnchosenKey {
        let shape: UInt32
        let isUnused: Bool
        let beganBeforeLeap: Bool

        var bits: UInt64 { UInt64(shape) << 2 | (isUnused ? 2 : 0) | (beganBeforeLeap ? 1 : 0) }
    }

    private struct ShapeMove {
        /// Nil if nothing is left of the cells. It has one user so far.
        var shape: UInt32?
        var ruleOfExpiredName: UInt64?
        var keepsName: Bool = false
        var movesStart: Bool = false
        var cells: Int = 0
    }

    private mutating func move(_ fate: Fate, like old: CustomerCell, by step: Int64, from now: Moment) -> ShapeMove {
        var (cell, shape, move): (CustomerCell, CellShape, ShapeMove) = (old, shapes[old.shape], ShapeMove())
        if let name = shape.name, fate.isUnused, now.clock.isPast(name.heldUntil) {
            (move.ruleOfExpiredName, shape.name) = (name.rule, nil)
        } else if let name = shape.name {
            move.keepsName = true
            shape.name?.heldUntil = name.heldUntil.kept(after: step)
        }
        if let counter = shape.counter(in: cell), let unit = shape.unit {
            let moved: Counter = counter.moved(by: step, from: now)
            // A counter that the step leaves alone only notes that it has seen the step.
            move.movesStart = moved.era == counter.era
            shape.put(moved, per: unit, into: &cell)
            if counter.isOver(at: now.clock) { shape.removeCounter() }
        }
        if !shape.isEmpty { move.shape = use(shape) }
        return move
    }

    // MARK: Names

    func name(in cell: CustomerCell) -> AccountName? { shapes[cell.shape].name(in: cell, from: names) }

    /// See ``PagedTable/scan(after:_:)``.
    func scanNames(after last: BucketID?, _ body: (BucketID, AccountName) -> Bool) -> Bool {
        cells.scan(after: last) { account, cell in name(in: cell).map { body(account, $0) } ?? true }
    }

    /// The same for the names of one rule. `skip` is called for each other key on the way, and ends the scan if it
    /// returns false.
    func scanNames(
        of rule: UInt64, after last: BucketID?, skip: (BucketID) -> Bool, _ body: (BucketID, AccountName) -> Bool
    ) -> Bool {
        func visit(_ account: BucketID, _ cell: CustomerCell) -> Bool {
            shapes[cell.shape].name?.rule == rule ? body(account, name(in: cell)!) : skip(account)
        }
        guard let accounts = smallRules.accounts(of: rule, after: last) else { return cells.scan(after: last, visit) }
        return accounts.allSatisfy { account in cells[account].map { visit(account, $0) } ?? true }
    }

    private mutating func list(_ account: BucketID, under rule: UInt64) {
        smallRules.add(account, to: rule) { id in cells[id].flatMap { shapes[$0.shape].name } != nil }
    }

    /// Stores or removes a name. A key gets its cell with its name.
    mutating func setName(of account: BucketID, to name: AccountName?) {
        let shared: CellShape.Name? = name.map { CellShape.Name(rule: $0.rule, plan: $0.plan, heldUntil: $0.heldUntil) }
        let stored: Open? = self[account]
        if case let old = stored?.shape.name?.rule, old != name?.rule {
            if let old { smallRules.removeKey(of: old) }
            if let name { list(account, under: name.rule) }
        }
        if var open = stored {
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

    /// Stores the cell of a key that has had none. Its shape has the rest of the name.
    mutating func add(_ open: Open, as account: BucketID, key: borrowing KeyBytes) {
        var cell: CustomerCell = open.cell
        cell.key = names.add(key)
        cell.shape = use(open.shape)
        list(account, under: open.shape.name!.rule)
        fullAt = max(fullAt, cell.tat)
        cells.set(account, to: cell)
    }
}
