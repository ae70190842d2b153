import LimiterCore
import Simulator

/// Finds the admissions of one key that were certainly over its limit, from what callers have seen.
struct KeyExcess {
    /// How much clocks may differ in rate, as a fraction.
    private let rho: Double
    /// For each bucket that the key has had: when it is full again, and the latest time of any admission so far.
    private var buckets: [BucketID: (tat: Double, latest: Int64)] = [:]
    private let usedAtStart: OtherUsage.Tokens?
    private var windows: WindowCounts
    /// When the callers that have slots will finish.
    private var workEnds: [Int64] = []

    /// An admission whose time is less certain than this would hide the excess of others, so it is left out.
    private static let longestDoubt: Int64 = 100_000_000

    /// Charges do not count, since allowances from before them stay valid.
    init(_ conditions: Schedule.Conditions, beside other: OtherUsage) {
        usedAtStart = other.ofRate
        rho = Double(conditions.rho) / 1e9
        windows = WindowCounts(wallStart: conditions.wallStart, doubt: .countAsFree, beside: other)
    }

    /// Takes the next admission, in the order of their earliest possible times.
    mutating func isOver(_ request: SeenRequest, rule: Rule, quotas: [Quota]) -> Bool {
        if let end = request.workEnd {
            workEnds.removeAll { $0 <= request.heard }
            workEnds.append(end)
            return end > request.heard && workEnds.count > rule.concurrency?.slots ?? 0
        }
        guard windows.haveRoom(for: request, in: quotas), takeFromBucket(request) else { return true }
        windows.add(request, to: quotas) { _ in true }
        return false
    }

    private mutating func takeFromBucket(_ request: SeenRequest) -> Bool {
        guard let rate = request.rate, let due = request.due, due.upperBound - due.lowerBound < KeyExcess.longestDoubt
        else { return true }
        func span(of tokens: Int64) -> Double { Double(tokens) / rate.terms.worth(of: 1) / (1 + rho) }
        let start: OtherUsage.Tokens = buckets.isEmpty ? usedAtStart ?? (0, 0) : (0, 0)
        var bucket = buckets[rate.id] ?? (tat: Double(start.time) + span(of: start.tokens), latest: 0)
        bucket = (max(bucket.tat, Double(due.lowerBound)) + span(of: request.cost), max(bucket.latest, due.upperBound))
        let tolerance = Double(rate.terms.tolerance) + rho * Double(rate.maximumWait)
        guard bucket.tat - Double(bucket.latest) <= tolerance else { return false }
        buckets[rate.id] = bucket
        return true
    }
}
