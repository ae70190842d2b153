package import MillraceLimiterCore

/// Warnings about a rule that the log counts.
extension Rule {
    /// About the time of two commits, in nanoseconds.
    private static let shortestFill: Int64 = 20_000_000

    /// In the log, calls that cannot wait get at most one burst for each commit. Nil if that does not limit the rule.
    package var shortBurstWarning: String? {
        let limits: [Limit] = (limitsRate ? [limit] : []) + plans.compactMap(\.limit) + overrides.map(\.limit)
        guard onLimit == .reject, let short = limits.first(where: { $0.tolerance < Rule.shortestFill }) else {
            return nil
        }
        let (time, period): (Int128, Int128) = (Int128(Rule.shortestFill), Int128(short.period))
        let enough: Int128 = (Int128(short.tokens) * time + period - 1) / period
        return "rule '\(name)': a burst of \(short.burst) at \(RateText.render(short)) fills in less than "
            + "\(DurationText.render(Rule.shortestFill)). The log counts this rule, and gives calls that cannot wait at "
            + "most one burst for each commit, so they may not reach the rate: raise the burst to \(enough)"
    }

    /// The warnings that its file does not get, if the rule of its name has moved to the log for this reason.
    package func warnings(afterMoveFor reason: String) -> [String] {
        guard !needsLog else { return [] }
        let stays: String? =
            countedBy == .owners
            ? "rule '\(name)' has moved to the log because of \(reason), and countedBy: owners does not move it back: "
                + "use a new name for that" : nil
        return [stays, shortBurstWarning].compactMap { $0 }
    }
}
