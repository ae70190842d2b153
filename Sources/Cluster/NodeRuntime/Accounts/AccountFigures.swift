/// The figures of accounts, for operators.
public struct AccountFigures: Equatable, Sendable {
    public var counters: Int
    public var blocks: Int
    public var plans: Int
    public var names: Int
    public var ids: Int
    /// The places in the memory for customers, and how many are taken. Known customers may take more than there are.
    public var budget: Int
    public var places: Int
    /// While ids go early because memory is short, the age of the oldest ones, in nanoseconds.
    public var idsKeptFor: Int64?
    /// Whether calls with new ids find no room, or soon will.
    public var areIdsNearlyFull: Bool
    /// How many notices there have been in the cluster's life.
    public var notices: UInt64
    /// How many reservations have expired in the cluster's life.
    public var expiredReservations: UInt64
    /// Calls that this node has refused for lack of memory for their ids.
    public var refusedIds: UInt64
    /// Requests for new keys that this node has refused for lack of memory.
    public var refusedKeys: UInt64
    /// How far the cluster's clock is ahead of this node's wall clock at least, in nanoseconds.
    public var clockAhead: Int64
    /// How far it is ahead of a majority's wall clocks; negative if it is behind.
    public var clockOffset: Int64

    /// The used part of the budget; 1 is all of it.
    public var budgetUsed: Double { Double(places) / Double(max(1, budget)) }
}
