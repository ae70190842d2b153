/// Where a rule wants its rates to be counted (design, "A rule has one home").
public enum CountedBy: UInt8, CaseIterable, Sendable {
    /// At the owners, until the rule or a call needs the log.
    case either
    /// At the owners. Calls that would move the rule are rejected.
    case owners
    case log

    /// As a rule file writes it.
    public var name: String {
        switch self {
        case .either: "auto"
        case .owners: "owners"
        case .log: "log"
        }
    }
}

extension Rule {
    /// Whether the log counts it from the start. A trial or a shadow rule never blocks, but may be enforced later.
    public var needsLog: Bool { countedBy == .log || !periods.isEmpty || blockFor != nil }

    /// The same rule with another ``countedBy``.
    public func counted(by home: CountedBy) -> Rule {
        var rule: Rule = self
        rule.countedBy = home
        return rule
    }
}
