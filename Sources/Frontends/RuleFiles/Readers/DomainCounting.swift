public import MillraceDescriptors
import MillraceLimiterCore

// A file of envoyproxy/ratelimit names no way of counting. So that depends on the cluster to which it is applied.

extension RuleFile.Contents {
    /// Whether it is a domain whose file names no way of counting. Until that is settled, its rules are those of a new
    /// domain.
    public var leavesCountingOpen: Bool {
        if case .domain(let domain, _) = self { domain.counting == nil } else { false }
    }

    /// The same part with a way of counting. If its file names none, `counting` gives that for the domain's name.
    public func settled(by counting: (String) -> Counting) -> RuleFile.Contents {
        guard leavesCountingOpen, case .domain(var domain, let rules) = self else { return self }
        let way: Counting = counting(domain.name)
        domain.counting = way
        return .domain(domain, rules: rules.map { $0.counted(in: way) })
    }

    /// The same for a cluster with these domains.
    public func settled(among domains: [DomainOutline]) -> RuleFile.Contents {
        settled { name in
            guard let stored = domains.first(where: { $0.domain.utf8.elementsEqual(name.utf8) }) else {
                return .standard
            }
            return Counting(name: stored.counting) ?? .standard
        }
    }
}

extension Rule {
    /// A rule of a new domain, for another way of counting. ``DomainReader`` accepts only numbers that suit them all.
    fileprivate func counted(in counting: Counting) -> Rule {
        guard let quota = quotas.first, let unit = TimeUnit(nanoseconds: quota.period.length) else { return self }
        return (try? counting.rule(named: name, quota.tokens, per: unit, isShadow: shadow)) ?? self
    }
}
