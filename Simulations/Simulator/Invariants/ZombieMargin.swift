import MillraceClusterState
import MillraceLimiterCore
import MillraceNodeRuntime
import MillraceOwners

/// Two tenures of one range hand out spans that are separated by the drift of their clocks (design, section 3: `margin
/// = 2 rho (horizon + grace)`).
///
/// If an earlier tenure handed out spans ahead of its axis, a new tenure's spans begin at least one margin after them,
/// unless the range was given back. A process that still hands out spans under an earlier epoch lags the new axis by at
/// most the margin.
final class ZombieMargin: Invariant {
    private struct Bucket {
        var epoch: UInt64
        /// The latest end of a span that was handed out in this epoch, and in earlier ones.
        var end: Int64
        var earlier: Int64
        /// Where this epoch may begin.
        var free: Int64 = .min
        /// The first span of this epoch, until it is judged. One event may report its spans in any order.
        var first: First?
    }

    private struct First {
        var at: Int64
        var node: Int
        var start: Int64
        var axis: Int64
        /// The range's stamp in the log. If a bucket was full at that time, earlier tenures do not matter to it.
        var stamp: Int64
    }

    @exclusivity(unchecked) private var buckets: [BucketID: Bucket] = [:]

    @exclusivity(unchecked) private var served: PerNode<UInt64> = PerNode()
    /// The epochs of ranges that were given back. They cannot go on unnoticed.
    @exclusivity(unchecked) private var released: Set<UInt64> = []

    init() { super.init("ZombieMargin", actions: true, admissions: true) }

    override func acted(_ node: Int, _ cluster: SimulatedCluster) {
        guard let process = cluster.nodes[node].process, served[node] != process.vitals.served else { return }
        let lost = (served[node] ?? 0) & ~process.vitals.served & process.runtime.releasing
        served[node] = process.vitals.served
        for range in RangeID.all where lost & 1 << UInt64(range.rawValue) != 0 {
            released.insert(process.runtime.epoch(of: range))
        }
    }

    override func ownerLent(_ loan: Owner.LentAllowance, by node: Int, _ cluster: SimulatedCluster) {
        note(loan.id, loan.range, loan.epoch, (loan.start.ns, loan.end.ns), by: node, cluster)
    }

    override func ownerAdmitted(
        _ admission: Owner.Admission, at time: Int64, by node: Int, _ cluster: SimulatedCluster
    ) {
        guard let range = cluster.books.range(of: admission.id) else { return }
        let start = admission.start.ns
        note(admission.id, range, admission.epoch, (start, start + admission.time), by: node, cluster)
    }

    /// Judges a span that a node has handed out.
    private func note(
        _ id: BucketID, _ range: RangeID, _ epoch: UInt64, _ span: (start: Int64, end: Int64), by node: Int,
        _ cluster: SimulatedCluster
    ) {
        guard let process = cluster.nodes[node].process else { return }
        let (start, end) = span
        let margin = cluster.parameters.margin
        judgeZombie(range, epoch, margin, node, process, cluster)
        guard !cluster.books.reusesSpans(of: id) else {
            buckets[id] = nil
            return
        }
        guard var bucket = buckets[id] else {
            buckets[id] = Bucket(epoch: epoch, end: end, earlier: .min)
            return
        }
        if let first = bucket.first, first.at < cluster.time {
            judge(first, id, bucket, cluster)
            bucket.first = nil
        }
        if epoch > bucket.epoch {
            bucket.earlier = max(bucket.earlier, bucket.end)
            bucket.free = max(bucket.free, bucket.end + (released.contains(bucket.epoch) ? 0 : margin))
            // Only the first span of a tenure says where its bucket began.
            bucket.first = process.runtime.axis(of: range, now: cluster.nodes[node].clock(at: cluster.time)).map {
                First(
                    at: cluster.time, node: node, start: start, axis: $0.ns, stamp: process.runtime.stamp(of: range).ns)
            }
            (bucket.epoch, bucket.end) = (epoch, end)
        } else if epoch < bucket.epoch {
            bucket.earlier = max(bucket.earlier, end)
            bucket.free = max(bucket.free, end + margin)
        } else {
            if let first = bucket.first { bucket.first!.start = min(first.start, start) }
            bucket.end = max(bucket.end, end)
        }
        buckets[id] = bucket
    }

    private func judge(_ first: First, _ id: BucketID, _ bucket: Bucket, _ cluster: SimulatedCluster) {
        guard first.start > first.axis, bucket.earlier > first.stamp, first.start < bucket.free,
            !cluster.books.mayReturnToVersion(of: id)
        else { return }
        let margin: Int64 = cluster.parameters.margin
        violated(
            "node \(first.node + 1) handed out \(id) from \(first.start), \(first.start - bucket.earlier) ns after what an earlier tenure did; the margin is \(margin) ns",
            at: first.at)
    }

    override func ended(_ cluster: SimulatedCluster) {
        for (id, bucket) in buckets.sorted(by: { $0.key < $1.key }) {
            if let first = bucket.first { judge(first, id, bucket, cluster) }
        }
    }

    private func judgeZombie(
        _ range: RangeID, _ epoch: UInt64, _ margin: Int64, _ node: Int, _ process: SimulatedNode.Process,
        _ cluster: SimulatedCluster
    ) {
        // Otherwise the process has begun another tenure in the same event, and its axis is that of the new one.
        guard process.runtime.epoch(of: range) == epoch else { return }
        for other in cluster.nodes.indices where other != node {
            guard let runtime = cluster.nodes[other].process,
                runtime.vitals.served & 1 << UInt64(range.rawValue) != 0, runtime.runtime.epoch(of: range) > epoch,
                runtime.runtime.isCovered(range),
                let axis = runtime.runtime.axis(of: range, now: cluster.nodes[other].clock(at: cluster.time)),
                let own = process.runtime.axis(of: range, now: cluster.nodes[node].clock(at: cluster.time)),
                own.ns + margin + 2 < axis.ns
            else { continue }
            violated(
                "node \(node + 1) hands out range \(range) under epoch \(epoch), \(axis.ns - own.ns) ns behind its new owner; the margin is \(margin) ns",
                at: cluster.time)
        }
    }
}
