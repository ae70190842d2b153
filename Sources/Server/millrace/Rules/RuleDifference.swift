import Descriptors
import LimiterCore
import RuleFiles

/// The changes that applying a file would make, as human-readable text: `+` for new rules, `~` for changed ones, and
/// `-` for those that a domain no longer has. All other rules stay the same.
struct RuleDifference: CustomStringConvertible {
    private(set) var lines: [String] = []

    init(from current: [Rule], to contents: RuleFile.Contents) {
        let new = contents.rules
        for rule in new {
            guard let old = current.first(where: { $0.name == rule.name }) else {
                lines.append("+ \(rule.summary)")
                continue
            }
            guard old != rule else { continue }
            lines += ["~ \(rule.name)", "    is:      \(RuleFile.json(old))", "    will be: \(RuleFile.json(rule))"]
        }
        guard case .domain(let domain, _) = contents else { return }
        for old in current
        where old.name.hasPrefix(domain.ruleNamePrefix) && !new.contains(where: { $0.name == old.name }) {
            lines.append("- \(old.name)")
        }
    }

    var description: String { lines.isEmpty ? "nothing would change" : lines.joined(separator: "\n") }
}

extension Rule {
    /// One line for a list.
    var summary: String {
        let padding = String(repeating: " ", count: max(0, 24 - name.count))
        let rate = "\(limit.tokens) per \(Double(limit.period) / 1e9) s, burst \(limit.burst)"
        let slots = concurrency.map { "\($0.slots) at a time, lease \(Double($0.lease) / 1e9) s" }
        return "\(name)\(padding)  " + [limitsRate ? rate : nil, slots].compactMap { $0 }.joined(separator: "; ")
    }
}
