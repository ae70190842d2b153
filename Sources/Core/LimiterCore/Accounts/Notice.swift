import MillraceBasics

/// Says that a key has reached a share of a quota, a balance of credits, or its cap. Times are nanoseconds since 1970.
public struct Notice: Hashable, Sendable {
    /// A place between two notices. All nodes of a cluster understand it.
    public struct Cursor: Hashable, Sendable, LosslessStringConvertible {
        /// A restored backup is another cluster, whose notices have the same numbers again.
        package let cluster: UInt64
        /// How many notices have come before it.
        package let count: UInt64

        package init(cluster: UInt64, count: UInt64) { (self.cluster, self.count) = (cluster, count) }

        /// Nil if the text is damaged.
        public init?(_ text: String) {
            guard let cluster = UInt64(text.prefix(16), radix: 16),
                let count = UInt64(text.dropFirst(16).prefix(16), radix: 16)
            else { return nil }
            self.init(cluster: cluster, count: count)
            guard description == text else { return nil }
        }

        public var description: String {
            var check = SipState((cluster, ~count))
            return cluster.hexadecimal() + count.hexadecimal() + check.finish64().hexadecimal().prefix(8)
        }
    }

    public var rule: String
    public var key: [UInt8]
    /// Without its time zone and start day.
    public var period: Period
    /// The end of the window.
    public var end: Int64
    /// One of the rule's ``Bookkeeping/notifyAt``; 0 if it is about credits or a cap.
    public var percent: Int
    /// One of the rule's ``Bookkeeping/notifyAtCredits``. The period is then that of the quota which takes credits.
    public var credits: Int64?
    /// The ``Overage/allowed`` overage, if a call was refused for lack of more.
    public var cap: Int64?
    /// Whether a quota has refused a call. The key need not have reached the share or the balance then.
    public var isRefusal: Bool = false
    public var at: Int64

    /// How many notices are kept.
    public static let maximumCount: Int = 65_536

    public init(rule: String, key: [UInt8], period: Period, end: Int64, percent: Int, at: Int64) {
        (self.rule, self.key, self.period, self.end, self.percent, self.at) = (rule, key, period, end, percent, at)
    }
}

/// The notices after a cursor, as far as a node has applied the log.
public struct NoticePage: Hashable, Sendable {
    /// A notice with the place right behind it.
    public struct Entry: Hashable, Sendable {
        public var notice: Notice
        public var cursor: Notice.Cursor

        public init(notice: Notice, cursor: Notice.Cursor) { (self.notice, self.cursor) = (notice, cursor) }
    }

    /// The oldest one comes first.
    public var notices: [Entry] = []
    /// Where to go on. It also passes the notices that were not wanted.
    public var next: Notice.Cursor
    /// Whether notices after the cursor are no longer kept, or the cursor is from another cluster.
    public var missed: Bool = false

    public init(next: Notice.Cursor) { self.next = next }
}
