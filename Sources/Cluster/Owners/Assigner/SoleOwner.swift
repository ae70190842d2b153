import MillraceBasics

/// Chooses a node that should own all ranges, because nearly all misses happen there.
///
/// A miss is a request that the allowance table cannot decide. It needs no round trip if its node owns the range. Many
/// services send all their requests to one node, as they would with Redis.
///
/// All ranges move together because keys are hashed, so all ranges have the same callers. Only a single busy key could
/// make a range differ, and such a key has allowances. docs/internals/owners.md, "The sole owner", has the thresholds
/// and the costs.
struct SoleOwner: Sendable {
    /// The chosen node; nil while the ranges should be spread evenly.
    private(set) var node: NodeID?
    /// The last tick at which the chosen node had most of the misses.
    private(set) var confirmedAt: UInt64 = 0
    /// The node that has had nearly all misses at every tick since `since`.
    private var candidate: (node: NodeID, since: UInt64)?

    /// Whether a node may be chosen soon. Then no ranges should move, since they might have to move again.
    var hasCandidate: Bool { candidate != nil }

    /// A node needs this many misses a second to be chosen. With fewer, the round trips cost little.
    private let minimumMisses: UInt64
    private let ticksToChoose: UInt64
    /// This is much longer, so that ranges do not move back and forth with every pause of the load.
    private let ticksToDrop: UInt64

    init(minimumMisses: UInt32, detectionTicks: UInt64) {
        self.minimumMisses = UInt64(max(1, minimumMisses))
        ticksToChoose = 2 * detectionTicks
        ticksToDrop = 25 * detectionTicks
    }

    /// Counts a tick. `busiest` is the node with the most misses among those that may get ranges. `total` is the sum
    /// over all living nodes. Both count misses a second.
    mutating func tick(_ tick: UInt64, busiest: (node: NodeID, misses: UInt32)?, total: UInt64) {
        let misses = UInt64(busiest?.misses ?? 0)
        if let busiest, misses >= minimumMisses, 8 * misses >= 7 * total {
            if candidate?.node != busiest.node { candidate = (busiest.node, tick) }
        } else {
            candidate = nil
        }
        // It takes less to stay than to be chosen.
        if busiest?.node == node, 2 * misses >= minimumMisses, 3 * misses >= 2 * total { confirmedAt = tick }
        if tick >= confirmedAt + ticksToDrop { node = nil }
        if node == nil, let candidate, tick >= candidate.since + ticksToChoose {
            node = candidate.node
            confirmedAt = tick
        }
    }

    /// Drops the choice at once, because the node cannot own ranges now or the leader has changed.
    mutating func forget() {
        node = nil
        candidate = nil
    }
}
