public import MillraceLimiterCore

/// The domains of Envoy's rate limit service, by their names. They name the rules for their limits.
public final class DomainIndex: RuleIndex {
    fileprivate let trees: [String: DescriptorTree]

    public init(_ domains: [Domain]) {
        trees = Dictionary(domains.map { ($0.name, DescriptorTree($0)) }) { first, _ in first }
    }

    public func takesTokensBack(ruleNamed name: String) -> Bool { name.hasPrefix(Domain.ruleNamePrefix) }

    public func takesLimitsOfCallers(ruleNamed name: String) -> Bool { name.hasPrefix(Domain.ruleNamePrefix) }
}

extension RuleDirectory {
    /// The descriptors of a domain; nil if there is no such domain.
    public func domain(named name: String) -> DescriptorTree? { (ruleIndex as? DomainIndex)?.trees[name] }
}
