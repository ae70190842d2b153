import MillraceClusterState
import MillraceLimiterCore
import MillraceNodeRuntime
import Raft

/// No bound in the log lies more than half a second past the point where its bucket is empty (design, section 3).
/// After a crash, the bucket would pause for that long.
///
/// Callers that wait for their turn move that point. Keys with debts, those of `exact` rules, and those whose rate has
/// changed are left out. So are the rules that move to the log, whose last bounds say what an earlier crash has cost.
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
        // Forged reports may name keys that have no ledger.
        let places: [Int] = cluster.books.places(ofRecord: bound.id).filter { !cluster.books.hasMoved($0) }
        let ledgers = places.map { cluster.books.ledgers[$0] }
        guard let first = ledgers.first, !ledgers.contains(where: \.wasCharged) else { return }
        let ahead = bound.time - axis - ledgers.reduce(0) { max($0, $1.maximumWait) }
        guard ahead - first.terms.tolerance > CrashPause.longestPause else { return }
        let limits = cluster.books.versions(of: first).map(\.terms)
        guard limits.allSatisfy({ !$0.isExact && $0.hasSameRate(as: first.terms) }) else { return }
        let pause = ahead - limits.reduce(0) { max($0, $1.tolerance) }
        guard pause > CrashPause.longestPause else { return }
        violated("after a crash, entry \(checked) would pause \(first.key!) for \(pause) ns", at: cluster.time)
    }
}
