import MillraceLimiterCore

/// Says under which rules a node has lately refused calls for overload.
struct OverloadWatch {
    private var counts: [String: UInt64] = [:]
    private var refusedAt: [String: ClockTime] = [:]

    /// How long an overload lasts after its last refusal, in nanoseconds. Otherwise the warning would flicker.
    static let memory: Int64 = 10_000_000_000

    /// Sorted by name.
    var rules: [String] { refusedAt.keys.sorted() }

    /// Takes the node's totals. Returns the rules whose overload begins.
    mutating func read(_ totals: [String: UInt64], now: ClockTime) -> [String] {
        refusedAt = refusedAt.filter { now - $0.value < OverloadWatch.memory }
        let refused: [String] = totals.filter { $0.value != counts[$0.key] }.keys.sorted()
        counts = totals
        return refused.filter { refusedAt.updateValue(now, forKey: $0) == nil }
    }
}
