/// What a leader knows about one member.
struct Progress: Sendable {
    enum State: Sendable {
        /// The leader does not know yet where the logs agree, and sends one append at a time. It waits for the answer
        /// while `awaiting`, or until an answered heartbeat shows that the follower is there and the append was lost.
        case probe(awaiting: Bool)
        /// The logs agree: appends follow each other without waiting.
        case replicate
        /// The next entry for the follower is no longer in the log, so it gets a snapshot.
        case snapshot(SnapshotTransfer)
    }

    /// The member. If the log does not name its disk, the leader takes the disk from its first answer.
    var member: Member
    /// Whether it is a learner, whose copies do not count towards a majority.
    var isLearner = false
    /// Whether its answers count for the voter at this position. They do not if it has lost the voter's disk.
    var counts = true
    /// The tick until which a removed node still gets the log; nil for members.
    var leavesAt: UInt64?
    /// The follower's durable log equals the leader's up to here.
    var match: LogIndex = 0
    /// The first entry to send next; always above `match`.
    var next: LogIndex
    var state: State = .probe(awaiting: false)
    var inflights: Inflights
    /// When the last message of this term came from it, in ticks.
    var lastContact: UInt64
    /// The last entry when it became a learner, or when it returned with a different disk. Only what it acknowledges
    /// from here on is certainly on its present disk.
    var learnerSince: LogIndex
    /// The commit index that the last append carried.
    var commitSent: LogIndex = 0
    /// The last batched entry that it has proposed.
    var awaited: LogIndex = 0
    /// `match` when the last heartbeat was answered: if it has not moved since, an append may have been lost.
    var matchAtHeartbeat: LogIndex = 0
    /// The newest heartbeat that it answered.
    var heartbeatAnswered: UInt64 = 0
    /// The newest ``RaftNode/heartbeatContext`` from it, until it is taken.
    var context: [UInt8]?

    func with(isLearner: Bool) -> Progress {
        var copy = self
        copy.isLearner = isLearner
        copy.leavesAt = nil
        return copy
    }

    func leaving(at tick: UInt64) -> Progress {
        var copy = self
        copy.leavesAt = leavesAt ?? tick
        return copy
    }

    mutating func probe(from next: LogIndex) {
        self.next = max(next, match + 1)
        state = .probe(awaiting: false)
        inflights.removeAll()
    }

    /// The follower's log is no longer known to equal the leader's after `index`.
    mutating func forgetMatch(beyond index: LogIndex) {
        match = index
        matchAtHeartbeat = 0
        commitSent = 0
    }

    mutating func replicate() {
        next = match + 1
        state = .replicate
        inflights.removeAll()
    }

    mutating func send(_ snapshot: Snapshot, checksum: UInt64) {
        state = .snapshot(SnapshotTransfer(snapshot: snapshot, checksum: checksum))
        inflights.removeAll()
    }
}
