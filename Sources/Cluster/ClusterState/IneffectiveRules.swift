package import MillraceDescriptors
package import MillraceLimiterCore

/// Finds rules that would not do what they say: settings without effect on slots, and meters that are none.
///
/// This is checked when rules are submitted. Rules that are already in a log or a snapshot still load.
package enum IneffectiveRules {
    /// Why these changes of the `current` rules, which are sorted by name, are refused; nil if they are not.
    package static func refusal(of changes: [RuleChange], to current: [VersionedRule], domains: [Domain] = [])
        -> String?
    {
        // A deleted rule is there as nil.
        var touched: [String: Rule?] = [:]
        var changed: Set<String> = []
        func next(named name: String) -> Rule? { touched[name] ?? current.place(ofRule: name).map { current[$0].rule } }
        for change in changes {
            if case .delete(let name) = change { touched[name] = .some(nil) }
            if case .put(let new) = change, next(named: new.name) != new {
                touched[new.name] = new
                changed.insert(new.name)
            }
        }
        // A domain's own rules come in another kind of change, and may be edited afterwards.
        for case let rule? in changed.sorted().map(next(named:)) where rule.isGuardByName {
            if current.place(ofRule: rule.name).map({ current[$0].rule.isGuardByName }) == true { continue }
            if domains.contains(where: { $0.ruleNames.contains(rule.name) }) { continue }
            return "rule '\(rule.name)': names that begin with '\(AccountPolicy.prefixOfDomains)' are for Envoy's "
                + "domains, whose quotas are no meters: choose another name, or add 'lend: true' if it bills nobody"
        }
        let trials: [String] = current.indices.filter { current[$0].rule.tries.map(changed.contains) == true }
            .map { current[$0].rule.name }
        for case let rule? in changed.union(trials).sorted().map(next(named:)) where rule.shadow {
            if rule.concurrency != nil, changed.contains(rule.name) {
                return "rule '\(rule.name)': slots are always enforced, so a shadow rule can limit only the rate: "
                    + "omit 'shadow' or 'concurrency'"
            }
            if let tried = rule.tries, next(named: tried)?.limitsTokens == false,
                !changed.isDisjoint(with: [rule.name, tried])
            {
                return "rule '\(rule.name)' cannot be tried beside '\(tried)', which has no rate: "
                    + "a trial sees requests for tokens, but none for slots"
            }
        }
        return nil
    }
}
