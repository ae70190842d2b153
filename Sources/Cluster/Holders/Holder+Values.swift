public import MillraceLimiterCore

extension Holder {
    /// A decision on its way to its caller.
    public struct Decided: Sendable {
        public var sink: Int
        public var number: UInt64
        public var decision: Decision
        /// The rest of the answer to a ``JointCall``.
        public var joint: JointAnswer?
        /// When the request was submitted.
        public var arrived = ClockTime(ns: 0)
        /// The version of the rule that has decided, which may be later than the one that the caller has named.
        package var ruleVersion: UInt64 = 0
        /// The admission that a verdict has brought; nil if this process has decided just now.
        package var admission: AdmissionID?
    }

    /// An upper limit of a range's axis, from the best exchange of its newest epoch. The axis is at most
    /// `base + scaled`, where `scaled` is the drift-adjusted clock.
    package struct Bracket {
        package var epoch: UInt64 = 0
        package var base: Int64 = 0
        package var tag: UInt16 = 0
        /// How far the bracket was above the last reading of the axis: about a round trip, or less.
        package var width: Int64 = 0
        /// When that reading came.
        package var readAt = ClockTime(ns: 0)
        /// When the report was sent whose answer has set ``base``.
        var since = ClockTime(ns: 0)
        /// Whether an embedded client got it from a node to which it is no longer connected.
        var isFromEarlierNode = false
    }

    public struct Counters: Hashable, Sendable {
        public var requests: UInt64 = 0
        public var admitted: UInt64 = 0
        public var refused: UInt64 = 0
        public var unavailable: UInt64 = 0
        public var isolated: UInt64 = 0
        public var reports: UInt64 = 0
        public var repeats: UInt64 = 0
        public var allowances: UInt64 = 0
        public var lostAllowances: UInt64 = 0
    }
}
