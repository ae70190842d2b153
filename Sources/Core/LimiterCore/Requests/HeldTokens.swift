/// Tokens that were taken for a request and may still be put back: one of several permits, or a reservation.
///
/// Settle them once. If that never happens, they count as used, which is safe.
package struct HeldTokens: Sendable {
    var bucket: RequestedBucket
    /// The key's own bytes.
    var key: [UInt8]
    var cost: Int64
    /// When the caller asked for them.
    var since: ClockTime
    /// Their span; nil if they cannot be put back, because the epoch of the owner that gave them is not known here.
    var span: HeldSpan?
    /// When they were taken out of an allowance here; nil if they came from the owner, which has counted them.
    var takenAt: ClockTime?
    /// The decision that the caller got with them.
    var decision: Decision?
    var purpose = Purpose.take

    /// Spends `used` of them, and puts the rest back into the allowances. With `returns`, or if there is no room, the
    /// next report takes them to the owner, so that any node can use them.
    package func settle(
        used: Int64, returns: Bool = false, on store: some AllowanceStore, drift: DriftBound, now: ClockTime
    ) {
        precondition(used >= 0 && used <= cost, "\(used) of \(cost) tokens")
        // A shadow rule lets a request pass that has taken nothing.
        if let account = decision?.account, let view = account.view, used < account.tokens {
            store.withTable(for: view.account.id) { $0.accounts.putBack(account.tokens - used, of: view) }
        }
        if let rate { settle(used: used, of: rate, returns: returns, on: store, scaled: drift.longest(now.ns)) }
        if used > 0, takenAt != nil {
            store.withTable(for: bucket.id) { $0.decisions.noteAllowed(bucket.ruleIndex, bucket.ruleHash) }
        }
        if bucket.isWatched, used > 0, let decision {
            store.tell(
                WatchedRequest(bucket, key: key, cost: used, purpose: purpose, decision: decision, arrived: now))
        }
    }

    /// The token bucket that they are from; nil if they are only from quotas.
    var rate: RequestedBucket? { bucket.asksAccount ? decision?.account?.view?.rate(for: bucket) : bucket }

    private func settle(
        used: Int64, of rate: RequestedBucket, returns: Bool, on store: some AllowanceStore, scaled: Int64
    ) {
        if used > 0, let takenAt {
            store.spent(used, of: rate, at: takenAt)
            if let span { store.spent(span, of: rate) }
        }
        store.withTable(for: rate.id) { table in
            if used > 0, takenAt != nil { table.noteUse(of: used, rate.id) }
            guard let span, let time = rate.time(of: used), !table.wasReset(rate.id, since: since) else { return }
            let settled = SettledReservation(bucket: rate, key: key, span: span, used: time)
            guard used < cost else { return table.settle(spent: settled, scaled: scaled) }
            // No loan would end such a span, so it must not stay here if its owner changes.
            let mustReturn: Bool = returns || table.wasForgotten(rate.id, since: since)
            guard mustReturn || !table.putBack(settled.rest, of: rate.id, scaled: scaled) else { return }
            table.doubtRefusals(of: rate.id, scaled: scaled)
            table.settle(settled)
        }
    }
}

extension AllowanceStore {
    /// Takes `cost` tokens out of an allowance, to be spent or put back; nil if no allowance has enough. Also returns
    /// what is known of the bucket.
    func hold(
        _ bucket: RequestedBucket, key: [UInt8], cost: Int64, drift: DriftBound, now: ClockTime
    ) -> (held: HeldTokens, decision: Decision)? {
        guard cost > 0, let time = bucket.time(of: cost) else { return nil }
        if bucket.asksAccount {
            return hold(account: bucket, key: key, cost: cost, drift: drift, now: now).map { ($0, $0.decision!) }
        }
        let scaled = drift.longest(now.ns)
        return withTable(for: bucket.id) { table in
            guard let (span, decision) = table.hold(cost, taking: time, of: bucket, scaled: scaled) else { return nil }
            return (
                HeldTokens(
                    bucket: bucket, key: key, cost: cost, since: now, span: span, takenAt: now, decision: decision),
                decision
            )
        }
    }

    /// The decision about a request that its bucket would certainly refuse; nil if it may pass. It takes no tokens.
    public func refusal(
        of cost: Int64, by bucket: RequestedBucket, drift: DriftBound, now: ClockTime
    ) -> Decision? {
        guard !bucket.isShadow else { return nil }
        if bucket.asksAccount { return refusal(of: cost, account: bucket, drift: drift, now: now) }
        guard let refusal = knownRefusal(of: cost, by: bucket, drift: drift, now: now) else { return nil }
        withTable(for: bucket.id) { $0.decisions.noteLimited(bucket.ruleIndex, bucket.ruleHash, isShadowed: false) }
        return refusal
    }

    /// The same for a token bucket, without counting the decision.
    package func knownRefusal(of cost: Int64, by bucket: RequestedBucket, drift: DriftBound, now: ClockTime)
        -> Decision?
    {
        guard let time = bucket.time(of: cost) else { return nil }
        let scaled: Int64 = drift.longest(now.ns)
        return withTable(for: bucket.id) { $0.refusal(bucket.id, time: time, tolerance: bucket.room, scaled: scaled) }
            .map { bucket.decision(allowed: false, cost: cost, tat: $0.0, at: $0.1) }
    }
}
