import MillraceAccounts
import MillraceLimiterCore

// What the holder of an embedded client does for the calls that its node decides.

extension Holder {
    /// The call by its names, if a node decides it better: the log keeps reservations and ids, and only a node knows
    /// enough to block the right key of several.
    func named(_ request: PendingRequest) -> NamedCall? {
        guard let directory else { return nil }
        guard let call = request.joint else {
            return request.idempotencyKey == nil ? nil : NamedCall(request, in: directory)
        }
        switch call.kind {
        case .end(let id, let actual):
            return calls.reservations.contains(id) ? nil : NamedCall(ending: id, actual: actual)
        case _ where request.idempotencyKey != nil: return NamedCall(call, in: directory)
        case .acquire where call.permits.allSatisfy({ directory.policy(of: $0.bucket)?.blockFor == nil }): return nil
        case .acquire, .reserve: return NamedCall(call, in: directory)
        }
    }

    /// Prepares for passing a call: see ``makeWay(for:store:now:)``. It also returns what it has borrowed of a
    /// reservation's rates, under any plan, since their owners count that as used. The result names those rates.
    mutating func prepareToPass(_ request: PendingRequest, store: some AllowanceStore, now: ClockTime) -> [BucketID] {
        makeWay(for: request, store: store, now: now)
        guard let call = request.joint, case .reserve = call.kind, let directory else { return [] }
        var returned: [BucketID] = []
        for permit in call.permits {
            for tier in directory.policy(of: permit.bucket)?.tiers ?? [] {
                guard let rate = directory.rate(of: permit.bucket, key: permit.key, plan: tier.id),
                    store.withTable(for: rate.id, { [drift] in $0.held(rate.id, scaled: drift.longest(now.ns)) > 0 })
                        || hasSettlement(of: rate.id)
                else { continue }
                loans.end(rate, key: permit.key)
                settleSpent(of: rate.id, returnsRest: true, store: store, now: now)
                returned.append(rate.id)
            }
        }
        if !returned.isEmpty { settle([], now: now) }
        return returned
    }

    /// Whether spans of a bucket have yet to get into a report.
    func hasSettlement(of id: BucketID) -> Bool {
        conversations.contains { $0.settled.contains { $0.bucket.id == id } }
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
