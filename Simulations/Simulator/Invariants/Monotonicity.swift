import MillraceLimiterCore
import MillraceNodeRuntime
import Raft

/// In one process, the epoch, stamp and floor of a range never decrease. On one disk, acknowledged terms and votes
/// never get lost (design, section 3).
final class Monotonicity: Invariant {
    private struct Seen {
        var incarnation: UInt64
        var applied: UInt64 = 0
        var term: UInt64 = 0
        var epochs: [UInt64] = Array(repeating: 0, count: RangeID.count)
        var floors: [AxisTime] = Array(repeating: .never, count: RangeID.count)
    }

    @exclusivity(unchecked) private var seen: PerNode<Seen> = PerNode()
    /// The highest term on each node's disk, over all its processes.
    @exclusivity(unchecked) private var terms: PerNode<UInt64> = PerNode()

    init() { super.init("Monotonicity") }

    override func replacedDisk(_ node: Int, _ cluster: SimulatedCluster) { terms[node] = nil }

    override func looked(_ cluster: SimulatedCluster) {
        for node in cluster.living {
            let process = cluster.nodes[node].process!
            let durable = cluster.nodes[node].disk.durable.hardState.term
            if durable < terms[node] ?? 0 { violated("the disk of node \(node + 1) has lost a term", at: cluster.time) }
            terms[node] = durable
            let (applied, term) = (process.runtime.appliedIndex, process.vitals.term)
            var now = seen[node] ?? Seen(incarnation: process.incarnation)
            if now.incarnation != process.incarnation { now = Seen(incarnation: process.incarnation) }
            // Nothing else changes unless an entry is applied.
            if now.applied == applied, now.term == term { continue }
            if applied < now.applied || term < now.term {
                violated("node \(node + 1) went back from entry \(now.applied), term \(now.term)", at: cluster.time)
            }
            (now.applied, now.term) = (applied, term)
            // Drop this reference, so that the next write does not copy the array.
            seen[node] = nil
            process.runtime.forEachRange { range, epoch, floor in
                if epoch < now.epochs[range.index] {
                    violated("the epoch of range \(range) went back at node \(node + 1)", at: cluster.time)
                }
                if floor < now.floors[range.index] {
                    violated("the floor of range \(range) went back at node \(node + 1)", at: cluster.time)
                }
                now.epochs[range.index] = epoch
                now.floors[range.index] = floor
            }
            seen[node] = now
        }
    }
}
