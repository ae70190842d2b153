import MillraceLimiterCore
import MillraceSimulator

/// Finds the admissions of one key that were certainly over its limit, from what callers have seen.
struct KeyExcess {
    /// How much clocks may differ in rate, as a fraction.
    private let rho: Double
    /// The fastest of the key's rates, and the largest of its bursts. It may change plans at any time.
    private let fastest: BucketTerms?
    private let burst: Double
    /// When its bucket is full again, and the latest time of any admission so far.
    private var bucket: (tat: Double, latest: Int64)?
    private let usedAtStart: OtherUsage.Tokens?
    private var windows: WindowCounts
    /// When the callers that have slots will finish.
    private var workEnds: [Int64] = []

    /// An admission whose time is less certain than this would hide the excess of others, so it is left out.
    private static let longestDoubt: Int64 = 100_000_000

    /// Charges do not count, since allowances from before them stay valid.
    init(rates: [BucketTerms], _ conditions: Schedule.Conditions, beside other: OtherUsage) {
        fastest = rates.max { $0.worth(of: 1) < $1.worth(of: 1) }
        burst = rates.map { $0.worth(of: $0.tolerance) }.max() ?? 0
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
        guard let rate = request.rate, let fastest, let due = request.due,
            due.upperBound - due.lowerBound < KeyExcess.longestDoubt
        else { return true }
        func span(of tokens: Int64) -> Double { Double(tokens) / fastest.worth(of: 1) / (1 + rho) }
        let start: OtherUsage.Tokens = usedAtStart ?? (0, 0)
        var next = bucket ?? (tat: Double(start.time) + span(of: start.tokens), latest: 0)
        next = (max(next.tat, Double(due.lowerBound)) + span(of: request.cost), max(next.latest, due.upperBound))
        let tolerance: Double = burst / fastest.worth(of: 1) + rho * Double(rate.maximumWait)
        guard next.tat - Double(next.latest) <= tolerance else { return false }
        bucket = next
        return true
    }
}
