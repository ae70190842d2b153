/// The members of the cluster as one node sees them: the body of `GET /v1/members`.
public struct MemberList: Codable, Equatable, Sendable {
    /// A member's current state.
    public enum State: String, Codable, Sendable {
        /// It votes.
        case voter
        /// It gets a copy of the log, and will vote when it has caught up.
        case joining
        /// It will belong to the cluster, but is not connected.
        case expected
        /// It still votes until the change is complete.
        case leaving
    }

    public struct Member: Codable, Equatable, Sendable {
        public var id: Int
        /// Where the other nodes reach it.
        public var address: String
        public var state: State
        /// How many log entries it is behind. Only the leader knows this.
        public var behind: UInt64?
        /// Whether the node that answers has a working connection to it.
        public var reachable: Bool?
        /// The version of its program; nil if it is not known.
        public var version: String?

        public init(id: Int, address: String, state: State, behind: UInt64? = nil) {
            self.id = id
            self.address = address
            self.state = state
            self.behind = behind
        }
    }

    /// Sorted by number.
    public var members: [Member]
    /// The leader, if one is known.
    @Nullable public var leader: Int?
    /// True if the node could not confirm with a majority that the list is current.
    public var stale: Bool?

    public init(members: [Member], leader: Int?) {
        self.members = members
        self.leader = leader
    }

    /// Whether all membership changes are complete.
    public var isSettled: Bool { members.allSatisfy { $0.state == .voter } }
}
