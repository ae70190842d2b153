import MillraceClient
import MillraceHummingbird
import Synchronization

/// Stands in for a cluster with the rules of the shared cases. As there, an undo needs an id, and leaves a rate alone.
final class Ledger: PermitTaking {
    let used = Mutex<[String: [String: Int]]>([:])
    let labels = Mutex<[String: String]>([:])
    private let isAway: Bool

    init(isAway: Bool) { self.isAway = isAway }

    var bill: [String: [String: Int]] {
        used.withLock { $0 }.filter { SharedCase.table.rules[$0.key]?.quota != nil }
            .mapValues { $0.filter { $0.value > 0 } }.filter { !$0.value.isEmpty }
    }

    func take(_ call: PermitCall) async throws -> MillraceClient.Decision {
        let decisions: [MillraceClient.Decision] = try call.permits.map(judge)
        if let refusal = decisions.first(where: { !$0.isAllowed }) { return refusal }
        for permit in call.permits { add(permit.cost, to: permit) }
        labels.withLock { $0 = call.labels }
        guard call.idempotencyKey != nil || call.mayBeUndone else { return decisions[0] }
        return decisions[0].with(undo: {
            for permit in call.permits where SharedCase.table.rules[permit.rule]?.quota != nil {
                self.add(-permit.cost, to: permit)
            }
            return .undone
        })
    }

    private func add(_ tokens: Int, to permit: MillraceClient.Permit) {
        used.withLock { $0[permit.rule, default: [:]][permit.key, default: 0] += tokens }
    }

    private func judge(_ permit: MillraceClient.Permit) throws -> MillraceClient.Decision {
        guard let rule = SharedCase.table.rules[permit.rule], let limit = rule.quota ?? rule.rate else {
            throw MillraceClientError(.unknownRule, "there is no rule '\(permit.rule)'")
        }
        guard (1...4_096).contains(permit.key.utf8.count) else { throw MillraceClientError(.invalidKey, "wrong key") }
        guard permit.cost <= limit else { throw MillraceClientError(.costAboveBurst, "it can never pass") }
        if isAway { return .unavailable(permit.rule, limit: limit) }
        let before: Int = used.withLock { $0[permit.rule]?[permit.key] ?? 0 }
        let fits: Bool = before + permit.cost <= limit
        let after: Int = fits ? before + permit.cost : before
        let day: Duration = .seconds(86_400)
        let decision: MillraceClient.Decision =
            fits
            ? .allowed(by: permit.rule, limit: limit, remaining: limit - after, resetAfter: day)
            : .limited(by: permit.rule, limit: limit, remaining: limit - after, retryAfter: day)
        guard rule.quota != nil else { return decision }
        return decision.with(limits: [.init(kind: .quota, limit: limit, used: after, resetAfter: day, window: day)])
    }

    func tryAcquire(_ rule: String, key: String, cost: Int, priority: MillraceClient.Priority) async throws
        -> MillraceClient.Decision
    { throw MillraceClientError(.refused, "the middleware must call take(_:)") }

    func acquire(_ rule: String, key: String, cost: Int, priority: MillraceClient.Priority, within time: Duration)
        async throws -> MillraceClient.Decision
    { try await tryAcquire(rule, key: key, cost: cost, priority: priority) }
}
