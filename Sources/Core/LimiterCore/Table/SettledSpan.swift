/// The span of a reservation that has ended. Its first part was used; the owner can hand out the rest again.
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

/// A reservation that has ended, a permit of a refused request, or a part of an allowance. The next report tells its
/// owner how much of it was used.
public struct SettledReservation: Sendable {
    public var bucket: RequestedBucket
    public var key: [UInt8]
    /// All that was reserved.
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
