package import MillraceLimiterCore

/// A node's allowances in one plain table, without locks.
package final class TableStore: AllowanceStore {
    @exclusivity(unchecked) var table: AllowanceTable

    /// What was spent from allowances since this was last emptied.
    @exclusivity(unchecked) var spending: [(bucket: RequestedBucket, cost: Int64)] = []
    /// Whether to note that. The simulator's callers book their own spending.
    @exclusivity(unchecked) var notesSpending: Bool = false

    package init(capacity: Int) { table = AllowanceTable(capacity: capacity) }

    package func withTable<Result>(for id: BucketID, _ body: (inout AllowanceTable) -> Result) -> Result {
        body(&table)
    }

    package func withEachTable(_ body: (inout AllowanceTable) -> Void) { body(&table) }

    package func spent(_ cost: Int64, of bucket: borrowing RequestedBucket, at clock: ClockTime) {
        if notesSpending { spending.append((copy bucket, cost)) }
    }
}
