import MillraceBasics
import MillraceLimiterCore

/// Which rules have had calls lately at one node. It finds that out from the node's counters, so calls pay nothing.
struct RecentCalls {
    /// Each rule's last count, and when it was first seen.
    private var counts: [String: (decisions: RuleDecisions, since: ClockTime)] = [:]

    /// How long a call counts, in nanoseconds.
    static let span: Int64 = Int64(RuleLoss.minutesOfCalls) * 60_000_000_000

    /// Takes the counters of all rules that have ever had calls. A rule may have several.
    mutating func read(_ counters: [(rule: String, decisions: RuleDecisions)], now: ClockTime) {
        let before: [String: (decisions: RuleDecisions, since: ClockTime)] = counts
        counts = [:]
        for (rule, decisions) in Dictionary(counters.map { ($0.rule, $0.decisions) }, uniquingKeysWith: &+) {
            counts[rule] = before[rule]?.decisions == decisions ? before[rule] : (decisions, now)
        }
    }

    /// Those of the `rules` that have had calls lately.
    func used(of rules: [String], now: ClockTime) -> [String] {
        rules.filter { rule in counts[rule].map { now - $0.since < RecentCalls.span } == true }
    }
}
