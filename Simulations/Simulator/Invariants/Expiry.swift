import MillraceClusterState
import MillraceHolders
import MillraceLimiterCore
import MillraceNodeRuntime
import MillraceOwners

/// No node can spend virtual time that its epoch's axis has already passed: the node's bracket is at least what that
/// axis reads, whatever the brackets of other epochs say (design, section 4).
///
/// It checks a node's allowances for a bucket after each answer, if the bucket has existed in more than one epoch.
final class Expiry: Invariant {
    /// The spans that an owner lent from one bucket, and timestamped readings of its axis.
    private struct Lent {
        var start: Int64
        var end: Int64
        var epoch: UInt64
        var axis: Int64
        var time: Int64
    }

    @exclusivity(unchecked) private var lent: [BucketID: [Lent]] = [:]
    @exclusivity(unchecked) private var newest: [UInt64] = Array(repeating: 0, count: RangeID.count)
    private let rho: Int64

    init(rho: Int64) {
        self.rho = rho
        super.init("Expiry", messages: true, admissions: true)
    }

    override func ownerLent(_ loan: Owner.LentAllowance, by node: Int, _ cluster: SimulatedCluster) {
        newest[loan.range.index] = max(newest[loan.range.index], loan.epoch)
        lent[loan.id, default: []].append(
            Lent(start: loan.start.ns, end: loan.end.ns, epoch: loan.epoch, axis: loan.axis.ns, time: cluster.time))
        if lent[loan.id]!.count > 64 { lent[loan.id]!.removeFirst(32) }
    }

    override func heard(_ answer: Answer, by node: Int, _ cluster: SimulatedCluster) {
        guard let process = cluster.nodes[node].process else { return }
        for item in answer.items {
            // A later epoch hands returned spans out again, so their places do not say who has lent them.
            guard !cluster.books.reusesSpans(of: item.id), let known = lent[item.id], let last = known.last,
                last.epoch != newest[item.range.index] || known.first!.epoch != last.epoch,
                let held = process.store.table.contents(of: item.id)
            else { continue }
            let scaled = cluster.parameters.drift.longest(cluster.nodes[node].clock(at: cluster.time).ns)
            for span in held.spans {
                let estimate = span.base &+ scaled
                let next = max(span.start, estimate)
                guard next < span.end,
                    let from = known.last(where: { $0.start <= next && next < $0.end })
                else { continue }
                let elapsed = cluster.time - from.time
                let passed = from.axis + elapsed - Int64(Int128(elapsed) * Int128(rho) / 2_000_000_000) - 2
                if estimate < passed {
                    violated(
                        "node \(node + 1) takes the axis of \(item.id) in epoch \(from.epoch) to be at most \(estimate), which it passed \(passed - estimate) ns ago",
                        at: cluster.time)
                }
            }
        }
    }
}
