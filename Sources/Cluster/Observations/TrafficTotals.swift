/// Requests per second, by what their callers were told.
public struct TrafficTotals: Equatable, Sendable {
    /// It includes the requests that a shadow rule would have refused.
    public var allowed: Double = 0
    public var limited: Double = 0
    /// Requests that got neither yes nor no.
    public var unavailable: Double = 0

    public init() {}

    /// The sum of all rules except the `trials`, which count the requests of other rules a second time.
    public init(_ rules: [RuleTraffic], trials: Set<String>) {
        for rule in rules where !trials.contains(rule.rule) {
            allowed += rule.allowed + rule.shadowed
            limited += rule.limited
            unavailable += rule.unavailable
        }
    }

    mutating func add(_ other: TrafficTotals) {
        allowed += other.allowed
        limited += other.limited
        unavailable += other.unavailable
    }
}
