import Synchronization

/// Counts what a node has refused at its doors. Safe to use from any thread.
package final class Overloads: Sendable {
    private let counts = Mutex<[String: UInt64]>([:])

    /// By the rule's name. Callers' own limits, and batches that name no known rule, have ``RuleDirectory/adHocName``.
    package var byRule: [String: UInt64] { counts.withLock { $0 } }

    /// `rule` is a ``RequestedBucket/ruleHash``.
    package func add(_ count: Int, to rule: UInt64, in directory: RuleDirectory?) {
        let name: String = directory?.name(ofRuleWithHash: rule) ?? RuleDirectory.adHocName
        counts.withLock { counts in
            counts[name, default: 0] += UInt64(count)
            // Only deleted rules can make it so large.
            if counts.count > 2 * RuleDirectory.maximumRules {
                counts = counts.filter { directory?.rules.place(ofRule: $0.key) != nil }
            }
        }
    }
}
