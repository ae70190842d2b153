import MillraceDescriptors
import MillraceGRPCMessages
import MillraceLimiterCore

/// A limit in Envoy's format: a whole number of requests per unit of time.
struct CurrentLimit: Equatable {
    var requests: UInt32
    var unit: TimeUnit

    init(requests: UInt32, unit: TimeUnit) {
        self.requests = requests
        self.unit = unit
    }

    /// If Envoy has no unit for the period, this uses the shortest unit that has at least one token.
    init(tokens: Int64, per period: Int64) {
        if let unit = TimeUnit(nanoseconds: period) {
            self.init(requests: UInt32(clamping: tokens), unit: unit)
            return
        }
        func requests(in unit: TimeUnit) -> Double {
            Double(tokens) * Double(unit.nanoseconds) / Double(max(1, period))
        }
        let unit = TimeUnit.byLength.first { requests(in: $0) >= 1 } ?? .year
        self.init(requests: UInt32(min(requests(in: unit), Double(UInt32.max))), unit: unit)
    }

    /// The rate of a rule, or else its first quota.
    init(_ rule: Rule) {
        if !rule.limitsRate, let quota = rule.quotas.first {
            self.init(tokens: quota.tokens, per: quota.period.length)
        } else {
            self.init(tokens: rule.limit.tokens, per: rule.limit.period)
        }
    }

    func message(name: String) -> RateLimitResponse.RateLimit {
        var message = RateLimitResponse.RateLimit()
        message.requestsPerUnit = requests
        message.unit = RateLimitResponse.RateLimit.Unit(rawValue: Int(unit.rawValue)) ?? .unknown
        message.name = name
        return message
    }
}
