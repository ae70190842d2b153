package import MillraceLimiterCore

/// The tokens that a node's earlier processes could not return before they stopped, because they had no majority, and
/// the attempts that they could not withdraw.
///
/// Each batch keeps its proposer and its number, so the log applies it at most once. But the log takes none after a
/// batch of a later process, so they go first.
package struct LeftoverBatches: Sendable {
    package private(set) var batches: [AccountBatch]
    private var proposedAt: ClockTime?

    /// A process leaves at most so many operations.
    static let maximumOperations: Int = 8_192

    package init(_ batches: [AccountBatch] = []) { self.batches = batches }

    /// Forgets the batches that the log has had. Returns whether any are left.
    package mutating func remain(beside table: borrowing AccountTable) -> Bool {
        while let first = batches.first, !table.proposers.isNew(first) {
            batches.removeFirst()
            proposedAt = nil
        }
        return !batches.isEmpty
    }

    /// The batch to propose now, if any. One that overtook another would keep it out of the log.
    package mutating func flush(now: ClockTime) -> [AccountBatch] {
        guard proposedAt.map({ now - $0 > AccountBatcher.proposalTimeout }) ?? true else { return [] }
        proposedAt = now
        return Array(batches.prefix(1))
    }
}
