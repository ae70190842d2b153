/// One entry of the replicated log.
public struct Entry: Codable, Equatable, Sendable {
    /// What an entry means to Raft itself. The raw value is what is stored and sent.
    public enum Kind: UInt8, Codable, Sendable {
        /// A command for the state machine.
        case command = 0
        /// The empty entry that a new leader appends, so that it can commit the entries of earlier terms (section 8 of
        /// the paper).
        case noop = 1
        /// The members of the cluster from here on: an encoded ``Membership``.
        case members = 2
    }

    /// Its position in the log.
    public var index: LogIndex
    /// The term of the leader that appended it.
    public var term: Term
    /// Whether it is a user's command or one of Raft's own entries.
    public var kind: Kind
    /// The command, or the members; empty if it is neither.
    public var payload: [UInt8]

    /// An entry as it is in the log.
    public init(index: LogIndex, term: Term, kind: Kind = .command, payload: [UInt8]) {
        self.index = index
        self.term = term
        self.kind = kind
        self.payload = payload
    }

    /// The entry's size for all byte limits: its payload plus a flat charge so that empty entries are not free.
    public var weight: Int { payload.count + Entry.overhead }

    /// The flat charge, in bytes; about what an entry costs on the wire and on the disk beside its payload.
    public static let overhead = 32
}

/// The term and vote that must be durable before a node replies (figure 2: "persistent state"), and the commit index, a
/// hint that saves work after a restart.
public struct HardState: Equatable, Sendable {
    /// The latest term that the node has heard of.
    public var term: Term
    /// The node that got its vote in this term.
    public var vote: NodeID?
    /// Entries up to this one are known to be committed. There may be more.
    public var commit: LogIndex
    /// The number of the disk (``Member/disk``); 0 if it has none.
    public var disk: UInt64

    /// A hard state. The default is that of a node that has never voted.
    public init(term: Term = 0, vote: NodeID? = nil, commit: LogIndex = 0, disk: UInt64 = 0) {
        self.term = term
        self.vote = vote
        self.commit = commit
        self.disk = disk
    }
}

/// The state machine's state after one entry. It replaces the log up to that entry (section 7).
public struct Snapshot: Equatable, Sendable {
    /// The last entry that it includes.
    public var index: LogIndex
    /// The term of that entry.
    public var term: Term
    /// The members of the cluster after that entry.
    public var members: Membership
    /// The state machine's state, in its own encoding.
    public var data: [UInt8]

    /// A snapshot as it is stored.
    public init(index: LogIndex, term: Term, members: Membership, data: [UInt8]) {
        self.index = index
        self.term = term
        self.members = members
        self.data = data
    }
}
