import MillraceBasics
import MillraceLimiterCore

/// Where a key with quotas, a plan or a block stood before a recorded request.
public struct RecordedAccount: Hashable, Sendable {
    /// The current window of a quota.
    public struct Window: Hashable, Sendable {
        /// The tokens that it had left. Fewer than 0 after a charge.
        public var left: Int64
        /// Nanoseconds from the request to its end.
        public var endsIn: Int64
        /// For a sliding quota, the nanoseconds after which equal parts of its usage come back.
        public var returnsIn: [Int64] = []

        /// The maximum number of such parts.
        public static let maximumParts: Int = 16

        public init(left: Int64, endsIn: Int64) { (self.left, self.endsIn) = (left, endsIn) }
    }

    /// The plan that has decided; nil for the rule's own limits.
    public var plan: String?
    /// One for each quota of the plan, in their order.
    public var windows: [Window]
    /// Nanoseconds from the request to the end of the key's block; 0 if it has none.
    public var blockedFor: Int64

    public init(plan: String?, windows: [Window], blockedFor: Int64 = 0) {
        (self.plan, self.windows, self.blockedFor) = (plan, windows, blockedFor)
    }

    /// The state before a decision; nil if the decision does not show it.
    init?(before decision: Decision) {
        guard let account = decision.account else { return nil }
        let windows: [Window] = account.limits.filter { $0.kind == .quota }.enumerated().map { i, quota in
            var window = Window(
                left: (Amount(quota.limit) - quota.counted + account.tokens).value, endsIn: max(0, quota.resetAfter))
            window.returnsIn = account.returnTimes(ofQuota: i, parts: Window.maximumParts)
            return window
        }
        self.init(plan: account.plan, windows: windows)
        guard let until = account.blockedUntil else { return }
        // The time to retry also waits for quotas. A window's end gives the cluster's time, and so the block's own.
        let now: Int64? = account.limits.compactMap { limit in limit.endsAt.map { $0 &- limit.resetAfter } }.first
        blockedFor = max(0, now.map { until &- $0 } ?? decision.finiteWait)
    }

    init(from reader: inout ByteReader) throws(DecodingFailure) {
        let name: String = try reader.readString(limit: Rule.maximumNameLength)
        plan = name.isEmpty ? nil : name
        windows = try reader.readEach(limit: Quota.maximumPeriods, bytesEach: 16) {
            (reader: inout ByteReader) throws(DecodingFailure) -> Window in
            var window = Window(left: try reader.read(), endsIn: try reader.readNotNegative())
            for _ in 0..<(try reader.readCount(limit: Window.maximumParts, bytesEach: 1)) {
                window.returnsIn.append(try reader.readVarying())
            }
            return window
        }
        blockedFor = try reader.readNotNegative()
    }

    func encode(into writer: inout ByteWriter) {
        writer.write(plan ?? "")
        writer.write(each: windows) { writer, window in
            writer.write(window.left)
            writer.write(window.endsIn)
            writer.write(each: window.returnsIn) { $0.write(varying: $1) }
        }
        writer.write(blockedFor)
    }
}
