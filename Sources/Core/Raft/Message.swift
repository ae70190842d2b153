/// A message from one node to another. It is `Codable`, so any encoder can turn it into bytes.
public struct Message: Codable, Equatable, Sendable {
    /// The sender.
    public var from: NodeID
    /// The receiver.
    public var to: NodeID
    /// The number of the sender's disk (``Member/disk``). An answer only counts for the member with this disk.
    public var disk: UInt64
    /// The sender's current term. This is also true for pre-vote requests, which ask about `term + 1`. Refusals have
    /// it, too, so that a node that is behind learns the term.
    public var term: Term
    /// The content.
    public var body: Body

    /// A message with this content.
    public init(from: NodeID, to: NodeID, disk: UInt64 = 0, term: Term, body: Body) {
        self.from = from
        self.to = to
        self.disk = disk
        self.term = term
        self.body = body
    }

    /// The sender with its disk.
    var sender: Member { Member(id: from, disk: disk) }

    /// The kinds of messages. Users only carry them.
    public enum Body: Codable, Equatable, Sendable {
        /// "Would you vote for me in `term + 1`?" (thesis 9.6). The answers repeat `round`, which tells one attempt
        /// from an earlier one in the same term.
        case preVote(lastIndex: LogIndex, lastTerm: Term, round: UInt64)
        /// Answers a pre-vote. It promises nothing.
        case preVoteResponse(granted: Bool, round: UInt64)
        /// RequestVote (paper, figure 2). `isTransfer` means that the leader asked for this election. Nodes then vote
        /// even if they still hear from the leader (thesis 4.2.3).
        case vote(lastIndex: LogIndex, lastTerm: Term, isTransfer: Bool = false)
        /// Answers a vote request. If granted, the vote is durable.
        case voteResponse(granted: Bool)
        /// AppendEntries (paper, figure 2). Without entries, it asks whether the logs agree, or brings a new commit
        /// index.
        case append(previousIndex: LogIndex, previousTerm: Term, commit: LogIndex, entries: [Entry])
        /// "My durable log equals yours up to and including `match`."
        case appendResponse(match: LogIndex)
        /// "My log has a different entry at `previousIndex`, or none." The hint is this node's last entry at or before
        /// `previousIndex` whose term is not later than the refused one.
        case appendRejection(previousIndex: LogIndex, hintIndex: LogIndex, hintTerm: Term)
        /// Shows that the leader is alive. `commit` is never beyond what the receiver acknowledged; `sequence` is the
        /// leader's tick count.
        case heartbeat(commit: LogIndex, sequence: UInt64)
        /// Answers the heartbeat of this `sequence`. `context` is the sender's ``RaftNode/heartbeatContext``.
        case heartbeatResponse(sequence: UInt64, context: [UInt8])
        /// "Do not rely on my log after `match`." Answers a heartbeat whose commit index is beyond the part of the log
        /// that this node knows to equal the leader's. It has restarted since it acknowledged more, perhaps from
        /// another disk.
        case unmatched(match: LogIndex)
        /// "This disk has acknowledged entry `index` of `term` to me in this term." Answers a follower that lacks the
        /// entry. If the disk is an older copy of itself, the node has forgotten promises, and must become another
        /// member. If its disk has no number, it answers with ``unmatched(match:)``.
        case forgotten(index: LogIndex, term: Term, disk: UInt64)
        /// "You have not been a member since this entry." Refuses a candidate. `term` is that of the sender's last
        /// committed entry.
        case removed(since: LogIndex, term: Term)
        /// Asks the leader how far the log must be applied for a linearizable read.
        case read(ReadID)
        /// Answers a read: apply the log up to `index`.
        case readResponse(ReadID, index: LogIndex)
        /// A piece of the state machine's state, for a follower that is too far behind for entries.
        case snapshotChunk(SnapshotChunk)
        /// Answers the chunk at `offset` of the snapshot (`index`, `snapshotTerm`). The bytes before `received` have
        /// arrived.
        case snapshotResponse(index: LogIndex, snapshotTerm: Term, offset: UInt64, received: UInt64)
        /// "Your term is over." Answers the leader of an older term.
        case staleTerm
        /// "Stand for election now": from a leader that wants to stop leading (thesis 3.10).
        case timeoutNow
        /// A proposal, on its way to the leader.
        case forward(payload: [UInt8])
    }
}
