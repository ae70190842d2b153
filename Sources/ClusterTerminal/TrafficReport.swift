public import LimiterCore

/// The `traffic` event of `GET /v1/events`.
public struct TrafficReport: Decodable, Equatable, Sendable {
    public struct Rule: Decodable, Equatable, Sendable {
        public var rule: String
        /// The active rule for which this is a trial; nil if this rule is active.
        public var tries: String?
        public var allowedPerSecond: Double
        public var limitedPerSecond: Double
        public var shadowedPerSecond: Double
        public var unavailablePerSecond: Double
        public var inPlacePerSecond: Double

        var requests: Double { allowedPerSecond + limitedPerSecond + shadowedPerSecond + unavailablePerSecond }
        /// The fraction of the requests that were over the limit or not decided.
        var troubledShare: Double { requests > 0 ? 1 - allowedPerSecond / requests : 0 }
    }

    public struct Event: Decodable, Equatable, Sendable {
        public var atMs: Int64
        public var text: String
    }

    public var rules: [Rule]
    public var medianMs: Double?
    public var p99Ms: Double?
    public var keys: [HotKey]
    /// The keys that trial rules would refuse most often.
    public var trialKeys: [HotKey] = []
    public var timeline: [Event]

    private var inForce: [Rule] { rules.filter { $0.tries == nil } }
    var requests: Double { inForce.reduce(0) { $0 + $1.requests } }
    var refused: Double { inForce.reduce(0) { $0 + $1.limitedPerSecond } }
    var decidedInPlace: Double { inForce.reduce(0) { $0 + $1.inPlacePerSecond } }
}
