/// A span of an allowance that goes back. Its first part was used; the owner can hand out the rest again.
public struct SettledSpan: Hashable, Sendable, BitwiseCopyable {
    public var start: AxisTime
    public var end: AxisTime
    /// The virtual time that was used, in nanoseconds.
    public var used: Int64

    public init(start: AxisTime, end: AxisTime, used: Int64) {
        self.start = start
        self.end = end
        self.used = used
    }
}

/// A part of an allowance that its holder no longer has. The next report tells its owner how much of it was used.
public struct SettledAllowance: Sendable {
    public var bucket: RequestedBucket
    public var key: [UInt8]
    public var span: HeldSpan
    /// The virtual time that was used, in nanoseconds.
    public var used: Int64

    public init(bucket: RequestedBucket, key: [UInt8], span: HeldSpan, used: Int64) {
        self.bucket = bucket
        self.key = key
        self.span = span
        self.used = used
    }

    /// What was not used.
    public var rest: HeldSpan {
        var rest = span
        rest.start = span.start + used
        return rest
    }
}
