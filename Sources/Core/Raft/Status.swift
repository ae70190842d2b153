/// The role of a node in its term.
public enum Role: Equatable, Sendable {
    case follower
    /// Asks whether it could win a campaign (thesis 9.6).
    case preCandidate
    case candidate
    case leader
}

/// A node's view of itself and, if it leads, of the others. It is for operators and tests.
public struct Status: Equatable, Sendable {
    /// The node.
    public var id: NodeID
    /// Whether its vote counts, as far as it knows.
    public var isVoter: Bool
    /// Its role in this term.
    public var role: Role
    /// The latest term that it has heard of.
    public var term: Term
    /// The leader of this term, if it has heard of it.
    public var leader: NodeID?
    /// The first entry that it still holds.
    public var firstIndex: LogIndex
    /// The last entry of its log.
    public var lastIndex: LogIndex
    /// The last entry that it knows to be committed.
    public var commitIndex: LogIndex
    /// The last entry that it handed out.
    public var appliedIndex: LogIndex
    /// The last entry that is on its disk.
    public var durableIndex: LogIndex
    /// The last entry that its newest snapshot includes.
    public var snapshotIndex: LogIndex
    /// Ticks since the node started.
    public var ticks: UInt64
    /// The nodes that get the log from this one: the other voters in ascending order, then the learners, and then those
    /// that were removed a moment ago. Empty unless this node leads. A voter that has a new disk is listed twice.
    public var peers: [PeerStatus]
}

/// A leader's view of one follower.
public struct PeerStatus: Equatable, Sendable {
    /// How the leader sends to the follower.
    public enum State: Equatable, Sendable {
        /// Looking for where the logs agree.
        case probe
        /// Up to date, or catching up through appends.
        case replicate
        /// Being sent a snapshot.
        case snapshot
    }

    /// The follower.
    public var id: NodeID
    /// Whether it votes.
    public var isVoter: Bool
    /// Its durable log equals the leader's up to here.
    public var match: LogIndex
    /// The first entry that was not sent yet; always after `match`.
    public var next: LogIndex
    /// How the leader sends to it now.
    public var state: State
    /// Whether it was heard from within the last `electionTicks`.
    public var isRecentlyActive: Bool
}
