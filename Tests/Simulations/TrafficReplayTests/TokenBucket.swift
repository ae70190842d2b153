import MillraceLimiterCore
import MillraceTrafficReplay

/// The simplest limiter: one bucket, one clock, no cluster.
struct TokenBucket {
    private let limit: Limit
    private var tokens: Double
    private var last: Int64

    init(_ limit: Limit, tokens: Double, at time: Int64) {
        self.limit = limit
        self.tokens = min(tokens, Double(limit.burst))
        last = time
    }

    mutating func take(_ cost: Int64, at time: Int64) -> Bool {
        tokens = min(Double(limit.burst), tokens + Double(time - last) / 1e9 * limit.ratePerSecond)
        last = time
        guard tokens >= Double(cost) else { return false }
        tokens -= Double(cost)
        return true
    }

    /// Which of a recording's requests are refused under these rules. The buckets begin with the recorded tokens.
    static func refusals(of recording: Recording, under limits: [String: Limit] = [:]) -> [Bool] {
        var buckets: [Int: TokenBucket] = [:]
        return recording.requests.map { request in
            let key = recording.keys[request.key]
            let changed = key.rule.flatMap { limits[recording.rules[$0].name] }
            let limit = changed ?? key.limit
            let spent = Double(key.limit.burst) - key.tokens
            // A change of the rule ends debts.
            let tokens = changed == nil ? key.tokens : max(0, Double(limit.burst) - spent)
            var bucket = buckets[request.key] ?? TokenBucket(limit, tokens: tokens, at: request.at)
            defer { buckets[request.key] = bucket }
            return !bucket.take(request.cost, at: request.at)
        }
    }
}
