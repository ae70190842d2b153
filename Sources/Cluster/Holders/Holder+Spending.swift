import MillraceLimiterCore

// An allowance may come while a request waits for a report or for its account. The owner counts those tokens as used,
// and might refuse the request. So the holder spends them first.

extension Holder {
    /// Admits the requests for the next report from this holder's allowances, as far as they go.
    mutating func admitFromAllowances(_ i: Int, store: some AllowanceStore, now: ClockTime) {
        let count: Int = min(conversations[i].queue.count, Report.maximumItems / 2)
        let scaled: Int64 = drift.longest(now.ns)
        var kept: Int = 0
        for k in 0..<count {
            let id: BucketID = conversations[i].queue[k].request.bucket.id
            let admission: Decision? = store.withTable(for: id) { table in
                table.contains(id) ? table.admit(conversations[i].queue[k].request, scaled: scaled) : nil
            }
            guard let admission else {
                conversations[i].queue.swapAt(kept, k)
                kept += 1
                continue
            }
            let waiting: Waiting = conversations[i].queue[k]
            store.spent(waiting.request.cost, of: waiting.request.bucket, at: now)
            decide(waiting, admission)
            retire(waiting)
        }
        if kept < count { conversations[i].queue.removeSubrange(kept..<count) }
    }
}

extension AllowanceTable {
    /// Admits a request from the table. Nil if the table has too few tokens, or if only the owner can serve it.
    fileprivate mutating func admit(_ request: PendingRequest, scaled: Int64) -> Decision? {
        guard request.purpose == .take, request.cost > 0, request.closed == 0, let time = request.time else {
            return nil
        }
        let (bucket, cost): (RequestedBucket, Int64) = (request.bucket, request.cost)
        switch decide(bucket.id, time: time, tokens: cost, tolerance: bucket.room, scaled: scaled) {
        case .allowed(let tat, let axis): return bucket.decision(allowed: true, cost: cost, tat: tat, at: axis)
        case .limited: forgetRefusal(of: bucket.id)
        case .unknown: break
        }
        return nil
    }
}
