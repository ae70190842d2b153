import Accounts
import LimiterCore

// What the holder of an embedded client does for the calls that its node decides.

extension Holder {
    /// The call by its names, if a node decides it better: the log keeps reservations and ids, and only a node knows
    /// enough to block the right key of several.
    func named(_ request: PendingRequest, store: some AllowanceStore, now: ClockTime) -> NamedCall? {
        guard let directory else { return nil }
        guard let call = request.joint else {
            return request.idempotencyKey == nil ? nil : NamedCall(request, in: directory)
        }
        switch call.kind {
        case .end(let id, let actual):
            return calls.reservations.contains(id) ? nil : NamedCall(ending: id, actual: actual)
        case _ where request.idempotencyKey != nil: return NamedCall(call, in: directory)
        case .acquire where call.permits.allSatisfy({ directory.policy(of: $0.bucket)?.blockFor == nil }): return nil
        // The owner counts those tokens as used, and might refuse the node.
        case .reserve where call.permits.contains(where: { hasAllowance(for: $0, store: store, now: now) }): return nil
        case .acquire, .reserve: return NamedCall(call, in: directory)
        }
    }

    /// Whether it has borrowed tokens of a permit's rate, under any plan.
    private func hasAllowance(for permit: JointCall.Permit, store: some AllowanceStore, now: ClockTime) -> Bool {
        let plans: [PlanID] = directory?.policy(of: permit.bucket)?.tiers.map(\.id) ?? []
        return plans.contains { plan in
            guard let rate = directory?.rate(of: permit.bucket, key: permit.key, plan: plan) else { return false }
            return store.withTable(for: rate.id) { $0.held(rate.id, scaled: drift.longest(now.ns)) > 0 }
        }
    }

    /// Returns what it has borrowed of a call's quotas, and forgets what it has heard of its keys. The node must find
    /// those tokens, and its decision may block a key or return tokens to it.
    mutating func makeWay(for request: PendingRequest, store: some AllowanceStore, now: ClockTime) {
        let permits: [JointCall.Permit] = request.joint?.permits ?? []
        for bucket in permits.isEmpty ? [request.bucket] : permits.map(\.bucket) where bucket.id != .none {
            if permits.isEmpty {
                let rate: BucketID = accounts.open[bucket.id]?.loan?.view.rate?.id ?? bucket.id
                store.withTable(for: rate) { $0.doubtRefusals(of: rate, scaled: drift.longest(now.ns)) }
            }
            guard accounts.open[bucket.id] != nil else { continue }
            returnAll(of: bucket.id, store: store, now: now)
            accounts.due.append(bucket.id)
        }
    }
}
