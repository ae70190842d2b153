import Descriptors
import GRPCMessages
import LimiterCore

/// A limit in Envoy's format: a whole number of requests per unit of time.
struct CurrentLimit: Equatable {
    var requests: UInt32
    var unit: TimeUnit

    init(requests: UInt32, unit: TimeUnit) {
        self.requests = requests
        self.unit = unit
    }

    /// The rate of a rule. If Envoy has no unit for the rule's period, this uses the shortest unit that refills at
    /// least one token.
    init(_ limit: Limit) {
        if let unit = TimeUnit.allCases.first(where: { $0.nanoseconds == limit.period }) {
            self.init(requests: UInt32(clamping: limit.tokens), unit: unit)
            return
        }
        func tokens(in unit: TimeUnit) -> Double {
            Double(limit.tokens) * Double(unit.nanoseconds) / Double(limit.period)
        }
        let unit = TimeUnit.byLength.first { tokens(in: $0) >= 1 } ?? .year
        self.init(requests: UInt32(min(tokens(in: unit), Double(UInt32.max))), unit: unit)
    }

    func message(name: String) -> RateLimitResponse.RateLimit {
        var message = RateLimitResponse.RateLimit()
        message.requestsPerUnit = requests
        message.unit = RateLimitResponse.RateLimit.Unit(rawValue: Int(unit.rawValue)) ?? .unknown
        message.name = name
        return message
    }
}
