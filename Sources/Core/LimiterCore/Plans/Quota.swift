/// A limit of so many tokens in each window (design, section 10).
public struct Quota: Hashable, Sendable {
    public let tokens: Int64
    public let period: Period
    /// Whether the tokens of refused requests count too, as in envoyproxy/ratelimit.
    public let countsRefused: Bool

    /// The maximum number of tokens in a window, and of tokens granted to it.
    public static let maximumTokens: Int64 = 1 << 60
    /// The maximum number of different periods in a rule and its plans.
    public static let maximumPeriods: Int = 16

    /// Throws if a number is out of range.
    public init(tokens: Int64, per period: Period, countsRefused: Bool = false) throws(RuleError) {
        guard (0...Quota.maximumTokens).contains(tokens) else {
            throw RuleError("a quota must have 0 to \(Quota.maximumTokens) tokens, not \(tokens)")
        }
        switch period {
        case .calendar(.week, _, let day, _) where !(1...7).contains(day):
            throw RuleError("a week can start on monday to sunday, not on day \(day)")
        case .calendar(.month, _, let day, _) where !(1...31).contains(day),
            .calendar(.year, _, let day, _) where !(1...31).contains(day):
            throw RuleError("a month can start on day 1 to 31, not on day \(day): write 31 for its last day")
        case .calendar(let unit, _, let day, _) where ![.week, .month, .year].contains(unit) && day != 1:
            throw RuleError("only weeks, months and years have a start day: omit 'startDay'")
        case .calendar(let unit, _, _, let month) where unit != .year && month != 1:
            throw RuleError("only years have a start month: omit 'startMonth'")
        case .calendar(_, _, _, let month) where !(1...12).contains(month):
            throw RuleError("a year can start in month 1 to 12, not in month \(month)")
        case .duration(let length) where !Period.lengths.contains(length),
            .aligned(let length) where !Period.lengths.contains(length),
            .sliding(let length) where !Period.lengths.contains(length):
            throw RuleError("the window of a quota must last from a millisecond to 36 years")
        case .sliding where countsRefused:
            throw RuleError(
                "a sliding quota that counts refusals would never let a caller that retries back in: omit 'countsRefused'"
            )
        case .calendar, .duration, .aligned, .sliding: break
        }
        (self.tokens, self.period, self.countsRefused) = (tokens, period, countsRefused)
    }

    /// The same tokens in a period that another quota has, with that one's way to count.
    package func with(_ period: Period, countsRefused: Bool) -> Quota {
        try! Quota(tokens: tokens, per: period, countsRefused: countsRefused)
    }
}
