package import MillraceBasics
import MillraceJudge
package import MillraceLimiterCore

/// Finds the keys that a change of rules would take something from. It reads one node's replica in short steps, between
/// which the node goes on. ``RiskWatches`` see what happens to the keys meanwhile.
package struct LossSurvey: Sendable {
    private struct Findings {
        let risk: RuleRisk
        /// One for each kind of the risk.
        var losses: [RuleLoss]
        var readsUsage: Bool

        mutating func add(_ kinds: [RuleLoss.Kind], of name: AccountName) {
            for kind in kinds {
                guard let place = risk.kinds.firstIndex(of: kind) else { continue }
                losses[place].add(name.key.array)
                if losses[place].isCutShort { readsUsage = losses.contains { $0.kind.isUsage && !$0.isCutShort } }
            }
        }
    }

    /// The last entry that the replica had applied at the first step.
    package let start: LogIndex
    package private(set) var isDone: Bool
    private var findings: [Findings]
    /// The place in ``findings`` of each rule, by its hash.
    private var places: [UInt64: Int] = [:]
    /// By the hash of their rule.
    private var renamings: [UInt64: KeyRenaming] = [:]
    private var last: BucketID?

    /// A step looks at no more names, so that it does not keep its node from its heartbeats.
    private static let namesPerStep: Int = 32_768
    /// Reading a key's plan and terms counts as so many names, and reading its usage as so many.
    private static let costOfHoldings: Int = 4
    private static let costOfUsage: Int = 32

    package init(_ risks: [RuleRisk], renamings: [KeyRenaming], in table: borrowing AccountTable, after start: LogIndex)
    {
        (self.start, isDone, findings) = (start, risks.isEmpty && renamings.isEmpty, [])
        for renaming in renamings { self.renamings[table.hash(ofRule: renaming.loss.rule)] = renaming }
        for risk in risks {
            var losses: [RuleLoss] = []
            for kind in risk.kinds {
                // The earliest releases have stored plans without the names of their keys and rules.
                var unnamed: Int?
                if case .plan(let name) = kind {
                    unnamed = table.books.store.keysByPlan[StoredPlan(plan: PlanID(name: name), rule: 0)]
                }
                losses.append(RuleLoss(rule: risk.before.name, kind: kind, keys: unnamed ?? 0))
            }
            places[table.hash(ofRule: risk.before.name)] = findings.count
            findings.append(Findings(risk: risk, losses: losses, readsUsage: risk.kinds.contains(where: \.isUsage)))
        }
    }

    /// What has been found so far.
    package var losses: [RuleLoss] {
        let all: [RuleLoss] = findings.flatMap(\.losses) + renamings.values.map(\.loss).sorted { $0.rule < $1.rule }
        return all.filter { if case .journal = $0.kind { true } else { $0.keys > 0 } }
    }

    /// Whether it looks for a ``KeyRenaming``. The log asks for no such survey.
    package var seeksRenamings: Bool { !renamings.isEmpty }

    /// Looks at the next keys.
    package mutating func advance(in table: borrowing AccountTable) {
        guard !isDone else { return }
        let books: Books = table.books
        var work: Int = 0
        isDone = books.store.keys.customers.scanNames(after: last) { id, name in
            guard work < LossSurvey.namesPerStep else { return false }
            work += 1 + (places[name.rule].map { visit(id, name, in: books, for: $0) } ?? 0)
            if renamings[name.rule]?.loss.isCutShort == false {
                renamings[name.rule]?.visit(id, named: name, in: books)
                work += LossSurvey.costOfHoldings + LossSurvey.costOfUsage
            }
            last = id
            return true
        }
    }

    /// Returns what that has cost.
    private mutating func visit(_ id: BucketID, _ name: AccountName, in books: borrowing Books, for place: Int) -> Int {
        findings[place].add(findings[place].risk.lostHoldings(of: id, in: books), of: name)
        guard findings[place].readsUsage else { return LossSurvey.costOfHoldings }
        findings[place].add(findings[place].risk.lostUsage(of: id, named: name, in: books), of: name)
        return LossSurvey.costOfHoldings + LossSurvey.costOfUsage
    }
}
