import MillraceBasics
import MillraceJudge
import MillraceLimiterCore

/// The ``KeptWindows`` of all keys, by their accounts.
struct KeptWindowTable: Sendable {
    private(set) var cells: SteppedTable<KeptWindows> = SteppedTable()
    private var allocatedBytes: Int = 0

    /// About the size of its encoding, and rather more.
    var expectedBytes: Int { 72 * cells.count + allocatedBytes }
    /// Its part of the budget: its memory, and its bytes in a snapshot.
    var places: Int {
        (SteppedTable<KeptWindows>.bytesPerEntry * cells.count + allocatedBytes + expectedBytes)
            / AccountBudget.bytesPerPlace
    }

    mutating func set(_ account: BucketID, to windows: KeptWindows?) {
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

    func encode(into writer: inout ByteWriter, at clock: ClusterClock) {
        writer.write(cells, where: { !clock.isPast($0.keptUntil) }) { writer, cell in
            writer.write(cell.bytes)
            writer.write(cell.keptUntil)
        }
    }

    mutating func read(from reader: inout ByteReader) throws(DecodingFailure) {
        for _ in 0..<(try cells.readCount(bytesEach: 21, from: &reader)) {
            try set(reader.readBucketID(), to: KeptWindows(bytes: reader.readKey(), keptUntil: reader.read()))
        }
    }
}

extension KeptWindows {
    fileprivate var allocatedBytes: Int { bytes.count < MemoryLayout<KeyBytes>.size - 8 ? 0 : 40 + bytes.count }
}
