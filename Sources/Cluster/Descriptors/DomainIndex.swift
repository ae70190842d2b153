public import MillraceLimiterCore

/// The domains of Envoy's rate limit service, by their names. They name the rules for their limits.
public final class DomainIndex: RuleIndex {
    fileprivate let trees: [String: DescriptorTree]

    public convenience init(_ domains: [Domain]) { self.init(domains, after: nil) }

    /// Keeps the trees of the domains that are the same in an `earlier` directory.
    package init(_ domains: [Domain], after earlier: RuleDirectory?) {
        func tree(of domain: Domain) -> DescriptorTree {
            earlier?.domain(named: domain.name).flatMap { $0.isMade(of: domain) ? $0 : nil } ?? DescriptorTree(domain)
        }
        trees = Dictionary(domains.map { ($0.name, tree(of: $0)) }) { first, _ in first }
    }

    public func takesTokensBack(ruleNamed name: String) -> Bool { name.hasPrefix(Domain.ruleNamePrefix) }

    public func takesLimitsOfCallers(ruleNamed name: String) -> Bool { name.hasPrefix(Domain.ruleNamePrefix) }
}

extension RuleDirectory {
    /// The descriptors of a domain; nil if there is no such domain.
    public func domain(named name: String) -> DescriptorTree? { (ruleIndex as? DomainIndex)?.trees[name] }
}
