package import MillraceLimiterCore

/// Warnings about a rule that the log counts.
extension Rule {

    /// In the log, calls that cannot wait get at most one burst for each commit. Nil if that does not limit the rule.
    package var shortBurstWarning: String? {
        guard let short = shortBurst else { return nil }
        return "rule '\(name)': a burst of \(short.burst) at \(RateText.render(short)) fills in less than "
            + "\(DurationText.render(Rule.shortestFillInLog)). The log counts this rule, and gives calls that cannot wait at "
            + "most one burst for each commit, so they may not reach the rate: raise the burst to \(short.leastBurstInLog)"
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
