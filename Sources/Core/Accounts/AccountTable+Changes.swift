import Basics
package import LimiterCore

// What operators do to keys.

extension AccountTable {
    /// The last changes of keys, newest first.
    package var pastChanges: [PastKeyChange] { history.all.reversed() }

    /// The account of a key of the rule with this hash.
    private func account(of key: [UInt8], rule: UInt64) -> BucketID {
        hash.bucket(rule: rule, key: key.span.bytes, identity: (0, 0), tau: 0).1
    }

    /// Makes all changes of a request, or none.
    mutating func change(_ request: KeyRequest, by origin: ChangeOrigin, at index: LogIndex) -> KeyAnswer {
        let rule: UInt64 = hash(ofRule: request.rule)
        guard let policy = policies[rule] else { return .noSuchRule }
        if let refusal = refusal(of: request, rule: rule, policy) { return .refused(refusal) }
        let limits: AccountLimits = .rule(rule, plan: .none)
        for item in request.items {
            let account: BucketID = account(of: item.key, rule: rule)
            switch item.action {
            case .show: continue
            case .reset:
                let plan: PlanID = tier(of: account, for: request, policy).id
                reset(account, by: knowsCalls ? .rule(rule, plan: plan) : limits)
            case .plan(let name):
                plans.set(account, to: name.map { StoredPlan(plan: PlanID(name: $0), rule: knowsCalls ? rule : 0) })
            case .block(let time):
                store(time.map { Block(until: clock.time + $0, limit: LimitNumber(limits)) }, as: account)
            case .grant(let tokens):
                for terms in quotas(of: account, for: request, rule: rule, policy) { grant(tokens, to: terms) }
            }
        }
        history.add(request, by: origin, version: index)
        return .done(nil)
    }

    private func refusal(of request: KeyRequest, rule: UInt64, _ policy: AccountPolicy) -> String? {
        func refusal(ofPlan name: String?) -> String? {
            guard let name, policy.index(of: PlanID(name: name)) == nil else { return nil }
            let known: [String] = policy.tiers.compactMap(\.name)
            return "rule '\(request.rule)' has no plan '\(name)': "
                + (known.isEmpty ? "add it to the rule first" : "its plans are \(known.joined(separator: ", "))")
        }
        if let reason = refusal(ofPlan: request.plan) { return reason }
        var granted: Amount = .zero
        for item in request.items {
            if case .plan(let name) = item.action, let reason = refusal(ofPlan: name) { return reason }
            guard case .grant(let tokens) = item.action else { continue }
            granted += tokens
            let quotas: [CounterTerms] = quotas(of: account(of: item.key, rule: rule), for: request, rule: rule, policy)
            if quotas.isEmpty { return "the key has no quota to add tokens to: reset it, or give it another plan" }
            for terms in quotas {
                let known: Int64 = window(terms, at: clock).counter.granted
                guard (granted + known).value > Quota.maximumTokens else { continue }
                return "a window can be granted \(Quota.maximumTokens) tokens in all: grant fewer"
            }
        }
        return nil
    }

    private func tier(of account: BucketID, for request: KeyRequest, _ policy: AccountPolicy) -> AccountPolicy.Tier {
        let byAddress: PlanID =
            request.onlyKey.map { knowsCalls ? policy.plan(ofAddress: $0) : policy.formerPlan(ofAddress: $0) } ?? .none
        return tier(of: account, in: policy, requested: request.plan.map(PlanID.init(name:)) ?? byAddress).tier
    }

    /// The counters that limit a key under its plan.
    private func quotas(
        of account: BucketID, for request: KeyRequest, rule: UInt64, _ policy: AccountPolicy
    ) -> [CounterTerms] {
        let tier: AccountPolicy.Tier = tier(of: account, for: request, policy)
        return policy.counters(of: account, in: tier, limit: LimitNumber(.rule(rule, plan: .none)))
            .filter { $0.tokens != nil }
    }

    private mutating func grant(_ tokens: Int64, to terms: CounterTerms) {
        var counter: Counter = window(terms, at: clock).counter
        counter.granted = min(Quota.maximumTokens, counter.granted + tokens)
        store(terms.stored(counter, keepsEnds: knowsCalls), as: terms.id)
    }

    private mutating func reset(_ account: BucketID, by limits: AccountLimits) {
        store(nil as Block?, as: account)
        reservations.update(of: account) { $0.forget(account) }
        let own: [CounterTerms] = allCounters(of: account, by: limits)
        for end in CallerWindow.endsInRules {
            let id: BucketID = CounterTerms(end.period!, quota: nil, of: account, limit: LimitNumber(limits)).id
            if counters[id] != nil, !own.contains(where: { $0.id == id }) { store(nil as Counter?, as: id) }
        }
        for terms in own {
            guard counter(terms.id, at: clock) != nil else { continue }
            var counter: Counter = window(terms, at: clock).counter
            (counter.used, counter.granted, counter.start, counter.isReset) = (0, 0, clock.time, knowsCalls)
            if knowsCalls { counter.lentUntil = 0 }
            // Any other window begins anew with the next request.
            store(
                terms.isFixed && counter.previousUsed > 0 ? terms.stored(counter, keepsEnds: knowsCalls) : nil,
                as: terms.id)
        }
    }
}
