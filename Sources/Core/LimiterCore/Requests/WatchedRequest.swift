/// A decided request, as reported to its bucket's watchers: a trial rule or a recorder.
///
/// Each request that takes tokens is reported once, by the process whose caller has made it. The front end reports what
/// the table decides, and the runtime reports the rest. If a request for several permits is admitted, each permit is
/// reported. If it is refused, a permit is reported only if it alone was the reason. Reserved tokens are reported when
/// they are used.
public struct WatchedRequest: Sendable {
    public var bucket: RequestedBucket
    /// The key's own bytes.
    public var key: [UInt8]
    public var cost: Int64
    public var purpose: Purpose
    /// How long the caller would wait for its turn, in nanoseconds.
    public var maximumWait: Int64
    public var decision: Decision
    /// When the request arrived.
    public var arrived: ClockTime

    public init(
        _ bucket: RequestedBucket, key: [UInt8], cost: Int64, purpose: Purpose = .take, decision: Decision,
        arrived: ClockTime
    ) {
        self.bucket = bucket
        self.key = bucket.name(of: key)
        self.cost = cost
        self.purpose = purpose
        maximumWait = bucket.maximumWait
        self.decision = decision
        self.arrived = arrived
    }
}

extension AllowanceStore {
    /// Notes a local refusal, and reports any local decision to the bucket's watchers.
    ///
    /// `key` is read only if there are any.
    @inlinable
    public func tell(
        _ decision: Decision, about bucket: RequestedBucket, key: @autoclosure () -> [UInt8], cost: Int64,
        at now: ClockTime
    ) {
        if !decision.isAllowed { noteRefusal(decision, of: cost, by: bucket, at: now) }
        guard bucket.isWatched else { return }
        tell(WatchedRequest(bucket, key: key(), cost: cost, decision: decision, arrived: now))
    }
}
