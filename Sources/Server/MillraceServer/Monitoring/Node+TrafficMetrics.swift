import MillraceConnections
import MillraceLimiterCore
import MillraceOwners
import WriteAheadLog

/// What a node's loop knows of its decisions.
struct TrafficFigures: Sendable {
    /// Decisions that were not made in place.
    var asked: [(rule: String, decisions: RuleDecisions)]
    var smallestShares: [(rule: String, share: Double)]
    var delays: Latencies
    var widestBracket: Int64
}

/// How much of each of a node's budgets is used, from 0 to 1.
struct BudgetsUsed {
    var connections: Double
    var memory: Double
    var waiting: Double
    var clients: Double
}

extension MetricsText {
    /// Adds the decisions by rule. Only rules become labels, never keys: there are at most
    /// ``RuleDirectory/maximumRules``.
    mutating func add(
        _ traffic: TrafficFigures, inPlace: [(rule: String, decisions: RuleDecisions)], overloads: [String: UInt64]
    ) {
        let here = Dictionary(inPlace.map { ($0.rule, $0.decisions) }) { $0 &+ $1 }
        let asked = Dictionary(traffic.asked.map { ($0.rule, $0.decisions) }) { $0 &+ $1 }
        // Export every series of a rule in use. Otherwise Prometheus' `rate` would miss the first refusals.
        for rule in Set(here.keys).union(asked.keys).union(overloads.keys).sorted() {
            for (by, counted) in [("node", here[rule]), ("owner", asked[rule])] {
                let decisions = counted ?? RuleDecisions()
                for (outcome, count) in [
                    ("allowed", decisions.allowed), ("limited", decisions.limited), ("shadowed", decisions.shadowed),
                    ("unavailable", decisions.unavailable),
                ] {
                    counter(
                        "millrace_decisions_total",
                        "Requests by rule and outcome, and whether this node or its client decided at once, or the owner.",
                        count, "rule=\"\(rule)\",outcome=\"\(outcome)\",by=\"\(by)\"")
                }
            }
            addRejected(overloads[rule] ?? 0, "rule=\"\(rule)\",reason=\"overloaded\"")
            counter(
                "millrace_client_tokens_total", "Tokens that embedded clients spent without asking.",
                here[rule]?.clientTokens ?? 0, "rule=\"\(rule)\"")
        }
        for (rule, share) in traffic.smallestShares {
            gauge(
                "millrace_burst_left_ratio",
                "The smallest part of its burst that a key of the rule has left, as far as this node knows.",
                share, "rule=\"\(rule)\"")
        }
        histogram(
            "millrace_miss_duration_seconds", "Latency of requests that the local table could not decide.",
            traffic.delays)
        gauge(
            "millrace_clock_bracket_seconds",
            "The widest bracket of an owner's clock that was read in the last minute.",
            Double(traffic.widestBracket) / 1e9)
    }

    /// Adds the callers' mistakes. They have no rule, since a caller can send any number of names.
    mutating func add(_ rejected: RejectedCalls) {
        for reason in RejectedCalls.Reason.allCases {
            addRejected(rejected.count(of: reason), "reason=\"\(reason.rawValue)\"")
        }
    }

    private mutating func addRejected(_ count: UInt64, _ labels: String) {
        counter(
            "millrace_rejected_total", "Calls that got no verdict. A batch that was refused unread counts as one.",
            count, labels)
    }

    mutating func add(takeoversOf owner: Owner.Counters, syncsOf log: LogStatistics) {
        summary(
            "millrace_takeover_duration_seconds", "How long it took until a range could be served after a takeover.",
            sum: Double(owner.takeoverTime) / 1e9, count: owner.coveredTakeovers)
        summary(
            "millrace_log_sync_duration_seconds", "How long syncs of the log took.",
            sum: Double(log.totalSyncNanoseconds) / 1e9, count: log.syncs)
    }

    mutating func add(_ budgets: BudgetsUsed) {
        for (name, used) in [
            ("connections", budgets.connections), ("memory", budgets.memory), ("waiting", budgets.waiting),
            ("clients", budgets.clients),
        ] {
            gauge(
                "millrace_budget_used_ratio", "How much of a limit of this node is used; at 1 it refuses more.", used,
                "budget=\"\(name)\"")
        }
    }
}
