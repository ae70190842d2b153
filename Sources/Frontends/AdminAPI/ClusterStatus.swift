/// The cluster as one node sees it: the body of `GET /v1/cluster`.
public struct ClusterStatus: Codable, Equatable, Sendable {
    public struct Member: Codable, Equatable, Sendable {
        public var id: Int
        public var address: String
        /// `leader`, `follower` or `candidate`, or `unknown` if this node cannot tell.
        public var role: String
        /// Whether the node that answers has a working connection to it.
        public var reachable: Bool
        /// The version of its program; nil if it is not known.
        public var version: String?
        /// Whether it votes, joins or leaves.
        public var state: MemberList.State?
        /// Why it cannot decide for every key; nil if it can, or if it does not say.
        public var problem: String?
        /// The used part of the budget for keys in the fullest of its ranges; nil if it does not say.
        public var keyBudgetUsed: Double?
        /// Whether it has just refused new keys because that budget is used up; nil if it does not say.
        public var refusesNewKeys: Bool?
        /// True if it last said that its data folder's disk is nearly full; otherwise nil.
        public var diskNearlyFull: Bool?

        public init(id: Int, address: String, role: String, reachable: Bool) {
            self.id = id
            self.address = address
            self.role = role
            self.reachable = reachable
        }
    }

    public struct Range: Codable, Equatable, Sendable {
        public var id: Int
        /// The owner of the range; nil if it has none now.
        @Nullable public var owner: Int?
        public var epoch: UInt64

        public init(id: Int, owner: Int?, epoch: UInt64) {
            self.id = id
            self.owner = owner
            self.epoch = epoch
        }
    }

    /// What the nodes have found when they last compared their states.
    public struct Comparison: Codable, Equatable, Sendable {
        /// The entry of the log after which they did.
        public var entry: UInt64
        /// The nodes whose state most of them share; none if no state has a majority.
        public var equal: [Int]
        /// The nodes that have another state.
        public var different: [Int]

        public init(entry: UInt64, equal: [Int], different: [Int]) {
            (self.entry, self.equal, self.different) = (entry, equal, different)
        }
    }

    /// The number of the node that answers.
    public var node: Int
    /// The leader, if one is known.
    @Nullable public var leader: Int?
    public var term: UInt64 = 0
    public var members: [Member] = []
    public var ranges: [Range] = []
    public var commitIndex: UInt64 = 0
    /// The format of the log's new entries; nil before the cluster is formed.
    public var logFormat: Int?
    /// Nil until two nodes have compared their states.
    public var comparison: Comparison?
    /// The latest time in the log, in milliseconds.
    public var clusterTimeMs: Int64 = 0
    /// A random number that identifies this process.
    public var incarnation: UInt64
    /// The version of the program.
    public var version: String
    /// `ok`, or why the node that answers cannot decide for every key.
    public var health: String
    /// How long idempotency keys last, while a lack of memory makes them go early; otherwise nil.
    public var idsKeptForMinutes: Int64?
    /// True while calls with new idempotency keys find no room, or soon will.
    public var idsNearlyFull: Bool?
    /// Nil unless a rule has a journal, or lines still wait.
    public var journal: JournalStatus?
    /// The health of the whole cluster; nil while the node is stopping.
    public var condition: ClusterCondition?

    public init(node: Int, incarnation: UInt64, version: String, health: String) {
        self.node = node
        self.incarnation = incarnation
        self.version = version
        self.health = health
    }
}
