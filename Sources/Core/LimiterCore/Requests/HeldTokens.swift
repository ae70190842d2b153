/// Tokens that were taken for a request and may still be put back: one of several permits, or a reservation.
///
/// Settle them once. If that never happens, they count as used, which is safe.
struct HeldTokens: Sendable {
    var bucket: RequestedBucket
    /// The key's own bytes.
    var key: [UInt8]
    var cost: Int64
    /// Their span; nil if they cannot be put back, because the epoch of the owner that gave them is not known here.
    var span: HeldSpan?
    /// When they were taken out of an allowance here; nil if they came from the owner, which has counted them.
    var takenAt: ClockTime?
    /// The decision that the caller got with them.
    var decision: Decision?
    var purpose = Purpose.take

    /// Spends `used` of them, and puts the rest back into the allowances. With `returns`, or if there is no room, the
    /// next report takes them to the owner, so that any node can use them.
    func settle(
        used: Int64, returns: Bool = false, on store: some AllowanceStore, drift: DriftBound, now: ClockTime
    ) {
        precondition(used >= 0 && used <= cost, "\(used) of \(cost) tokens")
        if used > 0, let takenAt { store.spent(used, of: bucket, at: takenAt) }
        let scaled = drift.longest(now.ns)
        store.withTable(for: bucket.id) { table in
            if used > 0, takenAt != nil { table.noteUse(of: used, bucket.id) }
            guard let span, let time = bucket.time(of: used) else { return }
            var settled = SettledReservation(bucket: bucket, key: key, span: span, used: time)
            // The owner keeps a receipt until it is settled, even if nothing is left.
            guard used < cost || span.receipt != nil else { return table.settle(spent: settled, scaled: scaled) }
            settled.isStored = table.putBack(settled.rest, of: bucket.id, scaled: scaled)
            if returns || !settled.isStored { table.settle(settled) }
        }
        if bucket.isWatched, used > 0, let decision {
            store.tell(
                WatchedRequest(bucket, key: key, cost: used, purpose: purpose, decision: decision, arrived: now))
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
        let scaled = drift.longest(now.ns)
        return withTable(for: bucket.id) { table in
            guard
                let span = table.take(
                    bucket.id, from: time, to: time, unit: bucket.terms.emissionInterval, scaled: scaled),
                let standing = table.standing(bucket.id, scaled: scaled)
            else { return nil }
            let tat = AxisTime(ns: max(standing.lastTat.ns, standing.axis.ns) - standing.held)
            table.decisions.noteAllowed(bucket.ruleIndex, bucket.ruleHash)
            let decision = bucket.decision(allowed: true, cost: cost, tat: tat, at: standing.axis)
            return (
                HeldTokens(bucket: bucket, key: key, cost: cost, span: span, takenAt: now, decision: decision),
                decision
            )
        }
    }

    /// The decision about a request that its bucket would certainly refuse; nil if it may pass. It takes no tokens.
    public func refusal(
        of cost: Int64, by bucket: RequestedBucket, drift: DriftBound, now: ClockTime
    ) -> Decision? {
        guard !bucket.isShadow, let time = bucket.time(of: cost) else { return nil }
        return withTable(for: bucket.id) { table in
            guard
                let (tat, axis) = table.refusal(
                    bucket.id, time: time, tolerance: bucket.room, scaled: drift.longest(now.ns))
            else { return nil }
            table.decisions.noteLimited(bucket.ruleIndex, bucket.ruleHash, isShadowed: false)
            return bucket.decision(allowed: false, cost: cost, tat: tat, at: axis)
        }
    }
}
