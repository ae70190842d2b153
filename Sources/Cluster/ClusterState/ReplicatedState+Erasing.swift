import MillraceAccounts
package import MillraceLimiterCore

// A key's name is not only in the account of its rule. The rule's trials have counted it too, and earlier versions of
// the rule may have had an override for it.

extension ReplicatedState {
    /// The last version of a rule that is deleted now.
    package func deletedRule(named name: String) -> VersionedRule? {
        deletedRules.entries.first { $0.rule.rule.name == name }?.rule
    }

    /// Takes the keys that a batch has erased out of those places.
    mutating func finishErasing(_ requests: [KeyRequest]) -> [Effect] {
        let trials: [String: Set<String>] = trials(ofRules: Set(requests.map(\.rule)))
        let inTrials: [KeyRequest] = requests.flatMap { request in
            (trials[request.rule] ?? []).sorted().map { KeyRequest(rule: $0, items: request.items) }
        }
        for request in inTrials { accounts.erase(fromTrial: request) }
        var keys: [String: Set<[UInt8]>] = [:]
        for request in requests + inTrials { keys[request.rule, default: []].insert(request.items[0].key) }
        return (forgetOverrides(of: keys) ? [.rulesChanged] : [])
            + (inTrials.isEmpty ? [] : [.erasedFromTrials(inTrials)])
    }

    /// The trials that these rules have, or have had. One that has become a rule of its own is none.
    private func trials(ofRules names: Set<String>) -> [String: Set<String>] {
        let latest: [Rule] = rules.map(\.rule) + deletedRules.entries.map(\.rule.rule)
        var trials: [String: Set<String>] = [:]
        for rule in latest + history.entries.compactMap({ $0.before?.tries == nil ? nil : $0.before }) {
            if let tried = rule.tries, names.contains(tried) { trials[tried, default: []].insert(rule.name) }
        }
        guard !trials.isEmpty else { return [:] }
        let others: Set<String> = Set(latest.filter { $0.tries == nil }.map(\.name))
        return trials.mapValues { $0.subtracting(others) }
    }

    /// Removes the overrides of keys from all but the rules in force. Those are the operator's, and while one names a
    /// key, its history stays true. Returns whether ``rules`` has changed.
    private mutating func forgetOverrides(of erased: [String: Set<[UInt8]>]) -> Bool {
        var (keys, hasChanged): ([String: Set<[UInt8]>], Bool) = (erased, false)
        for name in erased.keys {
            guard let at = rules.place(ofRule: name) else { continue }
            keys[name]!.subtract(rules[at].rule.overrides.map { Array($0.key.utf8) })
            let cleaned: VersionedRule = rules[at].withoutOverrides(of: keys[name]!)
            hasChanged = hasChanged || cleaned != rules[at]
            rules[at] = cleaned
        }
        deletedRules.forgetOverrides(of: keys)
        history.forgetOverrides(of: keys)
        return hasChanged
    }
}

extension VersionedRule {
    func withoutOverrides(of keys: Set<[UInt8]>) -> VersionedRule {
        var cleaned: VersionedRule = self
        cleaned.rule = rule.withoutOverrides(of: keys)
        for i in previous.indices { cleaned.previous[i].overrides.removeAll { keys.contains(Array($0.key.utf8)) } }
        return cleaned
    }
}
