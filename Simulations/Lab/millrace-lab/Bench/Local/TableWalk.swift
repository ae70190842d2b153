import CMillraceTableWalk
import MillraceLimiterCore

/// The table of allowances in C, as a reference: the same records, probing, locks and spending (`table_walk.h`).
///
/// `@unchecked Sendable`: the C code locks what it touches.
final class TableWalk: @unchecked Sendable {
    private let table: OpaquePointer

    /// An empty table for `capacity` records. It has `shards` shards, a power of two, each with a lock. Nil if there is
    /// no memory.
    init?(capacity: Int, shards: Int) {
        guard let table = table_walk_create(capacity, shards) else { return nil }
        self.table = table
    }

    deinit { table_walk_destroy(table) }

    /// Adds a record that may be spent up to `end`. Returns false if there is no room.
    func insert(_ id: BucketID, end: Int64) -> Bool { table_walk_insert(table, id.high, id.low, 0, end) }

    /// Spends one token, which is worth `time` nanoseconds, at the stretched clock `scaled`. Returns the rest in the
    /// record, or -1 if it did not have enough.
    @inline(__always)
    func spend(_ id: BucketID, time: Int64, scaled: Int64) -> Int64 {
        table_walk_spend(table, id.high, id.low, time, 1, scaled)
    }
}
