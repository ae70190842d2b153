import LimiterCore

/// Keeps what the callers of buckets with ledgers have seen, for a run's table.
extension SimulatedCluster {
    /// Notes a request, which is unanswered so far. Returns its index in ``seen``; nil if it is not kept.
    @discardableResult
    func see(rule: String?, key: String, cost: Int64, of bucket: RequestedBucket?) -> Int? {
        guard options.keepsRequests, cost > 0, let rule else { return nil }
        // Charges and returns move these buckets too.
        if options.conditions.gatheringsPerSecond > 0, key.hasPrefix(SimulatedCluster.owedPrefix) { return nil }
        var request = SeenRequest(rule: rule, key: key, cost: cost, asked: time)
        request.rate = bucket
        seen.append(request)
        return seen.count - 1
    }

    /// Notes the answer. `version` is that of the rule that has decided, if it may be another than the request's.
    func see(_ decision: Decision, about index: Int?, version: UInt64? = nil) {
        guard let index else { return }
        seen[index].hear(decision, at: time)
        if let version, version != seen[index].rate?.ruleVersion { seen[index].due = nil }
    }

    func seeTurnGivenUp(about index: Int?) { if let index { seen[index].outcome = .unanswered } }
}
