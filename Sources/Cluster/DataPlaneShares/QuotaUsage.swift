/// What a data plane has done with the requests for a bucket since its last report.
public struct QuotaUsage: Hashable, Sendable {
    public var allowed: UInt64
    public var denied: UInt64
    /// Whether the bucket is new to the data plane. If so, it has no assignment from any node.
    public var isFirst: Bool

    public init(allowed: UInt64 = 0, denied: UInt64 = 0, isFirst: Bool = false) {
        self.allowed = allowed
        self.denied = denied
        self.isFirst = isFirst
    }

    /// All requests. Both numbers come from outside, and their sum may not fit into an integer.
    var requests: Double { Double(allowed) + Double(denied) }
}
