import MillraceBasics
import MillraceLimiterCore
import MillraceTables

/// What a snapshot needs of a table.
protocol SortedTable<Value>: Sendable {
    associatedtype Value

    /// Calls `body` with each identity and value, in ascending order.
    func forEach(_ body: (BucketID, Value) -> Void)
}

extension ShardedTable: SortedTable {
    /// In ascending order.
    var ids: [BucketID] {
        var all: [BucketID] = []
        forEach { id, _ in all.append(id) }
        return all
    }
}

extension ByteWriter {
    /// Writes the number of the values that match, and then each one after its identity.
    mutating func write<Value>(
        _ table: some SortedTable<Value>, where isKept: (Value) -> Bool, _ body: (inout ByteWriter, Value) -> Void
    ) {
        let start: Int = count
        var kept: UInt32 = 0
        write(kept)
        table.forEach { id, value in
            guard isKept(value) else { return }
            kept += 1
            write(id)
            body(&self, value)
        }
        patch(kept, at: start)
    }
}

extension ByteReader {
    /// Reads the number of a table's values, and makes room for them.
    mutating func readCount<Value>(bytesEach: Int, for table: inout ShardedTable<Value>) throws(DecodingFailure) -> Int
    {
        let count: Int = try readCount(bytesEach: bytesEach)
        table.reserve(count)
        return count
    }
}
