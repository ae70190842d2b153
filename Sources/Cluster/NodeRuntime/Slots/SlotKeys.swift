import MillraceLimiterCore

/// The keys whose slots have been asked for recently, for operators.
struct SlotKeys: Sendable {
    struct Entry: Sendable {
        let rule: String
        let key: [UInt8]
        /// The answers in the current second.
        var granted = 0.0
        var refused = 0.0
        /// The rates in the last second.
        var perSecond = (admitted: 0.0, refused: 0.0)
    }

    /// The maximum number of keys. Others are not shown until some of these have been idle for a second.
    static let maximumCount = 1_024

    private(set) var entries: [BucketID: Entry] = [:]
    private var windowStart: ClockTime?

    /// Counts an answer.
    mutating func count(_ pool: BucketID, rule: String, key: [UInt8], isGranted: Bool, now: ClockTime) {
        refresh(now: now)
        guard entries[pool] != nil || entries.count < SlotKeys.maximumCount else { return }
        var entry = entries[pool] ?? Entry(rule: rule, key: key)
        if isGranted { entry.granted += 1 } else { entry.refused += 1 }
        entries[pool] = entry
    }

    /// Computes the rates once a second, and forgets idle keys.
    mutating func refresh(now: ClockTime) {
        if entries.isEmpty { windowStart = now }
        guard let start = windowStart, now - start >= 1_000_000_000 else { return }
        let seconds = Double(now - start) / 1e9
        entries = entries.filter { $0.value.granted + $0.value.refused > 0 }.mapValues {
            Entry(rule: $0.rule, key: $0.key, perSecond: ($0.granted / seconds, $0.refused / seconds))
        }
        windowStart = now
    }
}
