import MillraceLimiterCore

/// No window of a quota admits more than its tokens and what was granted to it, whatever the clocks do
/// (docs/internals/proof.md, "Quotas").
///
/// It adds up what callers have heard. A decision names its window by its end, and ``QuotaWindows`` checks those names.
/// If a key has had several limits, the admissions under each limit and all smaller ones must fit into it.
final class QuotaCounts: Invariant {
    init() { super.init("QuotaCounts") }

    override func ended(_ cluster: SimulatedCluster) {
        for ledger in cluster.quotaCallers.ledgers {
            for request in ledger.requests where request.isAdmitted && !ledger.tariff.isBucket {
                judgeLimits(of: request, ledger)
            }
            for index in ledger.tariff.windows.indices { ledger.windows(index).forEach { judge($0, ledger) } }
        }
        if cluster.unsettledForQuotas > 0 {
            violated("\(cluster.unsettledForQuotas) requests about quotas were never answered", at: cluster.time)
        }
    }

    /// The decision is by a plan that the key can have, and shows the limits of that plan.
    private func judgeLimits(of request: QuotaLedger.Request, _ ledger: QuotaLedger) {
        let (plan, standings) = (request.decision?.account?.plan, request.standings)
        let change = ledger.change.flatMap { $0.asked <= request.heard ? $0 : nil }
        guard plan == request.plan || plan != nil && change?.action == .plan(plan) else {
            return violated("\(ledger.key) was admitted by the plan \(plan ?? "of its rule")", at: request.heard)
        }
        for index in ledger.tariff.windows.indices {
            let tokens = ledger.tariff.tokens(ofWindow: index, plan: plan)
            let allowed = tokens + tokens.map { $0 + (change == nil ? 0 : ledger.granted) }
            let limit = standings.dropFirst(index).first?.limit
            guard !(limit.map(allowed.contains) ?? allowed.isEmpty) else { continue }
            violated("\(ledger.key) was admitted by a limit of \(limit ?? .max), not \(tokens)", at: request.heard)
        }
    }

    private func judge(_ window: [QuotaLedger.Admission], _ ledger: QuotaLedger) {
        for limit in Set(window.map(\.limit)).sorted() {
            let admitted = window.filter { $0.limit <= limit }
            // ``KeyChanges`` judges each side of a reset.
            guard admitted.tokens > (ledger.wasReset ? 2 : 1) * limit, !ledger.wasReset || !ledger.tariff.isBucket
            else { continue }
            violated(
                "\(ledger.key) admitted \(admitted.tokens) of \(limit) tokens in the window until \(window[0].end)",
                at: admitted.lastHeard)
        }
    }
}
