import MillraceAdminAPI
import MillraceLimiterCore
import MillraceRuleFiles

/// What keys lose when rules change: the usage of a period, or their stored plan.
struct RuleLosses {
    /// Something that keys lose.
    struct Loss: Equatable {
        enum Kind: Equatable {
            /// A count that starts from zero, and was in no export.
            case count
            /// Usage that the cluster keeps although it leaves the export.
            case hiddenUsage
            /// Usage that the cluster may delete at any moment.
            case deletedUsage
            case plan
        }

        var rule: String
        var text: String
        var kind: Kind

        /// The warning of a dry run.
        var warningBefore: String {
            let export: String = "export it first, with 'millrace usage \(rule) --per all --since DATE'"
            return switch kind {
            case .count: "\(rule): \(text)"
            case .hiddenUsage: "\(rule): \(text): \(export)"
            case .deletedUsage: "\(rule): \(text), and a rollback may not bring it back: \(export)"
            case .plan: "\(rule): \(text): keep the plan, or change those keys first"
            }
        }

        /// The warning after the change that has made this version.
        func warning(after version: UInt64?) -> String {
            let undo: String = "undo this with " + RulesCommand.RollBack.command(undoing: version)
            return switch kind {
            case .count: "\(rule): \(text)"
            case .hiddenUsage: "\(rule): \(text): to export it, \(undo)"
            case .deletedUsage:
                "\(rule): \(text), and is being deleted: \(undo) to save what is left. Only an earlier backup is sure "
                    + "to have all of it"
            case .plan: "\(rule): \(text): such a key counts as one without a plan, unless you \(undo)"
            }
        }
    }

    let current: [Rule]
    let new: [Rule]

    /// A loss for each period that a rule would no longer count, and one if it would keep fewer windows.
    var periods: [Loss] {
        current.flatMap { old -> [Loss] in
            guard let next = new.first(where: { $0.name == old.name }) else { return [] }
            return Self.periods(from: AccountPolicy(old), to: AccountPolicy(next))
        }
    }

    private static func periods(from old: AccountPolicy, to next: AccountPolicy) -> [Loss] {
        var losses: [Loss] = []
        for (period, span) in zip(old.periods, old.spans) {
            guard !next.counters.contains(period.counter) else { continue }
            let usage: String = "the usage per \(QuotaText.render(period))"
            let isReplaced: Bool = next.periods.contains { $0.length == period.length }
            if !period.isSliding {
                // The windows of a lost period stay as long as any others of the rule.
                let kind: Loss.Kind = next.spans.contains { $0 >= span } ? .hiddenUsage : .deletedUsage
                let text: String = "\(usage) \(isReplaced ? "starts from zero, and " : "")leaves the export"
                losses.append(Loss(rule: old.name, text: text, kind: kind))
            } else if isReplaced {
                losses.append(Loss(rule: old.name, text: "\(usage) starts from zero", kind: .count))
            }
        }
        let whose: String
        if keepsFewer(next, than: old) {
            whose = ""
        } else if keepsFewer(next.ofVisitors ?? next, than: old.ofVisitors ?? old) {
            whose = " for keys that are addresses"
        } else {
            return losses
        }
        let fewer: String = "fewer windows are kept\(whose), so older usage leaves the export"
        return [Loss(rule: old.name, text: fewer, kind: .deletedUsage)] + losses
    }

    private static func keepsFewer(_ next: AccountPolicy, than old: AccountPolicy) -> Bool {
        zip(old.periods, old.spans).contains { period, span in
            !period.isSliding && next.counters.firstIndex(of: period.counter).map { next.spans[$0] < span } == true
        }
    }

    /// A loss for each removed plan that keys have stored, or get at a planned end. The cluster counts them only before
    /// the change.
    func plans(asking client: HTTPClient) async throws -> [Loss] {
        var losses: [Loss] = []
        for old in current where !old.plans.isEmpty {
            guard let kept = new.first(where: { $0.name == old.name })?.plans.map(\.name),
                !old.plans.allSatisfy({ kept.contains($0.name) })
            else { continue }
            for plan in try await client.plans(ofRule: old.name) ?? [] {
                var uses: [String] = []
                if let keys = plan.keys, keys > 0 { uses.append("is stored for " + KeyStatusText.count(keys, "key")) }
                if let keys = plan.thenKeys {
                    uses.append("follows the planned end of " + KeyStatusText.count(keys, "key"))
                }
                guard let name = plan.name, !kept.contains(name), !uses.isEmpty else { continue }
                let text: String = "the removed plan '\(name)' \(uses.joined(separator: ", and "))"
                losses.append(Loss(rule: old.name, text: text, kind: .plan))
            }
        }
        return losses
    }
}
