/// What a node has done for data planes, for its metrics. Numbers of requests come from outside, so sums may wrap.
public struct QuotaFigures: Equatable, Sendable {
    /// Data planes that are connected.
    public var streams = 0
    /// The buckets of all data planes.
    public var subscriptions = 0
    public var assignments: UInt64 = 0
    /// The tokens in all assignments.
    public var tokens: UInt64 = 0
    /// The requests that data planes have reported.
    public var allowed: UInt64 = 0
    public var denied: UInt64 = 0

    public init() {}

    public mutating func note(_ assignment: QuotaAssignment) {
        assignments &+= 1
        tokens &+= UInt64(clamping: assignment.tokens)
    }

    public mutating func note(_ usage: QuotaUsage) {
        allowed &+= usage.allowed
        denied &+= usage.denied
    }
}
