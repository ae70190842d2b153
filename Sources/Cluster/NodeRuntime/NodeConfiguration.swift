public import MillraceClusterState
import MillraceOwners
public import Raft

/// What a node needs to know before it starts. Safety does not depend on any of it: what safety needs is in the log.
public struct NodeConfiguration: Sendable {
    public var node: NodeID
    /// Where the other nodes reach this one.
    public var address: Address
    /// The nodes that form the cluster together, if it does not exist yet. Empty for a node that joins one.
    public var founders: [NodeID] = []
    /// This process's random number. A restarted process gets a new one.
    public var incarnation: UInt64
    /// Decides election timeouts and conversation numbers; random in production.
    public var seed: UInt64
    /// The cluster's first entry, in case this node starts the log.
    public var genesis: Genesis
    public var timing: Timing
    public var raft: RaftNode.Configuration
    /// The log is compacted when this many entries have been applied since the last snapshot.
    public var compactAfterEntries: UInt64 = 50_000
    /// The log is also compacted when the entries since the last snapshot have this many bytes, or more if there are
    /// many keys.
    public var compactAfterBytes: Int = 16 << 20
    /// A node with nearly all of the cluster's misses gets all ranges, if it has at least this many a second.
    public var minimumMissesOfSoleOwner: UInt32 = 2_000
    /// The memory for keys, in bytes; nil to leave the budget to the other nodes.
    public var keyMemory: Int?

    /// The unit in which the log counts that memory. Most keys take less.
    public static let bytesPerKey: Int = KeyBudget.unit
    /// The snapshot of more keys would be too large to be sent.
    public static let maximumKeys: Int = KeyBudget.maximumKeys

    /// The most of ``keyMemory`` that is used. With all budgets full, a snapshot then has less than 7 GB.
    public static let maximumKeyMemory: Int = 8 << 30
    /// The largest snapshot that a follower accepts. It leaves room for what known customers add to full budgets.
    static let maximumSnapshotBytes: Int = 12 << 30

    /// How many quiet keys fit into this many bytes.
    public static func quietKeys(in memory: Int) -> Int { min(maximumKeys, memory / KeyBudget.quietBytes) }

    /// ``keyMemory`` in the log's units; 0 if it is not set.
    var maximumKeys: Int { min(NodeConfiguration.maximumKeyMemory, keyMemory ?? 0) / NodeConfiguration.bytesPerKey }

    /// Times that scale together, in nanoseconds.
    public struct Timing: Sendable, Equatable {
        /// How often ``NodeRuntime/tick(now:)`` is called.
        public var tick: Int64 = 10_000_000
        public var heartbeat: Int64 = 50_000_000
        /// The election timeout. The actual wait is between one and two times this value.
        public var election: Int64 = 250_000_000
        /// How long a node may be silent before its ranges go to others.
        public var detection: Int64 = 400_000_000
        /// How long a request waits for its owner before `onIsolation` decides.
        public var requestTimeout: Int64 = 1_000_000_000
        /// A node that has not heard from an owner for this long is cut off from it.
        public var isolation: Int64 = 1_500_000_000
        /// How long after a node's start the replicas compare their states.
        public var comparisonDelay: Int64 = 10_000_000_000

        public init() {}

        /// The defaults, with all times but the tick scaled to `percent`.
        public init(percent: Int64) {
            heartbeat = heartbeat * percent / 100
            election = election * percent / 100
            detection = detection * percent / 100
            requestTimeout = requestTimeout * percent / 100
            isolation = isolation * percent / 100
        }

        func ticks(_ time: Int64) -> UInt64 { UInt64(max(1, (time + tick - 1) / tick)) }
    }

    public init(
        node: NodeID, address: Address, incarnation: UInt64, seed: UInt64, genesis: Genesis, timing: Timing = Timing()
    ) {
        self.node = node
        self.address = address
        self.incarnation = incarnation
        self.seed = seed
        self.genesis = genesis
        self.timing = timing
        raft = RaftNode.Configuration(
            electionTicks: timing.ticks(timing.election), heartbeatTicks: timing.ticks(timing.heartbeat))
        raft.maximumSnapshotBytes = NodeConfiguration.maximumSnapshotBytes
        raft.keepsSnapshotState = false
    }
}
