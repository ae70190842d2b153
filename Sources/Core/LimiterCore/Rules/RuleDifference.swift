import MillraceBasics

/// A rule that was added, changed or deleted, by its places in two lists. What is made of the other rules can be kept.
package struct RuleDifference: Equatable, Sendable {
    /// Nil if it was added.
    package let old: Int?
    /// Nil if it was deleted.
    package let new: Int?

    /// All differences, in the lists' order. The rules that it leaves out are the same in both, and in the same order.
    ///
    /// If a list is not sorted by name, a rule may count as deleted and added although it is the same.
    package static func all(from old: [VersionedRule], to new: [VersionedRule]) -> [RuleDifference] {
        var all: [RuleDifference] = []
        var (i, j): (Int, Int) = (0, 0)
        while i < old.count || j < new.count {
            if i < old.count, j < new.count, old[i].rule.name == new[j].rule.name {
                if !old.span.inPlace(at: i, { one in new.span.inPlace(at: j) { one.isSame(as: $0) } }) {
                    all.append(RuleDifference(old: i, new: j))
                }
                (i, j) = (i + 1, j + 1)
            } else if j == new.count || i < old.count && old[i].rule.name < new[j].rule.name {
                all.append(RuleDifference(old: i, new: nil))
                i += 1
            } else {
                all.append(RuleDifference(old: nil, new: j))
                j += 1
            }
        }
        return all
    }
}

extension VersionedRule {
    /// Unlike `==`, it compares the keys of overrides by their bytes: equal strings may be different keys.
    fileprivate func isSame(as other: VersionedRule) -> Bool {
        self == other
            && (rule.overrides.sharesMemory(with: other.rule.overrides)
                || zip(rule.overrides, other.rule.overrides).allSatisfy { $0.key.utf8.elementsEqual($1.key.utf8) })
    }
}

extension Array {
    /// Whether both are unchanged copies of one array. If not, they may still be equal.
    package func sharesMemory(with other: Array) -> Bool {
        withUnsafeBufferPointer { own in other.withUnsafeBufferPointer { own.baseAddress == $0.baseAddress } }
    }
}
