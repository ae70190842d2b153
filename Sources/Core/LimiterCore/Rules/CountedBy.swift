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

    /// About the time of two commits, in nanoseconds.
    package static let shortestFillInLog: Int64 = 20_000_000

    /// A rate that the log may not reach, because calls that cannot wait get at most one burst for each commit.
    package var shortBurst: Limit? {
        let limits: [Limit] = [limit] + plans.compactMap(\.limit) + overrides.map(\.limit)
        return onLimit == .reject ? limits.first { $0 != .unlimited && $0.tolerance < Rule.shortestFillInLog } : nil
    }

    /// Whether calls that would move it to the log are refused. One stray call must not halve a rate for good.
    var staysWithOwners: Bool { countedBy == .owners || !needsLog && !shadow && shortBurst != nil }

    /// The same rule with another ``countedBy``.
    public func counted(by home: CountedBy) -> Rule {
        var rule: Rule = self
        rule.countedBy = home
        return rule
    }
}

extension Limit {
    /// The smallest burst with which the log reaches this rate.
    package var leastBurstInLog: Int64 {
        Int64(clamping: (Int128(tokens) * Int128(Rule.shortestFillInLog) + Int128(period) - 1) / Int128(period))
    }
}
