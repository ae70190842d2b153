import MillraceHolders
package import MillraceLimiterCore

/// Keeps what callers have seen, for a run's table.
extension SimulatedCluster {
    /// Notes a request, which is unanswered so far. Returns its index in ``seen``; nil if it is not kept.
    @discardableResult
    package func see(rule: String?, key: String, cost: Int64, of bucket: RequestedBucket?) -> Int? {
        guard options.keepsRequests, cost > 0 else { return nil }
        // Charges and returns move these buckets too.
        if options.conditions.gatheringsPerSecond > 0, key.hasPrefix(SimulatedCluster.owedPrefix) { return nil }
        var request = SeenRequest(rule: rule ?? SeenRequest.callersLimit, key: key, cost: cost, asked: time)
        request.rate = bucket
        seen.append(request)
        return seen.count - 1
    }

    func see(_ decision: Decision, about index: Int?) { if let index { seen[index].hear(decision, at: time) } }

    /// Notes the answer of a runtime, which may have decided by another version of the rule than the request's.
    func see(_ decided: Holder.Decided, about index: Int?, _ question: Question) {
        guard let index else { return }
        see(decided.decision, about: index)
        let isKnown: Bool =
            books.hasMoved(question.ledger)
            ? hasOneVersion(question) : decided.ruleVersion == question.bucket.ruleVersion
        if !isKnown { seen[index].due = nil }
    }

    /// Asks a node for tokens under any rule, and notes what the caller sees. Returns false if the node is down.
    @discardableResult
    package func ask(
        _ node: Int, for cost: Int64, under limits: (rule: Rule, policy: AccountPolicy), key: String, plan: String?,
        priority: Priority, heard: @escaping (Decision) -> Void
    ) -> Bool {
        let index: Int? = see(rule: limits.rule.name, key: key, cost: cost, of: nil)
        if let index {
            seen[index] = SeenRequest(
                under: limits.policy, key: key, plan: plan, cost: cost, priority: priority, asked: time,
                in: nodes[node].process?.directory)
        }
        guard let bucket = bucket(node, rule: limits.rule.name, key: key, plan: plan) else { return false }
        ask(node, for: cost, from: bucket.with(priority), key: key) { [unowned self] decision in
            see(decision, about: index)
            whenTurnComes(of: decision, at: node) { if !$1 { $0.seeTurnGivenUp(about: index) } }
            heard(decision)
        }
        return true
    }

    func seeTurnGivenUp(about index: Int?) { if let index { seen[index].outcome = .unanswered } }
}
