import MillraceLimiterCore

/// The limits that a connection used recently. Computing one takes two 128-bit divisions, and clients use few of them.
struct LimitCache {
    private struct Entry {
        var maxBurst: Int64
        var tokens: Int64
        var period: Int64
        var limit: Limit
    }

    private var entries = InlineArray<8, Entry?>(repeating: nil)

    /// The limit of a bucket that refills `tokens` per `period` nanoseconds, and holds one token more than `maxBurst`.
    @inline(__always)
    mutating func limit(maxBurst: Int64, tokens: Int64, period: Int64) throws(LimitError) -> Limit {
        let mixed = UInt64(bitPattern: maxBurst &+ tokens &* 31 &+ period &* 131) &* 0x9e37_79b9_7f4a_7c15
        let at = Int(mixed >> 61)
        if let entry = entries[at], entry.maxBurst == maxBurst, entry.tokens == tokens, entry.period == period {
            return entry.limit
        }
        let limit = try LimitCache.make(maxBurst: maxBurst, tokens: tokens, period: period)
        entries[at] = Entry(maxBurst: maxBurst, tokens: tokens, period: period, limit: limit)
        return limit
    }

    @inline(never)
    private static func make(maxBurst: Int64, tokens: Int64, period: Int64) throws(LimitError) -> Limit {
        guard tokens != 0, period != 0 else { throw LimitError("Zero rates are not supported") }
        guard maxBurst >= 0 else { throw LimitError("max_burst must be 0 or more, not \(maxBurst)") }
        let (burst, burstOverflow) = maxBurst.addingReportingOverflow(1)
        guard !burstOverflow else { throw LimitError("a max_burst of \(maxBurst) is too large: lower it") }
        return try Limit(tokens: tokens, per: period, burst: burst)
    }
}
