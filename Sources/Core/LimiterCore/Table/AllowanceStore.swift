/// The place where a process keeps allowances: locked shards in a node or a client, one plain table in the simulator.
///
/// Every caller submits a ``Call`` to it first.
public protocol AllowanceStore {
    /// Runs `body` on the table that holds the bucket.
    func withTable<Result>(for id: BucketID, _ body: (inout AllowanceTable) -> Result) -> Result
    /// Runs `body` on each table in turn.
    func withEachTable(_ body: (inout AllowanceTable) -> Void)
    /// Records that tokens were spent from an allowance. `clock` is the reading used for the decision. Only the tests'
    /// decision log needs this.
    func spent(_ cost: Int64, of bucket: borrowing RequestedBucket, at clock: ClockTime)
    /// Reports a decided request to its bucket's watchers.
    func tell(_ request: WatchedRequest)
}

extension AllowanceStore {
    public func spent(_ cost: Int64, of bucket: borrowing RequestedBucket, at clock: ClockTime) {}
    public func tell(_ request: WatchedRequest) {}

    /// Decides from the allowances if that is possible; nil means that the owner has to be asked, with a ``Call``.
    ///
    /// `now` must be read after the request arrives. A cost of 0, or above the burst, is never decided here.
    public func decide(_ bucket: borrowing RequestedBucket, cost: Int64, drift: DriftBound, now: ClockTime) -> Decision?
    {
        decideFromTable(bucket, cost: cost, drift: drift, now: now)
    }

    @inline(__always)
    func decideFromTable(_ bucket: RequestedBucket, cost: Int64, drift: DriftBound, now: ClockTime) -> Decision? {
        if bucket.asksAccount { return decide(account: bucket, cost: cost, drift: drift, now: now) }
        return decideFromBucket(bucket, cost: cost, drift: drift, now: now)
    }

    @inline(__always)
    func decideFromBucket(_ bucket: RequestedBucket, cost: Int64, drift: DriftBound, now: ClockTime) -> Decision? {
        guard let time = bucket.time(of: cost) else { return nil }
        let scaled = drift.longest(now.ns)
        let finding = withTable(for: bucket.id) { table in
            let finding = table.decide(bucket.id, time: time, tokens: cost, tolerance: bucket.room, scaled: scaled)
            switch finding {
            case .allowed: table.decisions.noteAllowed(bucket.ruleIndex, bucket.ruleHash)
            // If it may wait for its turn, the owner decides, and the holder counts.
            case .limited where bucket.maximumWait > 0: table.forgetRefusal(of: bucket.id)
            case .limited: table.decisions.noteLimited(bucket.ruleIndex, bucket.ruleHash, isShadowed: bucket.isShadow)
            case .unknown: break
            }
            return finding
        }
        if case .allowed = finding { spent(cost, of: bucket, at: now) }
        return Decision.of(finding, bucket, cost: cost)
    }
}

extension Decision {
    /// What a table's finding means for the caller; nil if only the owner can tell.
    @inline(__always)
    static func of(_ finding: AllowanceTable.Finding, _ bucket: borrowing RequestedBucket, cost: Int64) -> Decision? {
        switch finding {
        case .allowed(let tat, let axis):
            return bucket.decision(allowed: true, cost: cost, tat: tat, at: axis)
        case .limited(let tat, let axis):
            // If it may wait for its turn, only the owner can say when that is.
            if bucket.maximumWait > 0 { return nil }
            var decision = bucket.decision(allowed: false, cost: cost, tat: tat, at: axis)
            decision.isShadowed = bucket.isShadow
            return decision
        case .unknown:
            return nil
        }
    }
}
