import AdminAPI
import LimiterCore
import RuleFiles

#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif

extension KeyStatus {
    /// `now` dates the end of a bucket's refill. All other times are the cluster's.
    init(_ state: KeyState, now: Date = Date()) {
        let now = Int64(exactly: (now.timeIntervalSince1970 * 1e9).rounded()) ?? 0
        let limits: [Limit] = state.limits.map { standing in
            var limit = Limit(
                kind: standing.kind == .rate ? .rate : .quota, limit: standing.limit, used: standing.used,
                remaining: standing.remaining, resetAfterMs: DecisionAnswer.ceiling(standing.resetAfter, 1_000_000))
            if standing.kind == .quota {
                limit.per = standing.unit?.name ?? DurationText.render(standing.window)
                (limit.resetsAt, limit.previousUsed) = (standing.endsAt.map(KeyStatus.time), standing.previousUsed)
            } else if standing.resetAfter > 0 {
                limit.resetsAt = KeyStatus.time((Amount(now) + standing.resetAfter).value)
            }
            return limit
        }
        self.init(limits: limits)
        (plan, planStored, remaining) = (state.plan, state.isPlanStored, state.remaining)
        blockedUntil = state.blockedUntil.map(KeyStatus.time)
    }

    /// Nanoseconds since 1970 in the form of RFC 3339, rounded up to a second.
    private static func time(_ ns: Int64) -> String {
        Date(timeIntervalSince1970: Double(DecisionAnswer.ceiling(ns, 1_000_000_000))).ISO8601Format()
    }
}

extension KeyHistory.Change {
    init(_ change: PastKeyChange) {
        self.init(
            version: change.version, atMs: change.origin.wallTimeMs, by: change.origin.author, rule: change.rule,
            key: KeyText.text(of: change.key), others: change.others)
        switch change.action {
        case .show: action = "show"
        case .reset: action = "reset"
        case .block(let time?): (action, blockFor) = ("block", DurationText.render(time))
        case .block(nil): action = "unblock"
        case .plan(let name?): (action, plan) = ("plan", name)
        case .plan(nil): action = "removePlan"
        case .grant(let granted): (action, tokens) = ("grant", granted)
        }
    }
}
