import MillraceLimiterCore

/// The `traffic` event of `GET /v1/events`.
struct TrafficReport: Decodable, Equatable, Sendable {
    struct Rule: Decodable, Equatable, Sendable {
        var rule: String
        /// The active rule for which this is a trial; nil if this rule is active.
        var tries: String?
        var allowedPerSecond: Double
        var limitedPerSecond: Double
        var shadowedPerSecond: Double
        var unavailablePerSecond: Double
        var inPlacePerSecond: Double

        var requests: Double { allowedPerSecond + limitedPerSecond + shadowedPerSecond + unavailablePerSecond }
        /// The fraction of the requests that were over the limit or not decided.
        var troubledShare: Double { requests > 0 ? 1 - allowedPerSecond / requests : 0 }
    }

    struct Event: Decodable, Equatable, Sendable {
        var atMs: Int64
        var text: String
    }

    var rules: [Rule]
    var medianMs: Double?
    var p99Ms: Double?
    var keys: [HotKey]
    /// The keys that trial rules would refuse most often.
    var trialKeys: [HotKey] = []
    var timeline: [Event]

    private var inForce: [Rule] { rules.filter { $0.tries == nil } }
    var requests: Double { inForce.reduce(0) { $0 + $1.requests } }
    var refused: Double { inForce.reduce(0) { $0 + $1.limitedPerSecond } }
    var decidedInPlace: Double { inForce.reduce(0) { $0 + $1.inPlacePerSecond } }
}
