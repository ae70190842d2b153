import MillraceAccounts
import MillraceBasics
import MillraceClusterState
import MillraceLimiterCore

// The buckets that a request about keys concerns.

extension RuleDirectory {
    /// The bucket of a request's first key, with all of its burst.
    func wholeBucket(of request: KeyRequest) -> RequestedBucket? {
        let (name, key) = (Array(request.rule.utf8), request.items[0].key)
        guard let found = bucket(rule: name.span.bytes, key: key.span.bytes) else { return nil }
        return (request.plan.flatMap { bucket(found, plan: $0) } ?? found).with(.critical)
    }

    /// One of the token buckets of the request's key; nil if no owner has any. They all share the owner's record. That
    /// of its own plan comes first, since a crash costs each rate another time.
    func anyRate(for request: KeyRequest, state: borrowing ReplicatedState) -> RequestedBucket? {
        let directory: RuleDirectory = rules(for: request, state: state)
        guard let place = directory.rules.place(ofRule: request.rule),
            !directory.rules[place].isInLog
        else { return nil }
        let policy: AccountPolicy = directory.policies[place]
        // A reset must not happen by half, so what the log would refuse does not reach the owner.
        if let plan = request.plan, policy.index(of: PlanID(name: plan)) == nil { return nil }
        let hasOverrides: Bool = !directory.rules[place].rule.overrides.isEmpty
        let own: Int? = wholeBucket(of: request).flatMap {
            policy.index(of: state.accounts.tier(of: $0.id, in: policy, requested: $0.plan).id)
        }
        let tiers: [Int] = [own ?? 0] + policy.tiers.indices
        let tier: Int? = tiers.first { policy.tiers[$0].limit != nil } ?? (hasOverrides ? 0 : nil)
        return tier.map { directory.rate(ofRule: place, tier: $0, key: request.items[0].key) }
    }

    /// The resets that owners must make before the log makes a request's changes.
    func resets(for request: KeyRequest, numbered number: UInt64, state: borrowing ReplicatedState) -> [PendingRequest]
    {
        // What the log would refuse does not reach the owners.
        guard request.others.isEmpty || state.accounts.accepts(request) else { return [] }
        var resets: [PendingRequest] = []
        for part in request.parts where part.items.first?.action.resetsRate == true {
            guard let rate = anyRate(for: part, state: state) else { continue }
            resets.append(
                PendingRequest(bucket: rate, key: part.items[0].key, cost: 0, purpose: .reset, number: number))
        }
        return resets
    }

    /// The keys of a request that get another plan, each with its account.
    func newPlans(by request: KeyRequest) -> [(account: RequestedBucket, plan: PlanID)] {
        guard let place = rules.place(ofRule: request.rule), !rules[place].isInLog else { return [] }
        let name: [UInt8] = Array(request.rule.utf8)
        return request.items.compactMap { item in
            guard case .plan(let stored) = item.action,
                let account = bucket(rule: name.span.bytes, key: item.key.span.bytes), account.isAccount
            else { return nil }
            return (account, stored.map(PlanID.init(name:)) ?? policies[place].plan(ofAddress: item.key))
        }
    }

    /// These rules, or else the deleted rule of a key that is erased: its bucket goes on if the rule comes back.
    private func rules(for request: KeyRequest, state: borrowing ReplicatedState) -> RuleDirectory {
        guard request.items[0].action == .erase, state.home(ofRule: request.rule) == nil,
            let deleted = state.deletedRule(named: request.rule)
        else { return self }
        return RuleDirectory(rules: [deleted], hash: hash, drift: drift)
    }
}
