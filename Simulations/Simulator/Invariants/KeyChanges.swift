import MillraceLimiterCore
import MillraceNodeRuntime

/// A confirmed change of a key acts at once at the node that has confirmed it, and soon after at all holders. It acts
/// once, and survives every fault (docs/internals/proof.md, "Resets, grants and blocks").
final class KeyChanges: Invariant {
    init() { super.init("KeyChanges") }

    /// After how long a change acts everywhere, in nanoseconds. The allowances of a plain rate last longer at a holder
    /// that is cut off, and count from when its node has applied the change.
    static func reach(in tariff: Tariff) -> Int64 { (tariff.isBucket ? 3 : 1) * Tariff.second }

    override func started(_ node: Int, _ cluster: SimulatedCluster) { looked(cluster) }

    override func looked(_ cluster: SimulatedCluster) {
        for ledger in cluster.quotaCallers.ledgers {
            guard let change = ledger.change, ledger.tariff.isBucket,
                cluster.living.contains(where: { cluster.nodes[$0].process!.vitals.commitIndex < change.entry })
            else { continue }
            change.lacked = cluster.time
        }
    }

    override func ended(_ cluster: SimulatedCluster) {
        for ledger in cluster.quotaCallers.ledgers {
            if let change = ledger.change { judge(change, ledger) }
        }
    }

    private func judge(_ change: QuotaLedger.Change, _ ledger: QuotaLedger) {
        func follows(_ request: QuotaLedger.Request) -> Bool {
            guard let confirmed = change.confirmed else { return false }
            if request.asked > confirmed, change.incarnation != nil, request.incarnation == change.incarnation {
                return true
            }
            return request.asked > max(confirmed, change.lacked) + KeyChanges.reach(in: ledger.tariff)
        }
        let later = ledger.requests.filter { $0.isAdmitted && follows($0) }
        switch change.action {
        case .block:
            if let request = later.first { violated("\(ledger.key) was admitted during its block", at: request.heard) }
        case .plan(let name):
            guard let request = later.first(where: { $0.decision?.account?.plan != name }) else { return }
            violated("\(ledger.key) was not admitted by its stored plan", at: request.heard)
        case .reset:
            for window in ledger.windows(0) {
                judge(window.filter { $0.request.heard < change.asked }, "before its reset", ledger)
                // An owner cannot tell whether a span that comes back was handed out before the reset.
                let reserved = ledger.requests.filter { !follows($0) }.reduce(0) { $0 + $1.returned }
                let extra = ledger.tariff.isBucket ? reserved + ledger.busiest(Tariff.second / 2) : 0
                judge(window.filter { follows($0.request) }, "after its reset", ledger, extra: extra)
            }
        // ``QuotaCounts`` judges what a grant adds, and the model the terms of keys.
        case .grant, .show, .credit, .setCredits, .startDay, .startMonth, .timeZone, .quotas, .used, .paid, .until,
            .newWindow, .refund, .thenNewWindow, .thenSameWindow, .cap, .erase, .replay:
            break
        }
    }

    private func judge(_ admitted: [QuotaLedger.Admission], _ when: String, _ ledger: QuotaLedger, extra: Int64 = 0) {
        guard admitted.tokens > ledger.tariff.windows[0].tokens + extra else { return }
        violated("\(ledger.key) admitted \(admitted.tokens) tokens \(when)", at: admitted.lastHeard)
    }
}
