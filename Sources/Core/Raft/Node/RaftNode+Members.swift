/// Membership changes: section 6 of the paper, section 4 of the thesis.
///
/// The target membership is in the log, and each leader works towards it one step at a time
/// (`Membership+Changes.swift`). A voter whose disk was lost or replaced is a different member, so the leader
/// automatically replaces it in the same way.
extension RaftNode {
    /// Makes `roster` the members of the cluster. Only the leader can do this.
    ///
    /// New voters first get the log, and do not vote before they have caught up. So a slow or dead one does no harm.
    /// Then all voters change at once. Each step takes a tick and a commit. During a change, another call replaces the
    /// target, unless the voters are already changing.
    public mutating func change(to roster: Roster) -> ChangeOutcome {
        guard role == .leader else { return .refused(.notLeader) }
        guard mayChangeMembers else { return .refused(.notAllowed) }
        guard roster.isPossible, roster.voters.count + roster.learners.count <= Member.maximumMembers else {
            return .refused(.impossible)
        }
        guard !membership.isJoint else { return .refused(.changingVoters) }
        guard hasCommittedInTerm, transfer == nil else { return .refused(.notReady) }
        append(membership.firstStep(to: roster))
        return .appended(index: log.lastIndex, term: term)
    }

    /// The entry that removed this node from the cluster, or nil if the node knows of none. A removed node never stands
    /// for election, and its process can stop.
    public var removedSince: LogIndex? {
        // If the log has a newer membership that includes this node, the node was added again.
        guard let removal, removal.known == log.memberships.latest || !membership.contains(id) else { return nil }
        return removal.index
    }

    /// Whether this node runs on a new disk, and the cluster still counts on the earlier one. Until the leader has
    /// replaced it, the cluster is one vote short.
    public var isReplacingDisk: Bool {
        mayChangeMembers && log.memberships.record(at: commitIndex).members.namesEarlierDisk(of: ownMember)
    }

    // MARK: - The leader's next step

    /// A leader only knows that older entries are committed once one of its own is (section 5.4.2).
    private var hasCommittedInTerm: Bool { commitIndex >= firstOwnIndex }

    /// Takes the next step of a change if the one before is committed. Called at each tick, and when entries are
    /// committed.
    mutating func advanceChange() {
        guard role == .leader, mayChangeMembers, hasCommittedInTerm, transfer == nil,
            log.memberships.latest.index <= commitIndex, let next = nextMembership
        else { return }
        append(next)
    }

    private var nextMembership: Membership? {
        if membership.isJoint { return membership.settled }
        if let known = membershipWithNewlyKnownDisks { return known }
        if let node = membership.learners.first(where: { keepsDisk($0) }) { return membership.keepingDisk(of: node) }
        if let node = replacedDisks.first(where: { !membership.learners.contains($0) }) {
            return membership.replacingDisk(of: node)
        }
        guard let wanted = membership.wanted else { return nil }
        if let voters = caughtUpVoters(wanted.voters) { return membership.joint(with: voters) }
        // A new node may never come. A voter with a new disk must not wait for it, or the cluster stays a vote short.
        let current = membership.voters.map(\.id)
        guard membership.learners.contains(where: current.contains) else { return nil }
        return caughtUpVoters(current).map { membership.joint(with: $0) }
    }

    /// The log names each voter's disk as soon as the leader knows it. From then on, no other disk can vote for the
    /// node.
    private var membershipWithNewlyKnownDisks: Membership? {
        let members = electorate.members
        let isNewlyKnown = { [progress] (position: Int) in
            members[position].disk == 0 && progress[position].member.disk > 0 && progress[position].counts
        }
        guard members.indices.contains(where: isNewlyKnown) else { return nil }
        var known = membership
        known.voters = known.voters.map { voter in
            electorate.position(of: voter).flatMap { isNewlyKnown($0) ? progress[$0].member : nil } ?? voter
        }
        return known
    }

    /// Whether a late message from an earlier disk has made a voter's disk look replaced: the voter still answers from
    /// it.
    private func keepsDisk(_ node: NodeID) -> Bool {
        let places = progress.indices.filter { progress[$0].member.id == node }
        return places.contains { !progress[$0].isLearner && isRecentlyActive($0) }
            && !places.contains { progress[$0].isLearner && isRecentlyActive($0) }
    }

    /// Whether the disk that a learner would replace has acknowledged its own replacement. This happens when a volume
    /// is mounted late. The empty folder that stood in for it is then gone, and must not become a voter.
    private func oldDiskIsBack(of learner: Progress) -> Bool {
        progress.indices.contains { position in
            let voter = progress[position]
            return voter.member.id == learner.member.id && !voter.isLearner && voter.match >= learner.learnerSince
                && isRecentlyActive(position)
        }
    }

    /// These nodes as voters, with their disks; nil until all new ones and a majority have caught up.
    private func caughtUpVoters(_ nodes: [NodeID]) -> [Member]? {
        var voters: [Member] = []
        var ready = 0
        for node in nodes {
            let isNew = membership.learners.contains(node)
            guard let position = progress.firstIndex(where: { $0.member.id == node && $0.isLearner == isNew }) else {
                return nil
            }
            let isReady = node == id || (isRecentlyActive(position) && progress[position].match >= catchUpMark.index)
            // What it acknowledged before it became a learner may have been on a disk that it has lost.
            if isNew, !isReady || progress[position].match < progress[position].learnerSince { return nil }
            if isNew, oldDiskIsBack(of: progress[position]) { return nil }
            // A node that has just died still looks active, but it has not acknowledged the last step.
            if isReady, node == id || progress[position].match >= log.memberships.latest.index { ready += 1 }
            voters.append(progress[position].member)
        }
        return Quorum(members: voters.count).outcome(granted: ready, refused: 0) == .won ? voters : nil
    }

    private mutating func append(_ members: Membership) {
        append(kind: .members, payload: members.encoded)
        followMembers()
    }

    // MARK: - The leader's followers

    /// Keeps what is known about members that stay. Nodes that were removed still get the log for a while, so that they
    /// learn of their removal.
    mutating func followMembers() {
        let before = progress
        let voters = electorate.members.map { member in
            before.first { member.includes($0.member) } ?? newProgress(of: member)
        }
        let learners = membership.learners.map { node in
            // A voter that is also a learner has a new disk, about which nothing is known.
            let known = before.first {
                $0.member.id == node && ($0.isLearner || !electorate.members.contains { $0.id == node })
            }
            guard var known else { return newProgress(of: Member(id: node)) }
            // Its disk may have been replaced while it was not a learner.
            if !known.isLearner || known.leavesAt != nil { known.learnerSince = log.lastIndex }
            return known
        }
        let leaving = before.filter { $0.member.id != id && !membership.contains($0.member.id) }
        progress =
            voters.map { $0.with(isLearner: false) } + learners.map { $0.with(isLearner: true) }
            + leaving.map { $0.leaving(at: now + 2 * configuration.electionTicks) }
        let members = membership
        replacedDisks.removeAll { members.learners.contains($0) || !members.contains($0) }
    }

    func newProgress(of member: Member) -> Progress {
        Progress(
            member: member.includes(ownMember) ? ownMember : member, next: log.lastIndex + 1,
            inflights: Inflights(
                maximumAppends: configuration.maximumInflightAppends,
                maximumBytes: configuration.maximumInflightBytes),
            lastContact: now, learnerSince: log.lastIndex)
    }

    /// The largest value that a majority has reached. A voter whose answers do not count has reached nothing.
    func majority(_ value: (Progress) -> UInt64) -> UInt64 {
        electorate.reached { [progress] in progress[$0].counts ? value(progress[$0]) : 0 }
    }

    /// The position of the follower that sent an answer, or nil if the answer does not count.
    mutating func recognise(_ sender: Member) -> Int? {
        // A learner may have any disk. A voter that has lost its disk is replaced as soon as members can change.
        if let position = progress.firstIndex(where: {
            ($0.member.includes(sender) || ($0.isLearner && $0.member == Member(id: sender.id)))
                && ($0.counts || !mayChangeMembers)
        }) {
            // From now on, only answers from this disk count.
            progress[position].member.disk = sender.disk
            return position
        }
        if let position = progress.indices.first(where: {
            progress[$0].member.id == sender.id && progress[$0].leavesAt == nil
                && (progress[$0].isLearner || (!mayChangeMembers && electorate.members[$0].disk == 0))
        }) {
            // Nodes of older versions do not name their disks.
            guard sender.disk != 0 else { return position }
            // A learner has promised nothing, so it can start again with another disk. A voter has made promises. If
            // its disk began empty, it gets the log, and the others must decide without it until members can change.
            let isLearner = progress[position].isLearner
            progress[position] = newProgress(of: sender).with(isLearner: isLearner)
            progress[position].counts = isLearner || electorate.members[position].includes(sender)
            replicationDue = true
            return position
        }
        if sender.disk != 0, membership.contains(sender.id), !replacedDisks.contains(sender.id) {
            replacedDisks.append(sender.id)
        }
        return nil
    }

    // MARK: - Leaving

    /// Notifies removed nodes once they have the entry that removes them. Called at each tick.
    mutating func dismissRemoved() {
        guard let last = progress.last, last.leavesAt != nil else { return }
        let removal = log.memberships.latest.index
        guard removal <= commitIndex else { return }
        for follower in progress where follower.leavesAt != nil && follower.match >= removal {
            send(.removed(since: removal, term: lastCommittedTerm), to: follower.member.id)
        }
        progress.removeAll { $0.leavesAt.map { $0 <= now } ?? false || ($0.leavesAt != nil && $0.match >= removal) }
    }

    /// A leader that was removed leads until that is committed, since nobody else could commit it before (section 6).
    mutating func leaveIfRemoved() {
        let latest = log.memberships.latest
        guard role == .leader, latest.index <= commitIndex, !latest.members.canElect(ownMember) else { return }
        dismissRemoved()
        // It may stay as a learner.
        if !latest.members.contains(id) { removal = Removal(index: latest.index, known: latest) }
        stepDown()
    }

    /// The entry that removed `node`, if this node knows that it was removed.
    private func removal(of node: NodeID) -> LogIndex? {
        let committed = log.memberships.record(at: commitIndex)
        guard !committed.members.isUnknown, !committed.members.contains(node), !membership.contains(node) else {
            return nil
        }
        return committed.index
    }

    /// Tells a candidate that it was removed from the cluster. Returns false if it was not, as far as this node knows.
    mutating func dismiss(_ candidate: NodeID) -> Bool {
        guard mayChangeMembers, let index = removal(of: candidate) else { return false }
        send(.removed(since: index, term: lastCommittedTerm), to: candidate)
        return true
    }

    private var lastCommittedTerm: Term { log.term(at: commitIndex) ?? 0 }

    mutating func handleRemoved(since index: LogIndex, committedTerm: Term) {
        let latest = log.memberships.latest
        // A newer membership in this node's log means that the node was added again. The exception is an uncommitted
        // entry of an earlier term than the sender's last commit, which can never be committed.
        // An entry that has gone into a snapshot has no term here, and is committed.
        let isDoomed = log.term(at: latest.index).map { $0 < committedTerm } ?? false
        guard role != .leader, index >= latest.index || isDoomed else { return }
        removal = Removal(index: index, known: latest)
        if role != .follower { becomeFollower() }
    }

    /// Called when the leader is silent. The log may show that this node was removed.
    mutating func noticeRemoval() {
        if let index = removal(of: id), log.memberships.named(id, before: index) {
            removal = Removal(index: index, known: log.memberships.latest)
        }
    }
}

/// What a node has heard about its removal from the cluster.
struct Removal: Sendable {
    /// The entry that removed it.
    let index: LogIndex
    /// The newest members in its log at that time.
    let known: MembershipHistory.Record
}
