import MillraceBasics
import MillraceLimiterCore

/// The requests that wait for the next report to one owner.
struct OwnerQueue {
    private(set) var requests: [WaitingRequest] = []
    /// The buckets that were routed here since the queue was last empty.
    private var routed = BucketFilter()

    /// The maximum number of requests in one report.
    static let maximumPerReport: Int = Report.maximumItems / 2

    /// False if no request for this bucket waits.
    @inline(__always)
    func mayContain(_ id: BucketID) -> Bool { !requests.isEmpty && routed.mayContain(id) }

    mutating func append(_ waiting: WaitingRequest) {
        if requests.isEmpty { routed = BucketFilter() }
        routed.insert(waiting.request.bucket.id)
        requests.append(waiting)
    }

    /// Takes back a request whose report was given up.
    mutating func resend(_ waiting: WaitingRequest) { requests.append(waiting.repeated()) }

    /// Puts requests back at the front.
    mutating func putFirst(_ heldBack: [WaitingRequest]) { requests.insert(contentsOf: heldBack, at: 0) }

    /// Takes out the requests that match, in their order.
    mutating func takeAll(where matches: (WaitingRequest) -> Bool) -> [WaitingRequest] {
        let taken: [WaitingRequest] = requests.filter(matches)
        if !taken.isEmpty { requests.removeAll(where: matches) }
        return taken
    }

    /// Admits the requests for the next report from this holder's allowances, as far as they go.
    ///
    /// An allowance may come while a request waits for a report or for its account. The owner counts those tokens as
    /// used, and might refuse the request. So the holder spends them first.
    mutating func admit(from store: some AllowanceStore, scaled: Int64, callers: inout Callers, now: ClockTime) {
        let count: Int = min(requests.count, OwnerQueue.maximumPerReport)
        var kept: Int = 0
        for k in 0..<count {
            let id: BucketID = requests[k].request.bucket.id
            let admission: Decision? = store.withTable(for: id) { table in
                table.contains(id) ? table.admit(requests[k].request, scaled: scaled) : nil
            }
            guard let admission else {
                requests.swapAt(kept, k)
                kept += 1
                continue
            }
            let waiting: WaitingRequest = requests[k]
            store.spent(waiting.request.cost, of: waiting.request.bucket, at: now)
            callers.decide(waiting, admission)
            callers.retire(waiting)
        }
        if kept < count { requests.removeSubrange(kept..<count) }
    }

    /// How many of the first requests fit into one report. A client sends their keys, which may be long.
    @inline(__always)
    func countForReport(withKeys: Bool) -> Int {
        if withKeys {
            var bytes = 0
            for (i, waiting) in requests.prefix(OwnerQueue.maximumPerReport).enumerated() {
                bytes += waiting.request.key.count
                if bytes > Report.maximumKeyBytes { return i + 1 }
            }
        }
        return min(OwnerQueue.maximumPerReport, requests.count)
    }

    /// Takes out the first requests, and passes them to `body` grouped by bucket, critical ones first. Otherwise they
    /// keep their order.
    @inline(__always)
    mutating func takeByBucket(first count: Int, _ body: (WaitingRequest) -> Void) {
        for k in requests.placesByBucket(ofFirst: count) { body(requests[k]) }
        requests.removeFirst(count)
    }
}

extension [WaitingRequest] {
    fileprivate func placesByBucket(ofFirst count: Int) -> [Int] {
        guard count > 1 else { return [Int](0..<count) }
        // Requests are large, so only their keys are sorted.
        var keys = (0..<count).map { i in
            let id = self[i].request.bucket.id
            return (id.high, id.low, self[i].request.bucket.priority == .critical ? 0 : 1, place: i)
        }
        keys.sort { $0 < $1 }
        return keys.map(\.place)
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
