/// Elections: section 5.2 and 5.4.1 of the paper; PreVote (thesis 9.6), CheckQuorum (thesis 6.2), and the rule that a
/// follower of a live leader ignores candidates (thesis 4.2.3).
extension RaftNode {
    // MARK: - Campaigns

    /// Stands for election now, or asks for pre-votes first if the configuration says so.
    public mutating func campaign() {
        guard mayStand else { return noticeRemoval() }
        if configuration.usesPreVote {
            startPreVote()
        } else {
            startCampaign()
        }
    }

    /// Reports that a node's process seems to have ended. If it was the leader, the voters skip the election timeout.
    ///
    /// They stand in the order of their ids, so that they do not split the votes. If the leader is still alive, its
    /// next heartbeat restores everything.
    public mutating func processEnded(of node: NodeID) {
        guard role == .follower, leader == node else { return }
        leader = nil
        pendingAcknowledgement = nil
        let predecessors = otherVoters.count { $0 < id && $0 != node }
        electionDeadline = min(electionDeadline, now + 1 + UInt64(predecessors) * configuration.heartbeatTicks)
    }

    /// Stands for election because the leader asked for it. No pre-votes: the others hear from the leader and would
    /// refuse them.
    mutating func standForLeader() {
        if mayStand { startCampaign(isTransfer: true) }
    }

    /// A leader has won already, and a node whose disk hangs could not even vote for itself.
    private var mayStand: Bool {
        role != .leader && isElectable && durability.isComplete(through: standsAfterWrite)
    }

    /// Only voters may stand. If the entry that removes a voter is not committed yet, it still may: perhaps only
    /// removed nodes have that entry, and then nobody else could win (thesis 4.2.2).
    private var isElectable: Bool {
        removedSince == nil
            && (membership.canElect(ownMember) || log.memberships.record(at: commitIndex).members.canElect(ownMember))
    }

    /// Stands for election without pre-votes. Simulations use it to reach more elections.
    package mutating func stand() {
        if mayStand { startCampaign() }
    }

    /// Asks for pre-votes. Nothing has to be durable for that, since a pre-vote promises nothing.
    private mutating func startPreVote() {
        role = .preCandidate
        leader = nil
        pendingAcknowledgement = nil
        drawElectionTimeout()
        preVoteRound = generator.next()
        resetAnswers()
        for peer in otherVoters {
            send(.preVote(lastIndex: log.lastIndex, lastTerm: log.lastTerm, round: preVoteRound), to: peer)
        }
        record(true, from: ownMember)
    }

    private mutating func startCampaign(isTransfer: Bool = false) {
        role = .candidate
        leader = nil
        pendingAcknowledgement = nil
        term += 1
        vote = id
        matchedIndex = 0
        drawElectionTimeout()
        resetAnswers()
        for peer in otherVoters {
            sendAfterSync(
                .vote(lastIndex: log.lastIndex, lastTerm: log.lastTerm, isTransfer: isTransfer), to: peer)
        }
    }

    /// Counts the candidate's vote for itself, once it is durable.
    mutating func countOwnVote() {
        if durability.durableVote == Durability.Ballot(term: term, vote: id) { record(true, from: ownMember) }
    }

    /// The other nodes whose votes count, in ascending order.
    private var otherVoters: [NodeID] {
        var nodes: [NodeID] = []
        for member in electorate.members where member.id != id && member.id != nodes.last { nodes.append(member.id) }
        return nodes
    }

    private mutating func resetAnswers() {
        answers = Array(repeating: nil, count: electorate.members.count)
    }

    private mutating func record(_ granted: Bool, from voter: Member) {
        guard let position = electorate.position(of: voter), answers[position] == nil else { return }
        answers[position] = granted
        switch electorate.outcome(answers) {
        case .open: break
        case .lost: becomeFollower()
        case .won where role == .preCandidate: startCampaign()
        case .won: becomeLeader()
        }
    }

    private mutating func becomeLeader() {
        role = .leader
        leader = id
        incoming = nil
        followMembers()
        uncommittedBytes = commitIndex < log.lastIndex ? log.weight(of: commitIndex + 1...log.lastIndex) : 0
        firstOwnIndex = log.lastIndex + 1
        catchUpMark = CatchUpMark(lastIndex: firstOwnIndex, now: now, period: configuration.electionTicks)
        heartbeatDeadline = now + configuration.heartbeatTicks
        quorumDeadline = now + configuration.electionTicks + 1
        // Entries of earlier terms are only committed together with one of this term (section 5.4.2), so there has to
        // be one.
        append(kind: .noop, payload: [])
        acknowledgeOwnLog()
    }

    // MARK: - Terms

    /// Becomes a follower in the same term, without knowing a leader.
    mutating func becomeFollower() {
        role = .follower
        leader = nil
        pendingAcknowledgement = nil
        progress = []
        transfer = nil
        replacedDisks = []
        readRequests = []
        answers = []
        (batched, needsSnapshot) = (nil, false)
        replicationDue = false
        drawElectionTimeout()
    }

    /// Enters a newer term.
    private mutating func enter(_ newTerm: Term) {
        term = newTerm
        vote = nil
        matchedIndex = 0
        leader = nil
        // It was meant for the old leader, and the new one may replace the acknowledged entries.
        pendingAcknowledgement = nil
        // A follower keeps its deadline. If every candidate moved it, one that cannot win could keep the others from
        // standing.
        if role != .follower { becomeFollower() }
    }

    /// Called for a message of a newer term. Returns whether it is handled any further.
    mutating func adoptTerm(of message: Message) throws(PeerViolation) -> Bool {
        switch message.body {
        case .preVote:
            // A pre-vote changes nothing. If the sender's term is really newer, a later message will show it.
            return true
        case .vote(_, _, isTransfer: false) where configuration.checksQuorum && hearsLeader:
            // Its term is not adopted either, since that would depose the leader as well.
            _ = dismiss(message.from)
            return false
        case .staleTerm where role == .leader && !membership.contains(message.from):
            // A node that was removed still gets the log for a while. It does not decide who leads the others.
            return false
        default:
            guard message.term - term <= Self.maximumTermJump else {
                let previous = term
                // Forged messages can drive the terms of correct nodes far apart. If these nodes adopted nothing from
                // each other, they could never elect a leader again. So each message raises the term by the maximum
                // step.
                enter(term + Self.maximumTermJump)
                throw PeerViolation(
                    .malformed,
                    "node \(message.from) sent term \(message.term), but no election can have led there from term \(previous); "
                        + "check who can reach the nodes' port")
            }
            enter(message.term)
            return true
        }
    }

    /// Called for a message of an older term. Returns whether it is handled like any other.
    mutating func answerStale(_ message: Message) -> Bool {
        switch message.body {
        case .append, .heartbeat, .snapshotChunk, .timeoutNow:
            // Usually the sender was deposed. But it may also lead a majority, while this node is alone in a higher
            // term. Then it has to learn that term, or this node could never follow it (etcd-io/raft,
            // TestFreeStuckCandidateWithCheckQuorum).
            send(.staleTerm, to: message.from)
            return false
        case .vote:
            send(.voteResponse(granted: false), to: message.from)
            return false
        case .preVote, .forward, .read, .readResponse, .removed:
            return true
        case .preVoteResponse:
            // It may come from a node in a lower term. If it did not count, a node with a higher term than all others
            // and the only log that can win could never stand again (etcd #8501). Old answers are recognised by their
            // round.
            return true
        case .voteResponse, .appendResponse, .appendRejection, .heartbeatResponse, .snapshotResponse,
            .unmatched, .forgotten, .staleTerm:
            // An answer to something from an earlier term.
            return false
        }
    }

    /// Follows the sender, which leads this term.
    mutating func follow(_ sender: NodeID) throws(PeerViolation) {
        if let leader, leader != sender {
            throw PeerViolation(
                .twoLeaders,
                "nodes \(leader) and \(sender) both lead term \(term); "
                    + "check that no two nodes share an id and that no node's data was reset")
        }
        if role != .follower { becomeFollower() }
        leader = sender
        lastLeaderContact = now
        electionDeadline = now + electionTimeout
    }

    // MARK: - Votes

    private func isUpToDate(_ last: (term: Term, index: LogIndex)) -> Bool {
        last >= (log.lastTerm, log.lastIndex)
    }

    /// Whether this node leads, or has heard from the leader within the shortest election timeout.
    private var hearsLeader: Bool {
        role == .leader || (leader != nil && now < lastLeaderContact + configuration.electionTicks)
    }

    mutating func handlePreVote(_ message: Message, last: (term: Term, index: LogIndex), round: UInt64) {
        let granted = message.term >= term && !hearsLeader && isUpToDate(last)
        if granted || !dismiss(message.from) {
            send(.preVoteResponse(granted: granted, round: round), to: message.from)
        }
    }

    mutating func handlePreVoteResponse(_ voter: Member, granted: Bool, round: UInt64) {
        // Answers to an earlier attempt do not count.
        guard role == .preCandidate, round == preVoteRound else { return }
        record(granted, from: voter)
    }

    mutating func handleVote(_ message: Message, last: (term: Term, index: LogIndex)) {
        let free = vote == nil && leader == nil
        guard free || vote == message.from, isUpToDate(last) else {
            if !dismiss(message.from) { send(.voteResponse(granted: false), to: message.from) }
            return
        }
        vote = message.from
        electionDeadline = now + electionTimeout
        sendAfterSync(.voteResponse(granted: true), to: message.from)
    }

    mutating func handleVoteResponse(_ voter: Member, granted: Bool) {
        // This node has already won or given up.
        guard role == .candidate else { return }
        let isFirstRefusal = !granted && !answers.contains(false)
        record(granted, from: voter)
        // A majority had promised its votes a moment ago, so another candidate was about as fast. If it wins, its first
        // heartbeat comes long before the retry. If nobody wins, both try again after different delays, and the cluster
        // does not stay without a leader for another full timeout.
        if isFirstRefusal, configuration.usesPreVote {
            electionDeadline = min(electionDeadline, now + drawRetryDelay())
        }
    }

    // MARK: - Time

    /// Whether this follower has missed two heartbeats of its leader, so that an election may be near.
    package var missesHeartbeats: Bool {
        role == .follower && now - lastLeaderContact > 2 * configuration.heartbeatTicks
    }

    mutating func drawElectionTimeout() {
        electionTimeout = configuration.electionTicks + generator.next(below: configuration.electionTicks)
        electionDeadline = now + electionTimeout
    }

    private mutating func drawRetryDelay() -> UInt64 {
        configuration.heartbeatTicks
            + generator.next(below: configuration.electionTicks - configuration.heartbeatTicks)
    }

    /// Steps down if this leader did not hear from a majority within `electionTicks`. Clients should not wait for a
    /// leader that cannot commit, and the other nodes may elect one that can.
    mutating func checkQuorum() {
        let heardFrom = majority { [ownMember, now] in $0.member == ownMember ? now : $0.lastContact }
        quorumDeadline = heardFrom + configuration.electionTicks + 1
        if now >= quorumDeadline { becomeFollower() }
    }
}
