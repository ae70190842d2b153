package import MillraceClusterState
package import MillraceLimiterCore
package import MillraceNodeRuntime
import Raft

extension SimulatedCluster {
    /// The configuration of a cluster and its network.
    package struct Options: Sendable {
        package var nodes = 3
        package var rules: [Rule] = []
        /// The rule whose slots the callers of ``SimulatedCluster/takeSlot(_:rule:key:client:wait:_:)`` take.
        package var slotRule: Rule? { rules.first { $0.concurrency != nil } }
        package var conditions = Schedule.Conditions()
        /// How long a message takes, one way.
        package var delay: ClosedRange<Int64> = 100_000...400_000
        /// How long a write takes to be durable; nil to use the conditions.
        package var syncTime: ClosedRange<Int64>?
        package var outageRefill = OutageRefill.always
        /// Each node's memory for keys, in bytes; nil for no `budget` entry.
        package var keyMemory: Int?
        /// Nil for the default of real nodes.
        package var compactAfterBytes: Int?
        /// Keep every event, not only their hash.
        package var keepsTrace = false
        /// Keep what callers have seen of each request, and the events that a story needs.
        package var keepsRequests: Bool = false
        /// Whether replicas are compared during the run, and each change of an account checks its invariants. The
        /// latter then holds for the whole process.
        var checksStates: Bool = true
        /// The maximum number of events in flight, and of events at a single instant. A few hundred is typical.
        var maximumEvents: Int = 200_000

        package init() {}

        /// How long a write takes to be durable.
        var timeToSync: ClosedRange<Int64> {
            syncTime ?? conditions.syncNanoseconds / 5...max(conditions.syncNanoseconds, 1)
        }

        package var parameters: ClusterParameters {
            var parameters = ClusterParameters()
            parameters.rho = conditions.rho
            parameters.grace = conditions.grace
            parameters.minimumSlack = conditions.minimumSlack
            parameters.bucketsPerRange = conditions.bucketsPerRange
            parameters.boundsPerRange = conditions.boundsPerRange
            return parameters
        }

        /// Sets a node's configuration, except for the limits of its tables.
        func configure(_ configuration: inout NodeConfiguration) {
            configuration.keyMemory = keyMemory
            configuration.compactAfterEntries = conditions.compactAfterEntries
            if let compactAfterBytes { configuration.compactAfterBytes = compactAfterBytes }
            if let misses = conditions.minimumMissesOfSoleOwner { configuration.minimumMissesOfSoleOwner = misses }
            configuration.raft.maximumRetainedBytes = conditions.retainedBytes
            configuration.raft.usesPreVote = conditions.preVote
            configuration.raft.checksQuorum = conditions.checkQuorum
            if conditions.tinyBatches {
                configuration.raft.maximumBytesPerAppend = 1
                configuration.raft.maximumInflightAppends = 2
                configuration.raft.maximumSnapshotChunk = 700
                configuration.raft.maximumCommittedPerReady = 2
            }
        }
    }
}
