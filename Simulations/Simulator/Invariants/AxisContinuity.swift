import MillraceClusterState
import MillraceLimiterCore
import MillraceNodeRuntime
import Raft

/// No range's axis ever jumps ahead (design, section 4).
///
/// When a tenure begins, its axis reads at most what the last tenure's axis reads at that moment. If no process knows
/// that axis any more, the limit is what a clock can have counted since it was last seen.
///
/// A tenure counts once the log has a stamp of it, from a cover or a release. Only a cover replaces the anchors, so
/// after a release without one, the next tenure may continue either axis. The invariant reads this from the committed
/// entries. A process's anchors do not tell: they are what is being checked.
final class AxisContinuity: Invariant {
    /// A reading of a tenure's axis.
    private struct Reading {
        var epoch: UInt64
        var axis: Int64
        var time: Int64
    }

    /// What the committed entries say about a range.
    private struct Logged {
        var epoch: UInt64 = 0
        /// The parts of this epoch's release.
        var parts: Set<UInt32> = []
        var isReleased = false
        /// The newest epoch with a cover.
        var covered: UInt64 = 0
        /// That epoch, and the later ones with a part of a release.
        var stamped: [UInt64] = []
    }

    /// The first reading of a tenure, and how far that was ahead.
    private struct Beginning {
        var reading: Reading
        var excess: Int64
        var node: Int
    }

    /// The newest tenure that its owner was seen to serve with a cover.
    @exclusivity(unchecked) private var newest: [Reading?] = Array(repeating: nil, count: RangeID.count)
    /// Later tenures, by epoch. A tenure may be covered for less than the interval between two checks.
    @exclusivity(unchecked) private var begun: [[UInt64: Beginning]] = Array(repeating: [:], count: RangeID.count)
    @exclusivity(unchecked) private var logged: [Logged] = Array(repeating: Logged(), count: RangeID.count)
    @exclusivity(unchecked) private var lastEntry: LogIndex = 0
    @exclusivity(unchecked) private var served: PerNode<(incarnation: UInt64, mask: UInt64)> = PerNode()
    /// The log's state without keys. It only tells which tenures an outage has ended.
    private var replica = ReplicatedState()
    private let rho: Int64

    init(rho: Int64) {
        self.rho = rho
        super.init("AxisContinuity", actions: true)
    }

    override func acted(_ node: Int, _ cluster: SimulatedCluster) {
        guard let process = cluster.nodes[node].process else { return }
        while lastEntry < process.vitals.commitIndex {
            lastEntry += 1
            guard let entry = process.runtime.entry(at: lastEntry), entry.kind == .command,
                let command = try? Command(decoding: entry.payload)
            else { continue }
            committed(command, at: cluster.time)
            followOutages(command)
        }
        let mask = process.vitals.served
        let known = served[node].map { $0.incarnation == process.incarnation ? $0.mask : 0 } ?? 0
        served[node] = (process.incarnation, mask)
        for range in RangeMask(mask & ~known) { began(range, at: node, process, cluster) }
    }

    override func looked(_ cluster: SimulatedCluster) {
        for node in cluster.living {
            let now = cluster.nodes[node].clock(at: cluster.time)
            cluster.nodes[node].process!.runtime.forEachCovered(now: now) { range, epoch, axis in
                guard epoch >= newest[range.index]?.epoch ?? 0 else { return }
                newest[range.index] = Reading(epoch: epoch, axis: axis.ns, time: cluster.time)
                if !begun[range.index].isEmpty { begun[range.index] = begun[range.index].filter { $0.key > epoch } }
            }
        }
    }

    private func committed(_ command: Command, at time: Int64) {
        switch command {
        case .assign(let assignments):
            for assignment in assignments where assignment.replaces == logged[assignment.range.index].epoch {
                logged[assignment.range.index] = Logged(
                    epoch: lastEntry, covered: logged[assignment.range.index].covered,
                    stamped: logged[assignment.range.index].stamped)
            }
        case .release(let part) where part.epoch == logged[part.range.index].epoch:
            guard !logged[part.range.index].isReleased else { return }
            logged[part.range.index].parts.insert(part.chunk)
            logged[part.range.index].isReleased = logged[part.range.index].parts.count == Int(part.count)
            stamped(part.range, in: part.epoch, at: time)
        case .covers(let covers, _):
            for cover in covers { covered(cover.range, in: cover.epoch, at: time) }
        default:
            break
        }
    }

    private func followOutages(_ command: Command) {
        switch command {
        case .outage:
            for case .released(let range) in replica.apply(command, at: lastEntry) {
                logged[range.index].isReleased = true
            }
        case .covers(var covers, let request):
            for i in covers.indices { covers[i].bounds = [] }
            _ = replica.apply(.covers(covers, request), at: lastEntry)
        case .release(var part):
            part.tats = []
            _ = replica.apply(.release(part), at: lastEntry)
        case .assign, .members, .upgrade: _ = replica.apply(command, at: lastEntry)
        default: break
        }
    }

    private func covered(_ range: RangeID, in epoch: UInt64, at time: Int64) {
        let i = range.index
        guard epoch != logged[i].covered, epoch == logged[i].epoch, !logged[i].isReleased else { return }
        (logged[i].covered, logged[i].stamped) = (epoch, [])
        stamped(range, in: epoch, at: time)
    }

    private func stamped(_ range: RangeID, in epoch: UInt64, at time: Int64) {
        let i: Int = range.index
        guard logged[i].stamped.last != epoch else { return }
        logged[i].stamped.append(epoch)
        guard let tenure = begun[i][epoch], tenure.excess > 0 else { return }
        violated("range \(range) began \(tenure.excess) ns too far at node \(tenure.node + 1)", at: time)
    }

    private func began(
        _ range: RangeID, at node: Int, _ process: SimulatedNode.Process, _ cluster: SimulatedCluster
    ) {
        guard let axis = axis(of: range, node, cluster) else { return }
        let reading = Reading(epoch: process.runtime.epoch(of: range), axis: axis, time: cluster.time)
        // The first tenure of a range cannot be wrong.
        let last = begun[range.index][logged[range.index].covered]?.reading ?? newest[range.index]
        let stamped: [Reading] = logged[range.index].stamped.compactMap { begun[range.index][$0]?.reading }
        let limits: [Int64] = (last.map { [$0] + stamped } ?? []).map {
            limit(of: range, after: $0, beside: node, cluster)
        }
        let excess: Int64 = axis - (limits.max() ?? axis)
        begun[range.index][reading.epoch] = Beginning(reading: reading, excess: excess, node: node)
    }

    /// The most that the axis of an earlier tenure can read now.
    private func limit(of range: RangeID, after last: Reading, beside node: Int, _ cluster: SimulatedCluster) -> Int64 {
        // A process that still serves under that tenure's epoch knows its axis.
        for other in cluster.living
        where other != node && cluster.nodes[other].process!.runtime.epoch(of: range) == last.epoch {
            if let reading = axis(of: range, other, cluster) { return reading }
        }
        let elapsed = cluster.time - last.time
        return last.axis + elapsed + Int64(Int128(elapsed) * Int128(rho) / 2_000_000_000) + 2
    }

    private func axis(of range: RangeID, _ node: Int, _ cluster: SimulatedCluster) -> Int64? {
        let now = cluster.nodes[node].clock(at: cluster.time)
        return cluster.nodes[node].process?.runtime.axis(of: range, now: now)?.ns
    }
}
