import MillraceBasics
import MillraceJudge
import MillraceLimiterCore

/// The ``SplitWindows`` of all keys, by their accounts.
struct SplitWindowTable: Sendable {
    private(set) var cells: SteppedTable<SplitWindows> = SteppedTable()
    private(set) var allocatedBytes: Int = 0

    /// Its part of the budget: its memory, and its bytes in a snapshot, which are about half as many.
    var places: Int { 3 * allocatedBytes / 2 / AccountBudget.bytesPerPlace }

    mutating func set(_ account: BucketID, to windows: SplitWindows?) {
        allocatedBytes += (windows?.allocatedBytes ?? 0) - (cells.set(account, to: windows)?.allocatedBytes ?? 0)
    }

    mutating func sweep(_ steps: Int, at clock: ClusterClock) {
        cells.sweep(steps, at: clock) { allocatedBytes -= $0.allocatedBytes }
    }

    /// Follows a step of the clock.
    mutating func move(by step: Int64, from clock: ClusterClock) {
        cells.move(by: step, from: clock) { allocatedBytes += ($1?.allocatedBytes ?? 0) - $0.allocatedBytes }
    }

    // MARK: Snapshots

    func encode(into writer: inout ByteWriter, at now: Moment) {
        writer.write(cells, where: { !now.clock.isPast($0.keptUntil) }) { $1.encode(into: &$0, now.semantics) }
    }

    mutating func read(from reader: inout ByteReader, _ semantics: Semantics) throws(DecodingFailure) {
        for _ in 0..<(try cells.readCount(bytesEach: 20, from: &reader)) {
            try set(reader.readBucketID(), to: SplitWindows(from: &reader, semantics))
        }
    }
}
