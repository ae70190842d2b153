extension Schedule {
    /// The conditions of a whole run: the network, the clocks, and the cluster's configuration.
    package struct Conditions: Equatable, Sendable {
        package var lossPermille = 0
        package var duplicatePermille = 0
        package var latePermille = 0
        /// The drift bound in the cluster's configuration, in parts in 10^9.
        package var rho: Int64 = 500_000
        /// The maximum drift of the clocks, in parts in 10^9. The promise covers up to half of `rho`.
        package var drift: Int64 = 250_000
        package var syncNanoseconds: Int64 = 1_000_000
        /// The maximum number of buckets in a holder's table.
        package var tableCapacity = 4_096
        /// How long after its horizon a tenure may still hand out covered spans, in nanoseconds.
        package var grace: Int64 = 10_000_000_000
        /// The budget of live keys for each range. Near its end, owners refuse new keys.
        package var bucketsPerRange = 65_536
        /// How many bounds of legacy tenures the state of the log keeps for each range.
        package var boundsPerRange = 65_536
        /// Bytes of entries that a node keeps behind its snapshot for followers that lag. With 0, those are sent
        /// snapshots.
        package var retainedBytes = 1 << 20
        /// Whether appends have one entry each, and snapshots come in tiny pieces.
        package var tinyBatches = false
        /// Whether the production log writes and recovers files on each disk. Otherwise a model stands in for it.
        package var logsInFiles = false
        /// The number of embedded clients, which send requests in addition to the nodes' own callers.
        package var clients = 0
        /// How often each node and client asks for several permits, reserves tokens or charges them, per second, until
        /// the faults end. That moves some rules to the log.
        package var gatheringsPerSecond = 0
        /// How often each node is asked for a slot, per second, until the faults end.
        package var slotsPerSecond = 0
        /// How often a node is asked for a linearizable read, per second, until the faults end.
        package var readsPerSecond = 0
        /// Whether the run has probes, and ends with the audit of the second promise.
        package var isAudited = false
        /// Nodes that stay dead when the others have healed; never a majority.
        package var lost: [Int] = []
        /// Machines whose wall clocks leap ahead at each reboot; never a majority.
        package var leapingWallClocks: [Int] = []
        /// The wall clocks' earliest reading at the start, in nanoseconds since 1970, and how much later each may be.
        package var wallStart: Int64 = 1_800_000_000_000_000_000
        package var wallSkew: Int64 = 3_600_000_000_000
        /// Whether keys with quotas are used and changed until the faults end, and audited afterwards.
        package var hasQuotas = false
        /// Whether most of their rules have a journal, with a reader and with callers that undo their calls.
        package var hasJournal = false
        /// Entries after which a node compacts its log.
        package var compactAfterEntries: UInt64 = 50_000
        /// How far any bucket may run ahead in virtual time without a log record, in nanoseconds.
        package var minimumSlack: Int64 = 250_000_000
        /// The maximum number of bounds in one command.
        package var boundsPerCommand = 8_192
        /// Whether Raft uses pre-votes and CheckQuorum.
        package var preVote = true
        package var checkQuorum = true
        /// Heartbeats, elections, detection, request timeouts and isolation, in percent of their defaults.
        package var timingPercent: Int64 = 100
        /// How many misses a second a node needs to get all ranges; nil for the default, which few workloads reach.
        package var minimumMissesOfSoleOwner: UInt32?
        /// If it is set, deciding takes time, and this is the whole load.
        package var flood: Flood?

        package init() {}

        /// Whether entries go to slow disks one at a time. That is a fault which never heals: with a lot to write, a
        /// node lags, loses its ranges, and learns late who owns them.
        package var crawls: Bool { tinyBatches && syncNanoseconds > 5_000_000 }
    }
}
