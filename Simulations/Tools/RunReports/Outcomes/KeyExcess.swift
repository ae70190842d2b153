import MillraceLimiterCore
import MillraceSimulator

/// Finds the admissions of one key that were certainly over its limit, from what callers have seen.
enum KeyExcess {
    /// The indexes of those requests. `quotas` has the quotas of the request at an index.
    ///
    /// Charges do not count, since allowances from before them stay valid.
    static func find(
        in requests: [SeenRequest], rule: Rule, quotas: (Int) -> [Quota], _ conditions: Schedule.Conditions,
        beside other: OtherUsage
    ) -> [Int] {
        let earliest: [Int64] = requests.map { $0.due?.lowerBound ?? $0.heard }
        let admitted: [Int] = requests.indices.filter { requests[$0].outcome == .admitted }
            .sorted { earliest[$0] < earliest[$1] }
        let overRate: Set<Int> = overRate(admitted, of: requests, rho: conditions.rho, usedAtStart: other.ofRate)
        var windows = WindowCounts(wallStart: conditions.wallStart, doubt: .countAsFree, beside: other)
        // When the callers that have slots will finish.
        var workEnds: [Int64] = []
        return admitted.filter { index in
            let request: SeenRequest = requests[index]
            if let end = request.workEnd {
                workEnds.removeAll { $0 <= request.heard }
                workEnds.append(end)
                return end > request.heard && workEnds.count > rule.concurrency?.slots ?? 0
            }
            guard !overRate.contains(index), windows.haveRoom(for: request, in: quotas(index)) else { return true }
            windows.add(request, to: quotas(index)) { _ in true }
            return false
        }
    }

    /// The key may change plans at any time, so it has the fastest of their rates and the largest of their bursts.
    private static func overRate(
        _ admitted: [Int], of requests: [SeenRequest], rho: Int64, usedAtStart: OtherUsage.Tokens?
    ) -> Set<Int> {
        guard var bucket = IdealBucket(widestOf: requests.compactMap { $0.rate?.terms }, rho: rho) else { return [] }
        if let used = usedAtStart { bucket.charge(.tokens(Double(used.tokens)), from: used.time, to: used.time) }
        var entered: [Int] = []
        for index in admitted {
            let request: SeenRequest = requests[index]
            guard request.rate != nil, request.workEnd == nil, let due = request.due else { continue }
            let wait: Int64 = max(0, due.lowerBound - request.asked)
            bucket.admit(.tokens(Double(request.cost)), from: due.lowerBound, to: due.upperBound, wait: wait)
            entered.append(index)
        }
        return Set(bucket.admissionsOverLimit().map { entered[$0] })
    }
}
