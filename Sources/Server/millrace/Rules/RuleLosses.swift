import MillraceAdminAPI
import MillraceLimiterCore
import MillraceRuleFiles

/// What keys lose when rules change: the usage of a period, or their stored plan.
struct RuleLosses {
    let current: [Rule]
    let new: [Rule]

    /// A warning for each period that a rule would no longer count, and one if it would keep fewer windows. `remedy`
    /// says how to export the usage.
    func periods(remedy: String) -> [String] {
        func periods(_ rule: Rule) -> [Period] {
            (rule.quotas + rule.plans.flatMap { $0.quotas ?? [] }).map(\.period)
                + (rule.bookkeeping.usageBy.map { [.calendar($0)] } ?? [])
        }
        return current.flatMap { old -> [String] in
            guard let next = new.first(where: { $0.name == old.name }) else { return [] }
            var seen = Set(periods(next).map(\.counter))
            let keepsFewer: Bool = periods(old).contains {
                !$0.isSliding && seen.contains($0.counter)
                    && next.bookkeeping.span(of: $0) < old.bookkeeping.span(of: $0)
            }
            let fewer: [String] =
                keepsFewer ? ["\(old.name): fewer windows are kept, so older usage leaves the export: \(remedy)"] : []
            return fewer
                + periods(old).filter { seen.insert($0.counter).inserted }.compactMap { lost in
                    let usage: String = "\(old.name): the usage per \(QuotaText.render(lost))"
                    let isReplaced: Bool = periods(next).contains { $0.length == lost.length }
                    guard !lost.isSliding else { return isReplaced ? "\(usage) starts from zero" : nil }
                    return "\(usage) \(isReplaced ? "starts from zero, and " : "")leaves the export: \(remedy)"
                }
        }
    }

    /// A warning for each removed plan that keys have stored. The cluster counts them only before the change.
    func plans(asking client: HTTPClient) async throws -> [String] {
        var warnings: [String] = []
        for old in current where !old.plans.isEmpty {
            guard let kept = new.first(where: { $0.name == old.name })?.plans.map(\.name),
                !old.plans.allSatisfy({ kept.contains($0.name) })
            else { continue }
            for plan in try await client.plans(ofRule: old.name) ?? [] {
                guard let name = plan.name, !kept.contains(name), let keys = plan.keys, keys > 0 else { continue }
                let count: String = KeyStatusText.count(keys, "key")
                warnings.append("\(old.name): the removed plan '\(name)' is stored for \(count)")
            }
        }
        return warnings
    }
}
