public import MillraceBasics

/// The operations of one node's callers and clients in one log entry.
public struct AccountBatch: Hashable, Sendable {
    /// The process that proposes it.
    public var proposer: NodeProcessID
    /// It grows with each of the process's batches. The log ignores a batch after it has applied the same or a later
    /// one, so repeating it is safe.
    public var number: UInt64
    /// The last entry that the proposer had applied. It tells a new process from the late copies of an earlier one.
    public var after: LogIndex
    /// The leader fills it in.
    public var clock = ClockReading(wall: 0, passed: 0)
    /// The steady time after which this copy does not count; nil before log format 12.
    package var deadline: Int64?
    public var operations: [AccountOperation]

    public init(proposer: NodeProcessID, number: UInt64, after: LogIndex, operations: [AccountOperation]) {
        (self.proposer, self.number, self.after, self.operations) = (proposer, number, after, operations)
    }
}
