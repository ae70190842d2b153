public import MillraceClusterState
public import MillraceHolders
public import MillraceLimiterCore
public import MillraceOwners
public import Raft

/// What a node knows about its cluster at one moment, for operators.
public struct NodeView: Sendable {
    public struct Range: Sendable {
        public var range: RangeID
        public var owner: NodeID?
        public var epoch: UInt64
    }

    public var raft: Status
    /// The target members from the log, and Raft's current members.
    public var members: ClusterMembers
    public var membership: Membership
    /// The nodes that this one talks to, and itself.
    public var contacts: [Contact]
    public var cluster: UInt64?
    public var format: Format
    public var rules: [VersionedRule]
    public var ranges: [Range]
    public var served: UInt64
    /// The number of buckets in this node's tenures.
    public var buckets: Int
    /// The number of bounds in the replicated state.
    public var bounds: Int
    /// The budget for live keys, and the part of it that the fullest of this node's ranges has used.
    public var maximumKeys: Int
    public var keyBudgetUsed: Double
    public var waitingAtOwner: Int
    public var waitingAtHolder: Int
    /// The newest stamp of any range, in nanoseconds.
    public var newestStamp: AxisTime
    public var ownerCounters: Owner.Counters
    public var holderCounters: Holder.Counters
    public var lenderCounters: Lender.Counters
}
