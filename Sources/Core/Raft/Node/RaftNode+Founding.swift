extension RaftNode {
    /// Begins the log of a new cluster.
    ///
    /// Call it on one node only, and only if the disks of all members are empty. The others start without voters, and
    /// get the log from this one. Two nodes that both begin a log would form two clusters.
    ///
    /// - Parameters:
    ///   - members: the first voters, with their disks. This node is one of them.
    ///   - commands: the first commands for the state machine.
    public mutating func found(_ members: [Member], commands: [[UInt8]]) {
        precondition(log.lastIndex == 0 && membership.isUnknown, "this node already has the log of a cluster")
        precondition(members.contains(ownMember), "node \(id) with its disk is not among the first members")
        // Nobody else can lead this term, because nodes without voters do not stand for election.
        term += 1
        vote = id
        let first = Membership(voters: members.sorted { $0.id < $1.id })
        let payloads = [(Entry.Kind.members, first.encoded)] + commands.map { (.command, $0) }
        log.append(
            payloads.enumerated().map { offset, entry in
                Entry(index: LogIndex(offset) + 1, term: term, kind: entry.0, payload: entry.1)
            })
        electionDeadline = now
    }
}
