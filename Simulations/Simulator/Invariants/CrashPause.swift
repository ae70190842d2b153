import ClusterState
import LimiterCore
import NodeRuntime
import Raft

/// No bound in the log lies more than half a second past the point where its bucket is empty (design, section 3).
/// After a crash, the bucket would pause for that long.
///
/// Callers that wait for their turn move that point. Buckets with debts, and those of `exact` rules, are left out.
final class CrashPause: Invariant {
    /// Two commits, in nanoseconds. An owner counts at most 250 ms for each.
    private static let longestPause: Int64 = 500_000_000

    /// The last entry that was checked.
    @exclusivity(unchecked) private var checked: LogIndex = 0

    init() { super.init("CrashPause", actions: true) }

    override func acted(_ node: Int, _ cluster: SimulatedCluster) {
        guard let process = cluster.nodes[node].process else { return }
        while checked < process.vitals.commitIndex {
            checked += 1
            guard let entry = process.runtime.entry(at: checked), entry.kind == .command,
                case .covers(let covers, _) = try? Command(decoding: entry.payload)
            else { continue }
            for cover in covers {
                for bound in cover.bounds { judge(bound, at: cover.stamp, cluster) }
            }
        }
    }

    private func judge(_ bound: Bound, at axis: AxisTime, _ cluster: SimulatedCluster) {
        // Forged reports may name buckets that have no ledger.
        guard let book = cluster.books.place(of: bound.id) else { return }
        let terms = cluster.books.ledgers[book].terms
        guard !terms.isExact, !cluster.books.ledgers[book].wasCharged else { return }
        let pause = bound.time - (axis + terms.tolerance + cluster.books.ledgers[book].maximumWait)
        guard pause > CrashPause.longestPause else { return }
        let key = cluster.books.ledgers[book].key ?? "\(bound.id)"
        violated("after a crash, entry \(checked) would pause \(key) for \(pause) ns", at: cluster.time)
    }
}
