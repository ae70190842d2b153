import MillraceBasics
import MillraceJudge
package import MillraceLimiterCore

/// A change of a rule under which its customers would have other names.
///
/// Unlike a ``RuleRisk``, it has no watch in the log: nodes of earlier releases apply such a change, and all nodes must
/// apply an entry alike. So only a survey finds it, and misses a first customer who comes during the change.
package struct KeyRenaming: Sendable {
    /// The customers found so far.
    private(set) var loss: RuleLoss
    /// A customer is a key that would lose something with its rule.
    private let deletion: RuleRisk

    /// Nil if the keys keep their names.
    package init?(from before: Rule, to after: Rule) {
        let kind: RuleLoss.Kind
        if !before.hasSecretKeys, after.hasSecretKeys {
            kind = .names
        } else if case (.header, .header) = (before.keySource, after.keySource),
            before.keySource.hasScheme != after.keySource.hasScheme
        {
            kind = .scheme
        } else {
            return nil
        }
        guard let deletion = RuleRisk(from: before, to: nil) else { return nil }
        (self.deletion, loss) = (deletion, RuleLoss(rule: before.name, kind: kind))
    }

    /// Counts a key of the rule if it is a customer whose name would change.
    mutating func visit(_ id: BucketID, named name: AccountName, in books: borrowing Books) {
        let isRenamed: Bool =
            loss.kind == .names ? name.key.withBytes(KeyFingerprint.replaces) : VisitorKey(name.key) == nil
        guard isRenamed else { return }
        if deletion.lostHoldings(of: id, in: books).isEmpty {
            guard !deletion.lostUsage(of: id, named: name, in: books).isEmpty else { return }
        }
        loss.add(name.key.array)
    }
}
