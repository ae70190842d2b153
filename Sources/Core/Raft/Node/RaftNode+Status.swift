extension RaftNode {
    /// The first entry still held; ``lastIndex`` + 1 if there is none.
    public var firstIndex: LogIndex { log.firstIndex }

    /// The end of the log, committed or not; 0 if nothing was ever appended.
    public var lastIndex: LogIndex { log.lastIndex }

    /// The last entry that the newest snapshot covers, or 0.
    public var snapshotIndex: LogIndex { log.snapshotIndex }

    /// The newest snapshot: the node's own, or one from a leader (which may not be durable yet).
    public var snapshot: Snapshot? { log.snapshot }

    /// The log is on this node's disk up to here.
    public var durableIndex: LogIndex { durability.durableIndex }

    /// The node that got this node's vote in the current term.
    public var votedFor: NodeID? { vote }

    /// The term of the entry at `index`, or nil if it was compacted or is not there yet.
    public func term(at index: LogIndex) -> Term? { log.term(at: index) }

    /// The entries from `index` on, committed or not, up to a total weight of `maximumBytes`. The first entry is
    /// included even if it is larger.
    public func entries(from index: LogIndex, maximumBytes: Int = .max) -> [Entry] {
        let start = max(index, log.firstIndex)
        guard start <= log.lastIndex else { return [] }
        return Array(log.entries(from: start, bytes: maximumBytes, atLeastOne: true))
    }

    /// The latest membership in this node's log, committed or not.
    public var membership: Membership { log.memberships.latest.members }

    /// The members after the entry at `index`. With ``commitIndex``, these are the committed members.
    ///
    /// For an entry that was compacted away, these are the oldest members that the log still knows. A node that has
    /// joined a cluster does not know the members before the first entry that names them (``Membership/isUnknown``).
    public func membership(at index: LogIndex) -> Membership { log.memberships.record(at: index).members }

    /// The nodes that vote, in ascending order.
    public var voters: [NodeID] { membership.voters.map(\.id) }

    /// A view of this node and, if it leads, of its followers.
    public var status: Status {
        Status(
            id: id, isVoter: membership.canElect(ownMember), role: role, term: term, leader: leader,
            firstIndex: firstIndex, lastIndex: lastIndex,
            commitIndex: commitIndex, appliedIndex: appliedIndex, durableIndex: durableIndex,
            snapshotIndex: snapshotIndex, ticks: now,
            peers: progress.indices.filter { progress[$0].member.id != id }.map { peerStatus($0) })
    }

    private func peerStatus(_ position: Int) -> PeerStatus {
        let progress = progress[position]
        let state: PeerStatus.State =
            switch progress.state {
            case .probe: .probe
            case .replicate: .replicate
            case .snapshot: .snapshot
            }
        return PeerStatus(
            id: progress.member.id, isVoter: !progress.isLearner && progress.leavesAt == nil && progress.counts,
            match: progress.match,
            next: progress.next, state: state,
            isRecentlyActive: isRecentlyActive(position))
    }

    func isRecentlyActive(_ position: Int) -> Bool {
        now <= progress[position].lastContact + configuration.electionTicks
    }
}
