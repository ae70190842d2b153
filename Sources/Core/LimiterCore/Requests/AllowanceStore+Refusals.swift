extension AllowanceStore {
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
