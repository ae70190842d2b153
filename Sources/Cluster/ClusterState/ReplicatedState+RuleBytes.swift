import MillraceBasics
import MillraceLimiterCore

/// The size of all rules. The limits on their number and on each of them would allow more than a snapshot can hold.
extension ReplicatedState {
    /// The maximum size of all overrides, weights and plans, in bytes. Each counts 64 more than its key. Earlier
    /// versions count, and so do deleted rules until their buckets have refilled.
    public static let maximumRuleBytes = 64 << 20

    /// Why these changes would make the rules too large; nil if they may be proposed.
    ///
    /// This is not checked when they are applied, since nodes of all versions must agree there.
    public func refusal(ofSize changes: [RuleChange], maximum: Int = maximumRuleBytes) -> String? {
        var added = 0
        for case .put(let rule) in changes where rule.listBytes > 0 {
            if rules.place(ofRule: rule.name).map({ rules[$0].rule }) != rule { added += rule.listBytes }
        }
        guard added > 0 else { return nil }
        let axis = latestAxis
        var bytes = added
        rules.span.forEachInPlace { bytes += $1.listBytes }
        for deleted in deletedRules.entries where deleted.refilled > axis { bytes += deleted.rule.listBytes }
        guard bytes > maximum else { return nil }
        return "the overrides and weights of all rules would have \(bytes) bytes, and the maximum is \(maximum): "
            + "delete large rules, and wait until their buckets have refilled"
    }
}

extension VersionedRule {
    fileprivate var listBytes: Int { previous.reduce(rule.listBytes) { $0 + Rule.bytes(of: $1.overrides) } }
}

extension Rule {
    private static let entryBytes = 64

    fileprivate var listBytes: Int {
        (concurrency?.weights ?? []).reduce(Rule.bytes(of: overrides) + accountBytes) {
            $0 + Rule.entryBytes + $1.client.utf8.count
        }
    }

    fileprivate static func bytes(of overrides: [Override]) -> Int {
        overrides.reduce(0) { $0 + entryBytes + $1.key.utf8.count }
    }
}
