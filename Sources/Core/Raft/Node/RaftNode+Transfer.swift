/// Giving up leadership on purpose: section 3.10 of the thesis, and for a leader whose disk hangs.
extension RaftNode {
    /// Asks `target` to lead instead of this node, for example before this process stops.
    ///
    /// The target first gets the entries it lacks. Then it stands for election at once, without pre-votes, and the
    /// others vote for it although they still hear from this leader. That takes about two round trips instead of an
    /// election timeout.
    ///
    /// Until then this node refuses proposals with ``ProposalOutcome/Refusal/transferringLeadership``. If it still
    /// leads after ``Configuration/electionTicks``, the transfer has failed: ``transferTarget`` is nil, and proposals
    /// are accepted again. Call this again to make another attempt. A second call for the same target does not extend
    /// the time; one for another target starts over.
    ///
    /// - Parameter target: another voter. By default the follower that is least behind among those heard from lately.
    /// - Returns: whether an attempt is under way: false if this node does not lead, or there is nobody to lead
    ///   instead.
    @discardableResult
    public mutating func transferLeadership(to target: NodeID? = nil) -> Bool {
        guard role == .leader, let target = target ?? transferTarget ?? bestSuccessor,
            target != id, membership.voters.contains(where: { $0.id == target })
        else { return false }
        guard target != transferTarget else { return true }
        transfer = LeadershipTransfer(target: target, deadline: now + configuration.electionTicks)
        askSuccessor()
        return true
    }

    /// The node that this leader has asked to take over, until that succeeds or fails.
    public var transferTarget: NodeID? { transfer?.target }

    /// Stops leading at once, and does not stand for election again until the writes now in flight are durable.
    ///
    /// For a node whose disk does not finish its writes. Such a leader could go on committing with the disks of the
    /// others, but would never apply what it commits. The follower that is least behind is asked to stand for election.
    /// Call it on any node whose disk hangs, whatever its role; calling it again does no harm.
    public mutating func stepDown() {
        standsAfterWrite = durability.lastNumber
        guard role != .follower else { return }
        if role == .leader, let successor = bestSuccessor {
            // Replicate first, so that pending proposals survive this leader's term.
            endBatching()
            if replicationDue { replicate() }
            send(.timeoutNow, to: successor)
        }
        becomeFollower()
    }

    /// The follower with the longest acknowledged log among those heard from within an election timeout. It has every
    /// committed entry.
    private var bestSuccessor: NodeID? {
        let candidates = membership.voters.compactMap { electorate.position(of: $0) }.filter {
            progress[$0].member.id != id && progress[$0].counts && isRecentlyActive($0)
        }
        return candidates.max { progress[$0].match < progress[$1].match }.map { progress[$0].member.id }
    }

    /// Tells the target of a transfer to stand, once it has the whole log. Repeated with each heartbeat, since messages
    /// may be lost.
    mutating func askSuccessor() {
        guard let transfer,
            progress.contains(where: {
                $0.member.id == transfer.target && !$0.isLearner && $0.match == log.lastIndex
            })
        else { return }
        send(.timeoutNow, to: transfer.target)
    }

    /// Called at each tick of a leader.
    mutating func expireTransfer() {
        if let transfer, now >= transfer.deadline { self.transfer = nil }
    }
}

/// A leader's attempt to make another node lead.
struct LeadershipTransfer: Sendable {
    let target: NodeID
    /// The tick at which the attempt times out.
    let deadline: UInt64
}
