/// The cluster as one node sees it: the body of `GET /v1/cluster`.
public struct ClusterStatus: Codable, Equatable, Sendable {
    public struct Member: Codable, Equatable, Sendable {
        public var id: Int
        public var address: String
        /// `leader`, `follower` or `candidate`, or `unknown` if this node cannot tell.
        public var role: String
        public var reachable: Bool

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
        public var owner: Int?
        public var epoch: UInt64

        public init(id: Int, owner: Int?, epoch: UInt64) {
            self.id = id
            self.owner = owner
            self.epoch = epoch
        }
    }

    /// The number of the node that answers.
    public var node: Int
    /// The leader, if one is known.
    public var leader: Int?
    public var term: UInt64 = 0
    public var members: [Member] = []
    public var ranges: [Range] = []
    public var commitIndex: UInt64 = 0
    /// The latest time in the log, in milliseconds.
    public var clusterTimeMs: Int64 = 0
    /// A random number that identifies this process.
    public var incarnation: UInt64
    /// The version of the program.
    public var version: String
    /// `ok`, or a description of what is wrong.
    public var health: String

    public init(node: Int, incarnation: UInt64, version: String, health: String) {
        self.node = node
        self.incarnation = incarnation
        self.version = version
        self.health = health
    }
}
