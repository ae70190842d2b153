import Foundation
import MillraceAccounts
import MillraceLimiterCore
import MillraceRuleFiles

/// Who counts each rule, as a node's list of rules says.
struct ShownHomes {
    private struct Entry: Decodable {
        var name: String
        var home: String?
        var homeReason: String?
    }

    /// The list of rules with their homes.
    static let path: String = "/v1/rules?homes=true"

    private let entries: [String: Entry]

    init(in body: Data) {
        struct List: Decodable { var rules: [Entry] }
        let rules: [Entry] = (try? JSONDecoder().decode(List.self, from: body))?.rules ?? []
        entries = Dictionary(rules.map { ($0.name, $0) }) { first, _ in first }
    }

    /// The rule's line in a list. It names the reason only if a call has moved the rule.
    func summary(of rule: Rule) -> String {
        guard let entry = entries[rule.name], let home = entry.home else { return rule.summary }
        let reason: String? = entry.homeReason == MoveCause.rule.text ? nil : entry.homeReason
        return "\(rule.summary); counted by the \(home)" + (reason.map { " because of \($0)" } ?? "")
    }

    /// The warnings about those of the new rules that have moved to the log.
    func warnings(about rules: [Rule]) -> [String] {
        rules.flatMap { rule in entries[rule.name]?.homeReason.map(rule.warnings(afterMoveFor:)) ?? [] }
    }
}
