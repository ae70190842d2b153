import MillraceBasics
import MillraceLimiterCore

/// The ``KeptWindow``s of all keys, by their accounts.
struct KeptWindowTable: Sendable {
    /// All windows of one key. Those of a usual customer fit in without memory of their own.
    struct Cell: Sendable {
        fileprivate let bytes: KeyBytes
        /// As in ``Counter/keptUntil``.
        let keptUntil: UInt32

        fileprivate var allocatedBytes: Int { bytes.count < MemoryLayout<KeyBytes>.size - 8 ? 0 : 40 + bytes.count }
    }

    private var cells: ShardedTable<Cell> = ShardedTable()
    private var allocatedBytes: Int = 0

    /// About the size of its encoding, and rather more.
    var expectedBytes: Int { 72 * cells.count + allocatedBytes }
    /// Its part of the budget: its memory, and its bytes in a snapshot.
    var places: Int {
        (MemoryLayout<(BucketID, Cell)>.stride * cells.count + allocatedBytes + expectedBytes)
            / AccountBudget.bytesPerPlace
    }

    /// The cell that is stored, even if it has expired.
    subscript(account: BucketID) -> Cell? {
        get { cells[account] }
        set {
            guard newValue != nil || cells.count > 0 else { return }
            allocatedBytes += (newValue?.allocatedBytes ?? 0) - (cells.set(account, to: newValue)?.allocatedBytes ?? 0)
        }
    }

    /// The keys that have a cell, in ascending order.
    var accounts: [BucketID] {
        var all: [BucketID] = []
        cells.forEach { account, _ in all.append(account) }
        return all
    }

    /// About how many windows a key has.
    func weight(of account: BucketID) -> Int { (cells[account]?.bytes.count ?? 0) / 4 }

    /// By period and end.
    func windows(of account: BucketID, at clock: ClusterClock) -> [KeptWindow] {
        guard let cell = cells[account], !clock.isPast(cell.keptUntil) else { return [] }
        // Only this type writes the bytes, and it checks those of a snapshot.
        return try! KeptWindow.unpacked(cell.bytes.array)
    }

    mutating func store(_ windows: [KeptWindow], of account: BucketID, keptUntil: UInt32) {
        let bytes: KeyBytes = KeptWindow.packed(KeptWindow.ordered(windows)).withUnsafeBytes { KeyBytes(copying: $0) }
        self[account] = windows.isEmpty ? nil : Cell(bytes: bytes, keptUntil: keptUntil)
    }

    mutating func sweep(_ steps: Int, at clock: ClusterClock) {
        cells.sweep(steps, where: { clock.isPast($0.keptUntil) }) { allocatedBytes -= $0.allocatedBytes }
    }

    /// Follows a step of the clock, as the bills do.
    mutating func move(by step: Int64, from clock: ClusterClock) {
        let old: KeptWindowTable = self
        old.cells.forEach { account, cell in
            var windows: [KeptWindow] = old.windows(of: account, at: clock)
            for i in windows.indices where !windows[i].isFixed { windows[i].billed.move(by: step, from: clock) }
            store(windows, of: account, keptUntil: cell.keptUntil.kept(after: step))
        }
    }

    // MARK: Snapshots

    func encode(into writer: inout ByteWriter, at clock: ClusterClock) {
        writer.write(cells, where: { !clock.isPast($0.keptUntil) }) { writer, cell in
            writer.write(cell.bytes)
            writer.write(cell.keptUntil)
        }
    }

    mutating func read(from reader: inout ByteReader) throws(DecodingFailure) {
        for _ in 0..<(try reader.readCount(bytesEach: 21, for: &cells)) {
            let account: BucketID = try reader.readBucketID()
            let cell = try Cell(bytes: reader.readKey(), keptUntil: reader.read())
            _ = try KeptWindow.unpacked(cell.bytes.array)
            self[account] = cell
        }
    }
}
