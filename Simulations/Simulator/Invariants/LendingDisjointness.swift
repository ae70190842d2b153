import MillraceHolders
import MillraceLimiterCore
import MillraceNodeRuntime

/// No two spans that nodes lend to embedded clients overlap. A node takes what it lends out of its own table, and no
/// other node held those spans (docs/internals/proof.md, "Two steps").
final class LendingDisjointness: Invariant {
    @exclusivity(unchecked) private var spans: [BucketID: HandedOut] = [:]
    /// The last answer to each client. Repeated answers count once.
    @exclusivity(unchecked) private var answered: [UInt64: UInt64] = [:]

    init() { super.init("LendingDisjointness", messages: true, admissions: true) }

    /// What a client returns may be lent again.
    override func clientReported(_ report: Report) {
        for item in report.items {
            for span in item.settlement?.spans ?? [] where span.start + span.used < span.end {
                spans[item.id]?.remove(span.start.ns + span.used, span.end.ns)
            }
        }
    }

    override func said(_ message: ClientMessage, by node: Int, to client: ClientID, _ cluster: SimulatedCluster) {
        guard case .answer(let answer) = message, answer.number > answered[answer.conversation] ?? 0 else { return }
        answered[answer.conversation] = answer.number
        for item in answer.items {
            guard let allowance = item.allowance, allowance.end > allowance.start,
                !cluster.books.reusesSpans(of: item.id)
            else {
                continue
            }
            let common = spans[item.id, default: HandedOut()].add(allowance.start.ns, allowance.end.ns)
            if common > 0, !cluster.books.mayReturnToVersion(of: item.id) {
                violated(
                    "node \(node + 1) lent [\(allowance.start.ns), \(allowance.end.ns)) of \(item.id), of which \(common) ns "
                        + "had been lent before", at: cluster.time)
            }
        }
    }
}
