import MillraceLimiterCore
import MillraceNodeRuntime
import MillraceOwners

/// No two spans of a bucket that were handed out overlap, whether by one owner or by two (design, section 2).
///
/// It reads the owners' own records of what they lend and spend, which include allowances for their own nodes. Where
/// tokens come back, spans are handed out again, and only ``Promise`` checks them.
final class SpanDisjointness: Invariant {
    @exclusivity(unchecked) private var spans: [BucketID: HandedOut] = [:]

    init() { super.init("SpanDisjointness", admissions: true) }

    override func ownerLent(_ loan: Owner.LentAllowance, by node: Int, _ cluster: SimulatedCluster) {
        note(loan.id, loan.start.ns, loan.end.ns, node, cluster, "lent")
    }

    override func ownerAdmitted(
        _ admission: Owner.Admission, at time: Int64, by node: Int, _ cluster: SimulatedCluster
    ) {
        note(admission.id, admission.start.ns, admission.start.ns + admission.time, node, cluster, "spent")
    }

    private func note(
        _ id: BucketID, _ start: Int64, _ end: Int64, _ node: Int, _ cluster: SimulatedCluster, _ how: String
    ) {
        guard end > start, !cluster.books.reusesSpans(of: id) else { return }
        let common = spans[id, default: HandedOut()].add(start, end)
        if common > 0, !cluster.books.mayReturnToVersion(of: id) {
            violated(
                "node \(node + 1) \(how) [\(start), \(end)) of \(id), of which \(common) ns had been handed out before",
                at: cluster.time)
        }
    }
}
