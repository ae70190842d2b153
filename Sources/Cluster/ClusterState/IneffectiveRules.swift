package import MillraceLimiterCore

/// Finds settings that would have no effect on slots.
///
/// This is checked when rules are submitted. Rules that are already in a log or a snapshot still load.
package enum IneffectiveRules {
    /// Why these changes of the `current` rules are refused; nil if they are not.
    package static func refusal(of changes: [RuleChange], to current: [Rule]) -> String? {
        var rules = Dictionary(current.map { ($0.name, $0) }) { first, _ in first }
        var changed: Set<String> = []
        for change in changes {
            if case .delete(let name) = change { rules[name] = nil }
            if case .put(let rule) = change, rules.updateValue(rule, forKey: rule.name) != rule {
                changed.insert(rule.name)
            }
        }
        for rule in rules.values.filter(\.shadow).sorted(by: { $0.name < $1.name }) {
            if rule.concurrency != nil, changed.contains(rule.name) {
                return "rule '\(rule.name)': slots are always enforced, so a shadow rule can limit only the rate: "
                    + "omit 'shadow' or 'concurrency'"
            }
            if let tried = rule.tries, rules[tried]?.limitsTokens == false,
                !changed.isDisjoint(with: [rule.name, tried])
            {
                return "rule '\(rule.name)' cannot be tried beside '\(tried)', which has no rate: "
                    + "a trial sees requests for tokens, but none for slots"
            }
        }
        return nil
    }
}
