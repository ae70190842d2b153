import MillraceLimiterCore

/// The names of accounts.
///
/// Each new key moves some cells of a page, which is much faster if they hold no references. So keys that are too long
/// for a cell are in a table of their own.
struct NameTable: SortedTable {
    private struct Cell: BitwiseCopyable, Sendable {
        var key: KeyBytes.Short
        var rule: UInt64
        var plan: PlanID
        var usedUntil: UInt32
        var heldUntil: UInt32
    }

    private struct LongKey: Sendable {
        var bytes: [UInt8]
        var keptUntil: UInt32

        var allocatedBytes: Int { 80 + bytes.count }
    }

    private var cells: ShardedTable<Cell> = ShardedTable()
    private var longKeys: ShardedTable<LongKey> = ShardedTable()
    /// The memory that the keys take outside their cells.
    private(set) var allocatedBytes: Int = 0

    var count: Int { cells.count }

    subscript(account: BucketID) -> AccountName? { cells[account].map { name(in: $0, of: account) } }

    /// A name that has expired may have lost its long key already.
    private func name(in cell: Cell, of account: BucketID) -> AccountName {
        AccountName(
            key: KeyBytes(cell.key) ?? KeyBytes(longKeys[account]?.bytes ?? []), rule: cell.rule, plan: cell.plan,
            usedUntil: cell.usedUntil, heldUntil: cell.heldUntil)
    }

    /// Stores or removes a name.
    mutating func set(_ account: BucketID, to name: AccountName?) {
        let cell: Cell? = name.map {
            Cell(key: $0.key.short, rule: $0.rule, plan: $0.plan, usedUntil: $0.usedUntil, heldUntil: $0.heldUntil)
        }
        cells.set(account, to: cell)
        let long: LongKey? =
            cell?.key.isTooLong == true ? LongKey(bytes: name!.key.array, keptUntil: name!.keptUntil) : nil
        guard long != nil || longKeys[account] != nil else { return }
        allocatedBytes += (long?.allocatedBytes ?? 0) - (longKeys.set(account, to: long)?.allocatedBytes ?? 0)
    }

    mutating func sweep(_ steps: Int, at clock: ClusterClock) {
        cells.sweep(steps, where: { clock.isPast(max($0.usedUntil, $0.heldUntil)) }) { _ in }
        longKeys.sweep(steps, where: { clock.isPast($0.keptUntil) }) { allocatedBytes -= $0.allocatedBytes }
    }

    mutating func reserve(_ count: Int) { cells.reserve(count) }

    func prefetch(_ account: BucketID, _ step: LookUpStep) { cells.prefetch(account, step) }

    func forEach(_ body: (BucketID, AccountName) -> Void) { cells.forEach { body($0, name(in: $1, of: $0)) } }

    /// See ``PagedTable/scan(after:_:)``.
    func scan(after last: BucketID?, _ body: (BucketID, AccountName) -> Bool) -> Bool {
        cells.scan(after: last) { body($0, name(in: $1, of: $0)) }
    }
}
