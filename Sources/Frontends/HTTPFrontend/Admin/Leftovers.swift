import MillraceAdminAPI
import MillraceDescriptors
import MillraceLimiterCore
import MillraceRuleFiles

/// The rules and domains with a prefix that are in force, and that some files lack. Pruning deletes them.
public struct Leftovers: Equatable, Sendable {
    /// Those that belong to no domain, sorted by name. A domain's rules come and go with it.
    public private(set) var rules: [String] = []
    public private(set) var domains: [String] = []

    /// Nothing is deleted.
    public init() {}

    init(of set: RuleSet, prefix: String, rules inForce: [String], domains stored: [Domain]) {
        let kept: Set<String> = Set(set.rules.map(\.name) + stored.flatMap(\.ruleNames))
        rules = inForce.filter { $0.hasPrefix(prefix) && !kept.contains($0) }.sorted()
        let named: Set<[UInt8]> = Set(set.domains.map { Array($0.name.utf8) })
        domains = stored.filter { $0.ruleNamePrefix.hasPrefix(prefix) && !named.contains(Array($0.name.utf8)) }
            .map(\.name)
    }
}

extension DeletedNames {
    init(_ leftovers: Leftovers) { self.init(rules: leftovers.rules, domains: leftovers.domains) }
}
