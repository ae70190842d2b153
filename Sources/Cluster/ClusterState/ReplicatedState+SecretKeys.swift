import MillraceAccounts
import MillraceBasics
package import MillraceJudge
package import MillraceLimiterCore

// Under a rule with secret keys, the state has only fingerprints. Requests get theirs when they are made. What was
// stored or proposed before the rule became secret is dealt with here.

extension ReplicatedState {
    /// The rules whose keys come from a header field with credentials, also deleted ones and trials.
    var rulesWithCredentials: Set<String> {
        let all: [Rule] = rules.map(\.rule) + deletedRules.entries.map(\.rule.rule)
        let own: Set<String> = Set(all.filter(\.keySource.isCredential).map(\.name))
        return own.union(all.filter { $0.tries.map(own.contains) == true }.map(\.name))
    }

    /// Makes all versions of these rules secret, so that no rollback strands their keys, and renames the keys.
    mutating func useFingerprints(inRules names: Set<String>) {
        guard !names.isEmpty else { return }
        func secret(_ rule: Rule) -> Rule {
            names.contains(rule.name) && (rule.tries == nil || rule.keySource.isCredential) ? rule.withSecretKeys : rule
        }
        func secret(_ versioned: VersionedRule) -> VersionedRule {
            guard names.contains(versioned.rule.name) else { return versioned }
            var new: VersionedRule = versioned
            new.rule = secret(new.rule)
            for i in new.previous.indices { new.previous[i].overrides = new.previous[i].overrides.withFingerprints }
            return new
        }
        rules = rules.map(secret)
        deletedRules = DeletedRules(deletedRules.entries.map { .init(rule: secret($0.rule), refilled: $0.refilled) })
        history = RuleHistory(
            history.entries.map { entry in
                var new: RuleHistory.Entry = entry
                new.before = entry.before.map(secret)
                return new
            }, forgotten: history.forgotten)
        followRules()
        accounts.useFingerprints(inRules: names)
    }

    /// The same request, with fingerprints if its rule has secret keys, or had when it was deleted.
    package func named(_ request: KeyRequest) -> KeyRequest {
        guard request.others.isEmpty else { return KeyRequest(together: request.parts.map { named($0) }) }
        return secretSource(ofRule: request.rule) != nil ? request.withFingerprints : request
    }

    /// Why a request, before it is ``named(_:)``, would miss the secret key that was meant; nil if it would not.
    package func misspelling(in request: KeyRequest) -> String? {
        for part in request.parts {
            guard let source = secretSource(ofRule: part.rule) else { continue }
            var last: [UInt8]?
            for key in part.items.map(\.key) + [part.query?.key].compactMap(\.self) where key != last {
                last = key
                let fault: String? =
                    KeySpelling.fault(of: key, from: source)
                    ?? KeySpelling.fault(of: key) { accounts.account(of: $0, rule: part.rule).name != nil }
                if let fault { return "\(part.rule): \(fault)" }
            }
        }
        return nil
    }

    /// Where a rule's keys come from; nil unless they are secret.
    private func secretSource(ofRule name: String) -> KeySource? {
        guard let rule = (rules.place(ofRule: name).map { rules[$0] } ?? deletedRule(named: name))?.rule,
            rules.hasSecretKeys(rule)
        else { return nil }
        return (rule.tries.flatMap(rules.place(ofRule:)).map { rules[$0].rule } ?? rule).keySource
    }

    /// Takes a credential out of a request that was made under earlier rules. Its caller must then ask again.
    package func withhold(credentialOf request: inout AccountRequest) {
        guard !secretRules.isEmpty, let rule = request.limits.rule, secretRules.contains(rule),
            request.key?.withBytes(KeyFingerprint.replaces) == true
        else { return }
        // No rule has this hash.
        (request.limits, request.key) = (.rule(~rule, plan: .none), nil)
    }

    /// The same for a batch that was on its way when a rule became secret.
    func withoutCredentials(_ batch: AccountBatch) -> AccountBatch {
        guard !secretRules.isEmpty else { return batch }
        var clean: AccountBatch = batch
        for (i, operation) in batch.operations.enumerated() {
            switch operation {
            case .change(let request, let origin): clean.operations[i] = .change(named(request), by: origin)
            case .request(var request) where request.key != nil:
                withhold(credentialOf: &request)
                if request.key == nil { clean.operations[i] = .request(request) }
            case .call(var call):
                for k in call.permits.indices { withhold(credentialOf: &call.permits[k]) }
                clean.operations[i] = .call(call)
            default: break
            }
        }
        return clean
    }
}

extension [VersionedRule] {
    /// The names of the rules that count by fingerprints.
    var withSecretKeys: [String] {
        var names: [String] = []
        span.forEachInPlace { if hasSecretKeys($1.rule) { names.append($1.rule.name) } }
        return names
    }
}
