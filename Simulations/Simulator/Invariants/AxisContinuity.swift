import LimiterCore
import NodeRuntime

/// No range's axis ever jumps ahead (design, section 4).
///
/// When a tenure begins, its axis reads at most what the last tenure's axis reads at that moment. If no process knows
/// that axis any more, the limit is what a clock can have counted since it was last seen. Tenures that could hand out
/// nothing do not count.
final class AxisContinuity: Invariant {
    /// A reading of a tenure's axis.
    private struct Reading {
        var epoch: UInt64
        var axis: Int64
        var time: Int64
    }

    /// The newest tenure with an applied cover. A tenure without one has handed out nothing.
    @exclusivity(unchecked) private var newest: [Reading?] = Array(repeating: nil, count: RangeID.count)
    /// Tenures that have begun but have not yet been seen with a cover, and how far their axes were ahead. A tenure may
    /// be covered for less than the interval between two checks. The first tenure of a range cannot be wrong.
    @exclusivity(unchecked) private var begun: [[UInt64: (reading: Reading, excess: Int64)]] = Array(
        repeating: [:], count: RangeID.count)
    @exclusivity(unchecked) private var served: PerNode<(incarnation: UInt64, mask: UInt64)> = PerNode()
    private let rho: Int64

    init(rho: Int64) {
        self.rho = rho
        super.init("AxisContinuity", actions: true)
    }

    override func acted(_ node: Int, _ cluster: SimulatedCluster) {
        guard let process = cluster.nodes[node].process else { return }
        let mask = process.vitals.served
        let known = served[node].map { $0.incarnation == process.incarnation ? $0.mask : 0 } ?? 0
        served[node] = (process.incarnation, mask)
        guard mask & ~known != 0 else { return }
        for range in RangeID.all where mask & ~known & 1 << UInt64(range.rawValue) != 0 {
            began(range, at: node, process, cluster)
        }
    }

    override func looked(_ cluster: SimulatedCluster) {
        for node in cluster.living {
            let now = cluster.nodes[node].clock(at: cluster.time)
            cluster.nodes[node].process!.runtime.forEachCovered(now: now) { range, epoch, axis in
                note(range, epoch, axis.ns, node, cluster)
            }
        }
    }

    private func began(
        _ range: RangeID, at node: Int, _ process: SimulatedNode.Process, _ cluster: SimulatedCluster
    ) {
        guard let seen = newest[range.index], let axis = axis(of: range, node, cluster) else { return }
        let epoch = process.runtime.epoch(of: range)
        let last = process.runtime.coveredEpoch(of: range).flatMap { begun[range.index][$0]?.reading } ?? seen
        // A process that still serves under the last tenure's epoch knows its axis.
        var ceiling: Int64?
        for other in cluster.living where other != node {
            let runtime = cluster.nodes[other].process!
            if runtime.runtime.epoch(of: range) == last.epoch, let reading = self.axis(of: range, other, cluster) {
                ceiling = reading
            }
        }
        let elapsed = cluster.time - last.time
        let limit = ceiling ?? last.axis + elapsed + Int64(Int128(elapsed) * Int128(rho) / 2_000_000_000) + 2
        let reading = Reading(epoch: epoch, axis: axis, time: cluster.time)
        begun[range.index][epoch] = (reading, axis - limit)
    }

    private func note(_ range: RangeID, _ epoch: UInt64, _ axis: Int64, _ node: Int, _ cluster: SimulatedCluster) {
        guard epoch >= newest[range.index]?.epoch ?? 0 else { return }
        newest[range.index] = Reading(epoch: epoch, axis: axis, time: cluster.time)
        guard !begun[range.index].isEmpty else { return }
        if let tenure = begun[range.index][epoch], tenure.excess > 0 {
            violated("range \(range) began \(tenure.excess) ns too far at node \(node + 1)", at: cluster.time)
        }
        begun[range.index] = begun[range.index].filter { $0.key > epoch }
    }

    private func axis(of range: RangeID, _ node: Int, _ cluster: SimulatedCluster) -> Int64? {
        let now = cluster.nodes[node].clock(at: cluster.time)
        return cluster.nodes[node].process?.runtime.axis(of: range, now: now)?.ns
    }
}
