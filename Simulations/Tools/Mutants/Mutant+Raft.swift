extension Mutant {
    private static let disks = "Sources/Core/Raft/Node/RaftNode+Disks.swift"
    private static let durability = "Sources/Core/Raft/Log/Durability.swift"
    private static let election = "Sources/Core/Raft/Node/RaftNode+Election.swift"
    private static let raftNode = "Sources/Core/Raft/Node/RaftNode.swift"
    private static let members = "Sources/Core/Raft/Node/RaftNode+Members.swift"
    private static let quorum = "Sources/Core/Raft/Members/Quorum.swift"
    private static let replication = "Sources/Core/Raft/Node/RaftNode+Replication.swift"
    private static let snapshots = "Sources/Core/Raft/Node/RaftNode+Snapshots.swift"

    /// "Paper" is "In Search of an Understandable Consensus Algorithm", "thesis" is Diego Ongaro's.
    static let raft: [Mutant] = durablePromises + elections + replicatedEntries + installedSnapshots + memberChanges

    // MARK: - Promises that must be durable

    private static let durablePromises: [Mutant] = [
        Mutant(
            "raft.votes-before-durable",
            "A vote is sent before it is on the disk (paper, section 5.2 and figure 2).",
            .insert(
                "if case .voteResponse = body { return send(body, to: peer) }",
                before: "outboxAfterSync.append(Message(", in: raftNode)),
        Mutant(
            "raft.acknowledges-before-sync",
            "An append is acknowledged before it is on the disk (paper, figure 2).",
            .insert(
                "if case .appendResponse = body { return send(body, to: peer) }",
                before: "outboxAfterSync.append(Message(", in: raftNode)),
        Mutant(
            "raft.campaigns-before-durable",
            "A candidate asks for votes before its own vote and log are on the disk.",
            .insert(
                "if case .vote = body { return send(body, to: peer) }",
                before: "outboxAfterSync.append(Message(", in: raftNode)),
        Mutant(
            "raft.counts-unwritten-entries",
            "A leader counts its own entries before it has written them (thesis, section 10.2.1).",
            .expression("durability.durableIndex", becomes: "log.lastIndex", in: replication)),
        Mutant(
            "raft.forgets-vote",
            "A node forgets its vote when it restarts (paper, figure 2: `votedFor` is persistent).",
            .expression("restored.hardState.vote", becomes: "nil", in: raftNode)),
        Mutant(
            "raft.trusts-replaced-writes",
            "A write that ends after its entries were replaced counts for the new entries (openraft #1960).",
            .remove(
                """
                for flight in flights.indices { flights[flight].lastIndex = min(flights[flight].lastIndex, index - 1) }
                """, in: durability)),
        Mutant(
            "raft.commit-ahead-of-disk",
            "The commit index on the disk covers entries that may not be on it.",
            .expression("min(state.commit, durableIndex)", becomes: "state.commit", in: durability)),
    ]

    // MARK: - Elections

    private static let elections: [Mutant] = [
        Mutant(
            "raft.votes-for-shorter-logs",
            "A candidate gets a vote although its log is behind the voter's (paper, section 5.4.1).",
            .expression("last >= (log.lastTerm, log.lastIndex)", becomes: "true", in: election)),
        Mutant(
            "raft.compares-lengths-only",
            "Voters compare the lengths of logs, and not their last terms (paper, section 5.4.1).",
            .expression(
                "last >= (log.lastTerm, log.lastIndex)", becomes: "last.index >= log.lastIndex", in: election)),
        Mutant(
            "raft.votes-twice",
            "A node votes for two candidates in one term (paper, section 5.2).",
            .expression("free || vote == message.from", becomes: "true", in: election)),
        Mutant(
            "raft.minority-elects",
            "Half of the voters, rounded down, elect a leader (paper, section 5.2).",
            .expression("granted >= size", becomes: "granted >= members / 2", in: quorum)),
        Mutant(
            "raft.counts-stale-votes",
            "A candidate counts votes of an earlier term (paper, section 5.1).",
            .insert(
                "if case .voteResponse = message.body { return true }",
                before: "switch message.body { case .append, .heartbeat,", in: election)),
        Mutant(
            "raft.deaf-to-lower-terms",
            """
            Pre-votes and their answers are ignored if their term is lower: a node that is ahead of the others in its term can \
            never stand for election, and those behind never learn its term (etcd #8501, #10355).
            """,
            .insert(
                """
                switch message.body {
                case .preVote, .preVoteResponse: return false
                default: break
                }
                """,
                before: "switch message.body { case .append, .heartbeat,", in: election)),
        Mutant(
            "raft.silent-to-old-leaders",
            """
            A leader of a lower term is not told the new term: with CheckQuorum it never reaches the node that is ahead \
            (etcd-io/raft, TestFreeStuckCandidateWithCheckQuorum).
            """,
            .remove("send(.staleTerm, to: message.from)", in: election)),
    ]

    // MARK: - Replication

    private static let replicatedEntries: [Mutant] = [
        Mutant(
            "raft.commits-old-terms",
            "A leader commits an entry of an earlier term by counting its copies (paper, section 5.4.2 and figure 8).",
            .expression("log.term(at: reached) == term", becomes: "true", in: replication)),
        Mutant(
            "raft.minority-commits",
            "Half of the voters, rounded down, commit an entry (paper, section 5.3; openraft #1802).",
            .expression("supporters >= size", becomes: "supporters >= members / 2", in: quorum)),
        Mutant(
            "raft.counts-stale-acks",
            "A leader counts acknowledgements of an earlier term (raft-rs #557, openraft #1500).",
            .insert(
                "if case .appendResponse = message.body { return true }",
                before: "switch message.body { case .append, .heartbeat,", in: election)),
        Mutant(
            "raft.follows-old-leader",
            "A follower takes entries from a leader that has been deposed (paper, section 5.1).",
            .insert(
                "if case .append = message.body { return true }",
                before: "switch message.body { case .append, .heartbeat,", in: election)),
        Mutant(
            "raft.unclamped-heartbeats",
            "A heartbeat's commit index goes beyond what the follower is known to have.",
            .expression("min(commitIndex, progress[position].match)", becomes: "commitIndex", in: replication)),
        Mutant(
            "raft.commits-unmatched",
            """
            A follower commits entries behind those that an append has just confirmed (paper, figure 2: "index of last new \
            entry"). With our leader this does no harm, since its appends always start where the logs part. So the leader \
            changes too: it steps back one entry further than it must, as any leader may.
            """,
            .expression("min(commit, lastNew)", becomes: "min(commit, log.lastIndex)", in: replication),
            .expression("agreed + 1", becomes: "max(agreed, 1)", in: replication)),
        Mutant(
            "raft.truncates-matching",
            "An append removes entries that agree with it, and with them those that a later append has brought.",
            .expression(
                "$0.index >= log.baseIndex && log.term(at: $0.index) != $0.term",
                becomes: """
                    $0.index >= log.baseIndex && log.term(at: $0.index) != $0.term || $0.index > commitIndex
                    """, in: replication)),
        Mutant(
            "raft.never-probes-again",
            "A probe that was lost is never sent again (etcd #10308, #1828, etcd-io/raft #31).",
            .remove("progress[position].state = .probe(awaiting: false) replicationDue = true", in: replication)),
        Mutant(
            "raft.trusts-own-tail",
            "After a restart, a node applies a heartbeat's commit index to whatever its log contains (decision 10).",
            .expression("max(matchedIndex, commitIndex)", becomes: "log.lastIndex", in: replication)),
        Mutant(
            "raft.ignores-lost-logs",
            "A leader goes on counting the copies on a disk that was replaced (decision 10).",
            .expression("match < progress[position].match", becomes: "false", in: replication)),
    ]

    // MARK: - Snapshots

    private static let installedSnapshots: [Mutant] = [
        Mutant(
            "raft.adopts-old-snapshots",
            "A snapshot from before the commit index takes the state back (openraft #1808, #1892).",
            .expression("chunk.index <= commitIndex", becomes: "false", in: snapshots),
            .expression("log.term(at: chunk.index) == chunk.term", becomes: "false", in: snapshots)),
        Mutant(
            "raft.snapshots-drop-log",
            "A snapshot replaces a log that agrees with it and reaches further (paper, section 7).",
            .expression("log.term(at: chunk.index) == chunk.term", becomes: "false", in: snapshots)),
    ]

    // MARK: - Members

    private static let memberChanges: [Mutant] = [
        Mutant(
            "raft.lost-disks-vote",
            "A node with an emptied disk votes and acknowledges as if it remembered (decision 16).",
            .expression(
                "(disk == other.disk || disk == 0 && other.disk & Member.beganEmpty == 0)", becomes: "true",
                in: "Sources/Core/Raft/Members/Member.swift")),
        Mutant(
            "raft.new-voters-commit",
            "While the voters change, a majority of the new ones commits (paper, section 6).",
            .expression(
                "min(inside, Quorum(members: outgoing.count).reached { value(outgoing[$0]) })", becomes: "inside",
                in: "Sources/Core/Raft/Members/Electorate.swift")),
        Mutant(
            "raft.new-voters-elect",
            "While the voters change, a majority of the new ones elects a leader (paper, section 6).",
            .expression(
                "[voters, outgoing].filter { !$0.isEmpty }", becomes: "[voters]",
                in: "Sources/Core/Raft/Members/Electorate.swift")),
        Mutant(
            "raft.learners-vote-at-once",
            "A new node votes before it has got the log (thesis, section 4.2.1).",
            .insert(
                """
                if isNew {
                    ready += 1
                    voters.append(progress[position].member)
                    continue
                }
                """, before: "if isNew, !isReady ||", in: members)),
        Mutant(
            "raft.counts-earlier-disks",
            "A node that was removed, emptied and added again votes because of what its lost disk had (decision 16).",
            .expression("progress[position].match < progress[position].learnerSince", becomes: "false", in: members)),
        Mutant(
            "raft.promotes-stand-ins",
            "An empty folder becomes a voter although the volume that it stood in for is back.",
            .expression("oldDiskIsBack(of: progress[position])", becomes: "false", in: members),
            regression: "remounted-volume-loses-its-vote.yaml"),
        Mutant(
            "raft.overlapping-steps",
            "The next step of a change begins before the one before is committed (paper, section 6).",
            .expression("log.memberships.latest.index <= commitIndex", becomes: "true", in: members)),
        Mutant(
            "raft.removed-leader-stays",
            "A leader that was removed goes on leading (paper, section 6).",
            .remove("stepDown()", in: members)),
        Mutant(
            "raft.removed-nodes-stand",
            "Removed nodes and learners stand for election (thesis, section 4.2.3).",
            .expression(
                """
                removedSince == nil
                && (membership.canElect(ownMember) || log.memberships.record(at: commitIndex).members.canElect(ownMember))
                """, becomes: "!membership.isUnknown", in: election)),
        Mutant(
            "raft.old-disks-keep-numbers",
            "A node with an older copy of its disk keeps the disk's number, so nobody can count on its answers (decision 16).",
            .remove("self.disk = Member.number(generator.next() | 1, beganEmpty: true)", in: disks)),
        Mutant(
            "raft.reads-without-heartbeats",
            "A leader answers reads without asking whether it still leads (thesis, section 6.4).",
            .expression(
                "$0.round.map { $0 <= confirmed } ?? false", becomes: "true",
                in: "Sources/Core/Raft/Node/RaftNode+Reads.swift")),
        Mutant(
            "raft.reads-before-first-commit",
            "A new leader answers reads before it has committed an entry of its own term (thesis, section 6.4).",
            .expression(
                "max(commitIndex, firstOwnIndex)", becomes: "commitIndex",
                in: "Sources/Core/Raft/Node/RaftNode+Reads.swift")),
    ]
}
