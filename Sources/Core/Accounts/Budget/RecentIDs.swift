import MillraceLimiterCore

/// How many ids a node has lately proposed for each rule. The log does not know the rule of an id.
///
/// An id must stay for five minutes, and may go after that. So this counts the last five to ten minutes.
struct RecentIDs: Sendable {
    private var current = WorkTable<UInt64, Int>()
    private var previous = WorkTable<UInt64, Int>()
    private var period: Int64 = 0

    /// An embedded client can name any rule. Beyond so many, further ones count with the callers' own limits.
    private static let maximumRules: Int = 2 * RuleDirectory.maximumRules

    private static func period(at now: ClockTime) -> Int64 { now.ns / IdempotencyKey.lives.lowerBound }

    /// `rule` is 0 for the callers' own limits.
    func count(of rule: UInt64, at now: ClockTime) -> Int {
        let age: Int64 = Self.period(at: now) - period
        return (age <= 1 ? current[group(of: rule)] ?? 0 : 0) + (age <= 0 ? previous[rule] ?? 0 : 0)
    }

    mutating func add(_ ids: Int, to rule: UInt64, at now: ClockTime) {
        if case let new = Self.period(at: now), new > period {
            (previous, current, period) = (new == period + 1 ? current : WorkTable(), WorkTable(), new)
        }
        current.add(ids, to: group(of: rule))
    }

    private func group(of rule: UInt64) -> UInt64 {
        current.count < Self.maximumRules || current[rule] != nil ? rule : 0
    }
}
