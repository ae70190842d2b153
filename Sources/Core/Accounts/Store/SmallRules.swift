import MillraceLimiterCore

/// Lists the named keys of each rule that has few, so that its export need not look at the keys of all other rules.
///
/// A large rule has no list, which would add a fifth to the memory of each customer. Its export takes longer than
/// skipping the other rules' keys does.
struct SmallRules: Sendable {
    private struct Keys: Sendable {
        var count: Int = 0
        /// It may also have keys that are gone. Nil once the rule has been large.
        var accounts: Set<BucketID>? = []
    }

    private var byRule: [UInt64: Keys] = [:]

    /// A rule with more keys is large.
    static let maximumKeys: Int = 8_192

    /// A rule's keys above `last`, in ascending order, and perhaps some that are gone. Nil if the rule is large.
    func accounts(of rule: UInt64, after last: BucketID?) -> [BucketID]? {
        byRule[rule, default: Keys()].accounts?.filter { id in last.map { $0 < id } ?? true }.sorted()
    }

    /// `isNamed` says which of the rule's earlier keys are still there.
    mutating func add(_ account: BucketID, to rule: UInt64, isNamed: (BucketID) -> Bool) {
        func add(to keys: inout Keys) {
            keys.count += 1
            if keys.count > SmallRules.maximumKeys { keys.accounts = nil }
            if keys.accounts?.count ?? 0 > 2 * keys.count { keys.accounts = keys.accounts?.filter(isNamed) }
            keys.accounts?.insert(account)
        }
        add(to: &byRule[rule, default: Keys()])
    }

    mutating func removeKey(of rule: UInt64) {
        byRule[rule]!.count -= 1
        if byRule[rule]!.count == 0 { byRule[rule] = nil }
    }
}
