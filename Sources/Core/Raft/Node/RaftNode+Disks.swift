/// Nodes that have restarted with an empty disk, or an older copy of their own (decision 16).
extension RaftNode {
    /// Whether `peer` would mistake this node's new disk for the one that it has lost. An older version does not tell
    /// disks apart, so it would count votes and acknowledgements that may break the lost disk's promises.
    func wouldBeMistaken(by peer: Member) -> Bool {
        peer.disk == 0 && !mayChangeMembers && !Member(id: id).includes(ownMember)
    }

    /// The leader's side: asks a follower whether it still has the last entry that it acknowledged.
    mutating func askWhetherForgotten(_ position: Int) {
        let follower = progress[position]
        // If the entry was compacted, the follower gets a snapshot, whatever it has.
        guard let term = log.term(at: follower.match) else { return }
        send(.forgotten(index: follower.match, term: term, disk: follower.member.disk), to: follower.member.id)
    }

    /// The follower's side. The leader may be wrong, because it was misled by a late or repeated message. This node's
    /// own log says who is right: nothing removes an acknowledged entry within a term.
    mutating func handleForgotten(_ peer: NodeID, entry: (index: LogIndex, term: Term), on disk: UInt64) {
        guard disk == self.disk, entry.index > log.baseIndex, log.term(at: entry.index) != entry.term else { return }
        // Without a number for its disk, this node cannot become another member. It can only ask for the entries.
        guard disk != 0 else { return send(.unmatched(match: max(matchedIndex, commitIndex)), to: peer) }
        // The old disk may also have voted, in this term or a later one, and nobody can say for whom. So its number is
        // retired, and this node continues as a member that has promised nothing.
        self.disk = Member.number(generator.next() | 1, beganEmpty: true)
        outboxAfterSync = []
        pendingAcknowledgement = nil
        if role != .follower { becomeFollower() }
    }
}
