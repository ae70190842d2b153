import MillraceDescriptors
public import MillraceLimiterCore

/// What applying files would change, as lines for people: `+` for what is new, `-` for what is removed, and `~` for
/// what changes.
public struct RuleDifference: Sendable {
    /// Empty if the files are in force.
    public private(set) var lines: [String] = []
    /// The rules that go away, because their domain no longer has them.
    public private(set) var removedRules: [String] = []

    /// `rules` and `domains` are those in force.
    public init(from rules: [Rule], domains: [DomainOutline], to set: RuleSet) {
        let current = Dictionary(rules.map { ($0.name, $0) }) { first, _ in first }
        let kept = Set(set.rules.map(\.name))
        for part in set.parts.map({ $0.settled(among: domains) }) {
            var removed: [Rule] = []
            if case .domain(let domain, _) = part {
                let old: DomainOutline? = domains.first { $0.domain.utf8.elementsEqual(domain.name.utf8) }
                lines += DomainDifference(from: old, to: DomainOutline(domain))?.lines ?? []
                let used = Set(old?.descriptors.map { $0.effect.prefix { $0 != "," } } ?? [])
                removed = rules.filter {
                    !kept.contains($0.name)
                        && used.contains("rule \($0.name)")
                }
            }
            for rule in part.rules { lines += RuleDifference.lines(from: current[rule.name], to: rule) }
            for rule in removed { lines += RuleDifference.lines(from: rule, to: nil) }
            removedRules += removed.map(\.name)
        }
    }

    /// The change of one rule, with a line for each field.
    ///
    /// The offsets of a time zone do not count, only its name. Releases have different tables of them, and their nodes
    /// must agree on whether a file is in force.
    public static func lines(from old: Rule?, to new: Rule?) -> [String] {
        guard old != new, let rule = new ?? old else { return [] }
        let (before, after) = (old?.settings ?? [], new?.settings ?? [])
        guard old != nil, new != nil else {
            let sign: String = new == nil ? "-" : "+"
            return ["\(sign) \(rule.summary)"] + rule.furtherSettings.map { "    \(sign) \($0.name): \($0.value)" }
        }
        let was = Dictionary(before.map { (Array($0.name.utf8), $0.value) }) { first, _ in first }
        let kept = Set(after.map { Array($0.name.utf8) })
        let changes: [String] =
            after.filter { was[Array($0.name.utf8)] != $0.value }
            .map { line($0.name, from: was[Array($0.name.utf8)], to: $0.value) }
            + before.filter { !kept.contains(Array($0.name.utf8)) }.map { line($0.name, from: $0.value, to: nil) }
        return changes.isEmpty ? [] : ["~ \(rule.name)"] + changes
    }

    static func line(_ name: String, from old: String?, to new: String?) -> String {
        guard let old, let new else { return "    \(new == nil ? "-" : "+") \(name): \(new ?? old ?? "")" }
        return "    ~ \(name): \(old) -> \(new)"
    }
}
