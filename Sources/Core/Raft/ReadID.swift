/// The identity of one linearizable read (``RaftNode/read()``). No other read has it, in this process or any other, so
/// a late answer to an earlier read can never confirm a later one.
public struct ReadID: Codable, Hashable, Sendable {
    /// The node that reads.
    public var node: NodeID
    /// A random number chosen when its process started.
    public var start: UInt64
    /// The count of its reads since then.
    public var number: UInt64

    /// An identity with these parts.
    public init(node: NodeID, start: UInt64, number: UInt64) {
        self.node = node
        self.start = start
        self.number = number
    }
}

/// The immediate result of ``RaftNode/read()``.
public enum ReadOutcome: Equatable, Sendable {
    /// Why a read was refused.
    public enum Refusal: Equatable, Sendable {
        /// No leader is known; try again after an election.
        case noLeader
        /// Another node leads, and it may run a version that does not support reads (``RaftNode/mayChangeMembers``).
        case notAllowed
        /// Too many reads are waiting (``RaftNode/Configuration/maximumWaitingReads``). One read can serve many
        /// clients.
        case tooManyReads
    }

    /// The identity comes back in ``Ready/reads`` or in ``Ready/expiredReads``.
    case waiting(ReadID)
    case refused(Refusal)
}
