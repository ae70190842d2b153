import MillraceAccounts
import MillraceLimiterCore

// What the holder of an embedded client does for the calls that its node decides.

extension Holder {
    /// The call in the form that goes to the node; nil if the client decides it itself. The node takes the calls that
    /// have an idempotency key, make or end a reservation, or would move a rule to the log.
    func named(_ request: PendingRequest) -> NamedCall? {
        guard let directory else { return nil }
        guard let call = request.joint else {
            return request.idempotencyKey == nil ? nil : NamedCall(request, in: directory)
        }
        switch call.kind {
        case .end(let id, _) where calls.reservations.contains(id): return nil
        case _ where request.idempotencyKey != nil: return NamedCall(request, in: directory)
        case .acquire where call.permits.count == 1 || call.permits.allSatisfy(\.bucket.isInLog): return nil
        case .acquire, .charge, .reserve, .end, .progress, .undo: return NamedCall(request, in: directory)
        }
    }

    /// Returns the client's loans of a call's keys, and forgets their cached refusals. The node must find those tokens,
    /// and its decision may block a key or return tokens to it.
    mutating func makeWay(for request: PendingRequest, store: some AllowanceStore, now: ClockTime) {
        let permits: [JointCall.Permit] = request.joint?.permits ?? []
        for bucket in request.joint.map({ $0.refilled + permits.map(\.bucket) }) ?? [request.bucket]
        where bucket.id != .none {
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
