/// One node of a Raft cluster, as a value without a clock, network, disk or randomness of its own.
///
/// Comments cite Ongaro and Ousterhout, "In search of an understandable consensus algorithm" (2014), as "the paper",
/// and Ongaro's dissertation of the same year as "the thesis".
///
/// The driver feeds it events (``tick()``, ``step(_:)``, ``propose(_:)``, ``written(_:)``) and carries out what
/// ``takeReady()`` returns. The same events in the same order always give the same results.
///
/// It differs from the paper's figure 2 as follows:
/// - PreVote and CheckQuorum (thesis 9.6, 6.2) are on by default.
/// - Appends leave before the leader's own write is durable (thesis 10.2.1). Its own copy counts towards a commit only
///   after ``written(_:)``, and so does its own vote.
/// - Vote requests leave when the candidate's own vote *and log* are durable. Otherwise a candidate could crash, stand
///   again in the same term with a shorter log, and be elected by late answers to the longer one.
/// - Committed entries are handed out when this node's own copy is durable. So the state machine never runs ahead of
///   its own log.
public struct RaftNode: Sendable {
    /// This node.
    public let id: NodeID
    /// Its timing and its limits.
    public let configuration: Configuration
    // The persistent state of figure 2.
    /// The latest term that this node has heard of.
    public internal(set) var term: Term
    /// The number of this node's disk (``Member/disk``); 0 if the driver does not tell disks apart.
    public internal(set) var disk: UInt64
    var vote: NodeID?
    var log: RaftLog
    var durability: Durability

    // The volatile state of figure 2.
    /// This node's role in the current term.
    public internal(set) var role = Role.follower
    /// The leader of the current term, if this node has heard of it.
    public internal(set) var leader: NodeID?
    /// Entries up to this one are known to be committed.
    public internal(set) var commitIndex: LogIndex
    /// The last entry that was handed out by ``takeReady()`` (or is covered by a snapshot that was).
    public internal(set) var appliedIndex: LogIndex

    // Time, counted in ticks. Deadlines are absolute, so a tick costs only a comparison.
    var now: UInt64 = 0
    var lastLeaderContact: UInt64 = 0
    var electionTimeout: UInt64 = 0
    var electionDeadline: UInt64 = 0
    var heartbeatDeadline: UInt64 = 0
    var quorumDeadline: UInt64 = 0
    var generator: SplitMix64

    // A candidate's state: who has answered what, by position in the electorate.
    var answers: [Bool?] = []
    var preVoteRound: UInt64 = 0

    // A leader's state. It begins with the electorate, in the same order. That includes the leader itself, since its
    // own copies count. The learners follow.
    var progress: [Progress] = []
    var uncommittedBytes = 0
    /// Whether there may be something to send to followers. Appends are only made in ``takeReady()``, so that the
    /// proposals of one batch travel together.
    var replicationDue = false
    /// The entries since the last tick that only their proposers wait for, if no other entry lies between them.
    var batched: ClosedRange<LogIndex>?
    /// Whether a follower waits for a snapshot whose state this node has dropped. Compact the log again.
    package internal(set) var needsSnapshot: Bool = false
    var transfer: LeadershipTransfer?
    /// The first entry of this leader's term, which it appended when it was elected.
    var firstOwnIndex: LogIndex = 0
    var heartbeatSequence: UInt64 = 0
    var catchUpMark = CatchUpMark(lastIndex: 0, now: 0, period: 0)
    /// The voters whose nodes have answered from a different disk than the log names.
    var replacedDisks: [NodeID] = []
    var readRequests: [ReadRequest] = []

    /// What this node has heard about its removal from the cluster.
    var removal: Removal?

    /// This node does not stand for election before this write is durable (``stepDown()``).
    var standsAfterWrite: UInt64 = 0

    // A follower's state.
    /// The log matches the leader's up to this entry, as shown by appends in this term since this node started.
    /// (Committed entries always match.)
    var matchedIndex: LogIndex = 0
    var incoming: IncomingSnapshot?
    /// The acknowledgement to send to the leader of this term; later ones include earlier ones.
    var pendingAcknowledgement: LogIndex?
    var forwardedBytes = 0

    // The reads that this node has asked for, oldest first.
    var reads: [WaitingRead] = []
    var expiredReads: [ReadID] = []
    var lastRead: ReadID

    // What the next Ready brings.
    var outbox: [Message] = []
    var outboxAfterSync: [Message] = []
    var durableSnapshot: Snapshot?

    /// A few bytes that go with every answer to a heartbeat, at most ``maximumContextBytes``. The leader gets the
    /// newest from each node by ``takePeerContexts()``.
    public var heartbeatContext: [UInt8] = [] {
        didSet {
            precondition(
                heartbeatContext.count <= Self.maximumContextBytes,
                "a heartbeat context has at most \(Self.maximumContextBytes) bytes")
        }
    }

    /// Whether this node may use features that older versions lack: entries about members, and messages about reads,
    /// removed nodes and lost disks. During a rolling upgrade, set it to false until no node of the older version is
    /// left.
    ///
    /// While it is false, members cannot change. A node that returns with an empty disk gets the log, but does not
    /// count as a voter until this is true. Older versions cannot say whether they have lost entries, so the leader
    /// also takes a late rejection for that, and probes the follower's log again.
    public var mayChangeMembers = true
    /// While it is true, the newest snapshot's data stays in memory, because the driver could not write it again.
    package var holdsSnapshotState: Bool = false

    private let inPlace = InPlace()

    /// The limit of ``heartbeatContext``.
    public static let maximumContextBytes = 1024

    /// The largest number of voters that a cluster can start with. It can change to ``Member/maximumMembers`` at most.
    public static let maximumVoters = 31

    /// The largest number of learners that a log can name.
    public static let maximumLearners = 31

    /// Indices and sequence numbers at or above this are refused, so that arithmetic on them cannot overflow. At a
    /// billion a second they would last 146 years.
    static let absurd: UInt64 = 1 << 62

    /// How much one message can raise this node's term.
    ///
    /// An election takes tens of milliseconds at least, so no correct node gets this far ahead within a year of
    /// campaigning alone. A term that was adopted can never be taken back. Without this limit, one forged message with
    /// the last possible term would leave no term for the next election, on any node, for good. With it, that takes
    /// billions of them.
    static let maximumTermJump: UInt64 = 1 << 32

    /// How far a snapshot may be ahead of this node's log: nine years at a million entries a second. Any other message
    /// can extend the log only by the entries that it carries.
    static let maximumIndexJump: UInt64 = 1 << 48

    /// A node that starts with the state on its disk.
    ///
    /// - Parameters:
    ///   - id: the number of this node.
    ///   - voters: the members that the cluster started with. If `restored` names members, those are used instead. A
    ///     node that joins a running cluster, or has lost its disk, gets an empty list, and waits until a leader sends
    ///     it the log.
    ///   - configuration: the timing and the limits.
    ///   - restored: the state on the disk. The state machine starts at its snapshot, and gets the committed entries
    ///     after it again.
    ///   - newDisk: a random number for the disk, used if `restored` has none. With 0, a node that lost its data is
    ///     mistaken for its former self, and that can lose committed entries.
    ///   - seed: decides the election timeouts. It should differ between nodes and between starts.
    public init(
        id: NodeID, voters: [NodeID], configuration: Configuration = Configuration(),
        restored: PersistedState = PersistedState(), newDisk: UInt64 = 0, seed: UInt64
    ) {
        configuration.checkConsistency()
        self.id = id
        self.configuration = configuration
        let isNew = voters.isEmpty && restored.snapshot == nil && restored.entries.isEmpty
        disk =
            restored.hardState.disk == 0 ? Member.number(newDisk, beganEmpty: isNew) : restored.hardState.disk
        term = restored.hardState.term
        vote = restored.hardState.vote
        let members = Membership(voters: voters)
        precondition(members.isConsistent, "at most \(Self.maximumVoters) voters, and none named twice")
        log = RaftLog(snapshot: restored.snapshot, entries: restored.entries, members: members)
        // The commit index on the disk is a hint that may be older than the snapshot.
        commitIndex = max(restored.hardState.commit, log.snapshotIndex)
        appliedIndex = log.snapshotIndex
        durability = Durability(
            restored: restored.hardState, lastIndex: log.lastIndex, maximumFlights: configuration.maximumWritesInFlight)
        generator = SplitMix64(seed: seed)
        lastRead = ReadID(node: id, start: SplitMix64.mix(seed), number: 0)
        precondition(log.lastTerm <= term, "the log on the disk has an entry of a later term than the disk's own")
        precondition(commitIndex <= log.lastIndex, "the disk's commit index lies beyond the end of its log")
        drawElectionTimeout()
    }

    // MARK: - Events

    /// Reports that one unit of time has passed. The cost is constant unless something is due.
    public mutating func tick() {
        now += 1
        expireReads()
        dropSnapshotState()
        if role == .leader {
            endBatching()
            expireTransfer()
            catchUpMark.tick(now, lastIndex: log.lastIndex)
            advanceChange()
            dismissRemoved()
            if now >= heartbeatDeadline { broadcastHeartbeat() }
            if configuration.checksQuorum, now >= quorumDeadline { checkQuorum() }
        } else if now >= electionDeadline {
            campaign()
        }
    }

    /// Takes a message from another node.
    ///
    /// Messages may be lost, repeated, delayed and reordered in any way.
    ///
    /// - Throws: if no correct node of this cluster can have sent it.
    public mutating func step(_ message: Message) throws(PeerViolation) {
        try validate(message)
        // Expected if a disk is lost during an upgrade.
        guard !wouldBeMistaken(by: message.sender) else { return }
        if message.term > term {
            guard try adoptTerm(of: message) else { return }
        } else if message.term < term {
            guard answerStale(message) else { return }
        }
        switch message.body {
        case .preVote(let lastIndex, let lastTerm, let round):
            handlePreVote(message, last: (lastTerm, lastIndex), round: round)
        case .preVoteResponse(let granted, let round):
            handlePreVoteResponse(message.sender, granted: granted, round: round)
        case .vote(let lastIndex, let lastTerm, _):
            handleVote(message, last: (lastTerm, lastIndex))
        case .voteResponse(let granted):
            handleVoteResponse(message.sender, granted: granted)
        case .append(let previousIndex, let previousTerm, let commit, let entries):
            try follow(message.from)
            try handleAppend(after: (previousIndex, previousTerm), commit: commit, entries: entries)
        case .appendResponse(let match):
            try handleAppendResponse(message.sender, match: match)
        case .appendRejection(let previousIndex, let hintIndex, let hintTerm):
            handleRejection(message.sender, previousIndex: previousIndex, hint: (hintIndex, hintTerm))
        case .heartbeat(let commit, let sequence):
            try follow(message.from)
            try handleHeartbeat(message.from, commit: commit, sequence: sequence)
        case .heartbeatResponse(let sequence, let context):
            try handleHeartbeatResponse(message.sender, sequence: sequence, context: context)
        case .unmatched(let match):
            handleUnmatched(message.sender, match: match)
        case .snapshotChunk(let chunk):
            try follow(message.from)
            try handleChunk(chunk, from: message.from)
        case .snapshotResponse(let index, let snapshotTerm, let offset, let received):
            try handleSnapshotResponse(
                message.sender, index: index, snapshotTerm: snapshotTerm, offset: offset, received: received)
        case .timeoutNow:
            try follow(message.from)
            standForLeader()
        case .forgotten(let index, let entryTerm, let disk):
            handleForgotten(message.from, entry: (index, entryTerm), on: disk)
        case .removed(let index, let term):
            handleRemoved(since: index, committedTerm: term)
        case .read(let read):
            noteReadRequest(read)
        case .readResponse(let read, let index):
            finishRead(read, at: index)
        case .staleTerm:
            break  // It only brings its term, which was adopted above.
        case .forward(let payload):
            // A forwarded proposal is never forwarded again, since two nodes with different ideas of the leader would
            // send it back and forth. It is not answered either: the proposer tries again anyway if it does not see its
            // entry committed.
            if role == .leader { _ = propose(payload) }
        }
    }

    /// Reports that the writes up to and including `number` are durable.
    public mutating func written(_ number: UInt64) {
        // Reports may come late or twice. A number that was reported before changes nothing.
        durableSnapshot = durability.complete(number) ?? durableSnapshot
        switch role {
        case .leader: acknowledgeOwnLog()
        case .candidate: countOwnVote()
        case .follower, .preCandidate: break
        }
    }

    /// Proposes a command for the log.
    public mutating func propose(_ payload: [UInt8]) -> ProposalOutcome {
        guard payload.count <= configuration.maximumProposalBytes else { return .refused(.tooLarge) }
        let weight = payload.count + Entry.overhead
        if role == .leader {
            guard transfer == nil else { return .refused(.transferringLeadership) }
            guard uncommittedBytes + weight <= configuration.maximumUncommittedBytes else {
                return .refused(.tooManyUncommittedBytes)
            }
            append(kind: .command, payload: payload)
            return .appended(index: log.lastIndex, term: term)
        }
        guard let leader else { return .refused(.noLeader) }
        guard forwardedBytes + weight <= configuration.maximumUncommittedBytes else {
            return .refused(.tooManyUncommittedBytes)
        }
        forwardedBytes += weight
        send(.forward(payload: payload), to: leader)
        return .forwarded(to: leader)
    }

    /// Replaces the log up to the entry `index` by the state machine's `state` after that entry.
    ///
    /// The driver saves the returned snapshot and may then remove the entries that it includes from the disk. Linear in
    /// the size of `state` and in the number of entries kept.
    ///
    /// - Parameter index: at most ``appliedIndex``.
    /// - Returns: the snapshot to persist. Nil if a newer one is there already, or if this node has joined the cluster
    ///   and has not yet applied an entry that names the members. Try again after later entries.
    @discardableResult
    public mutating func compact(through index: LogIndex, state: [UInt8]) -> Snapshot? {
        compact(through: index, state: state, checksum: nil)
    }

    /// Does the same, but a driver may have computed ``Snapshot/checksum(of:)`` on another thread.
    package mutating func compact(through index: LogIndex, state: [UInt8], checksum: UInt64?) -> Snapshot? {
        precondition(index <= appliedIndex, "only applied entries can be compacted, \(index) is not yet")
        let isNew: Bool = index > log.snapshotIndex
        // A snapshot may have arrived from the leader while the state machine wrote this one.
        guard isNew || needsSnapshot && index == log.snapshotIndex, let term = log.term(at: index) else { return nil }
        let members = membership(at: index)
        // A snapshot must name the members, because other nodes may get it in place of their log.
        guard !members.isUnknown else { return nil }
        let snapshot = Snapshot(index: index, term: term, members: members, data: state)
        log.compact(to: snapshot, checksum: checksum, retainedBytes: configuration.maximumRetainedBytes)
        if needsSnapshot { (needsSnapshot, replicationDue) = (false, true) }
        return isNew ? snapshot : nil
    }

    /// Reports that the last messages to `peer` are probably lost, for example because a connection was closed.
    public mutating func unreachable(_ peer: NodeID) {
        guard role == .leader, peer != id else { return }
        for position in progress.indices where progress[position].member.id == peer {
            guard case .replicate = progress[position].state else { continue }
            progress[position].probe(from: progress[position].match + 1)
            // An append would be lost as well. The next answered heartbeat shows that the peer is back.
            progress[position].state = .probe(awaiting: true)
        }
    }

    /// The newest ``heartbeatContext`` from each peer that sent one since the last call, in ascending order of the
    /// peers; empty unless this node leads.
    public mutating func takePeerContexts() -> [(NodeID, [UInt8])] {
        guard role == .leader else { return [] }
        var contexts: [(NodeID, [UInt8])] = []
        for position in progress.indices {
            guard let context = progress[position].context else { continue }
            contexts.append((progress[position].member.id, context))
            progress[position].context = nil
        }
        return contexts
    }

    // MARK: - Common parts

    var electorate: Electorate { log.electorate }

    /// This node with its disk.
    public var ownMember: Member { Member(id: id, disk: disk) }

    mutating func send(_ body: Message.Body, to peer: NodeID) {
        outbox.append(Message(from: id, to: peer, disk: disk, term: term, body: body))
    }

    mutating func sendAfterSync(_ body: Message.Body, to peer: NodeID) {
        outboxAfterSync.append(Message(from: id, to: peer, disk: disk, term: term, body: body))
    }
}
