/// What a data plane is told about a bucket.
public enum QuotaOrder: Hashable, Sendable {
    /// There is no limit.
    case allowAll
    case assign(QuotaAssignment)
    /// It should forget the bucket. With its next request, it subscribes again.
    case abandon
}

/// Tokens that a data plane may use without asking. They replace what is left of its previous assignment.
public struct QuotaAssignment: Hashable, Sendable {
    /// With 0, nothing is allowed.
    public var tokens: Int64
    /// How long it is valid after its arrival.
    public var seconds: Int64
    /// Whether this is certainly the data plane's first assignment.
    public var isFirst: Bool

    public init(tokens: Int64, seconds: Int64, isFirst: Bool = false) {
        self.tokens = tokens
        self.seconds = seconds
        self.isFirst = isFirst
    }
}
