extension RaftNode {
    /// The timing and the limits of a node. All nodes of a cluster should have the same configuration.
    ///
    /// Limits in bytes count entries by their ``Entry/weight``.
    public struct Configuration: Equatable, Sendable {
        /// The shortest election timeout, in ticks. A follower that does not hear from a leader stands for election
        /// after a random time in `electionTicks ..< 2 * electionTicks`. A leader that does not hear from a majority
        /// steps down after `electionTicks`.
        public var electionTicks: UInt64
        /// The time between a leader's heartbeats, in ticks.
        public var heartbeatTicks: UInt64
        /// The largest append, in bytes. A single entry may be larger.
        public var maximumBytesPerAppend = 256 << 10
        /// The maximum number of unacknowledged appends to one follower.
        public var maximumInflightAppends = 64
        /// The maximum size of unacknowledged appends to one follower, in bytes. A single entry may be larger.
        public var maximumInflightBytes = 4 << 20
        /// The maximum size of a leader's uncommitted entries, in bytes. Proposals beyond it are refused. On a
        /// follower, it limits the proposals that are forwarded between two calls of ``RaftNode/takeReady()``.
        public var maximumUncommittedBytes = 16 << 20
        /// The largest payload of a proposal, in bytes.
        public var maximumProposalBytes = 1 << 20
        /// The largest piece of a snapshot in one message, in bytes.
        public var maximumSnapshotChunk = 256 << 10
        /// The largest snapshot that is accepted from a leader, in bytes. It is collected in memory.
        public var maximumSnapshotBytes = 1 << 30
        /// The maximum size of the entries that a compaction keeps although the snapshot includes them, in bytes.
        /// Followers that are a little behind get them instead of the whole snapshot.
        public var maximumRetainedBytes = 1 << 20
        /// Whether the newest snapshot's data stays in memory. If not, the driver must watch
        /// ``RaftNode/needsSnapshot``.
        package var keepsSnapshotState: Bool = true
        /// The maximum number of disk writes in flight. ``RaftNode/takeReady()`` holds back the next one.
        public var maximumWritesInFlight = 16
        /// The maximum number of committed entries in one ``Ready``.
        public var maximumCommittedPerReady = 4096
        /// The maximum number of pending reads on one node. It also limits the reads that a leader queues for all nodes
        /// combined.
        public var maximumWaitingReads = 1024
        /// Whether a node first asks if it could win, so that it does not disturb a working leader (thesis 9.6).
        public var usesPreVote: Bool
        /// Whether a leader without a majority steps down, and followers that hear from a leader ignore candidates
        /// (thesis 6.2, 4.2.3).
        public var checksQuorum: Bool

        /// Defaults that suit ticks of 10 to 100 ms and entries of a few kilobytes.
        public init(
            electionTicks: UInt64 = 10, heartbeatTicks: UInt64 = 2, usesPreVote: Bool = true, checksQuorum: Bool = true
        ) {
            self.electionTicks = electionTicks
            self.heartbeatTicks = heartbeatTicks
            self.usesPreVote = usesPreVote
            self.checksQuorum = checksQuorum
        }

        func checkConsistency() {
            precondition(heartbeatTicks > 0, "heartbeatTicks must be at least 1")
            precondition(electionTicks > heartbeatTicks, "electionTicks must be more than heartbeatTicks")
            precondition(electionTicks < 1 << 32, "electionTicks must fit into 32 bits")
            precondition(
                maximumBytesPerAppend > 0 && maximumInflightAppends > 0 && maximumInflightBytes > 0
                    && maximumProposalBytes > 0
                    && maximumSnapshotChunk > 0 && maximumSnapshotBytes > 0 && maximumRetainedBytes >= 0
                    && maximumWritesInFlight > 0
                    && maximumCommittedPerReady > 0 && maximumWaitingReads > 0,
                "every limit must be positive")
            precondition(
                maximumUncommittedBytes >= maximumProposalBytes + Entry.overhead,
                "maximumUncommittedBytes must have room for one proposal of maximumProposalBytes")
        }
    }
}
