import MillraceAdminAPI
import MillraceLimiterCore
import MillraceRuleFiles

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
                kind: standing.kind == .rate ? .rate : .quota, limit: standing.limitWithCredits, used: standing.used,
                remaining: standing.remaining, resetAfterMs: DecisionAnswer.ceiling(standing.resetAfter, 1_000_000))
            if standing.kind == .quota {
                limit.per = standing.unit?.name ?? DurationText.render(standing.window)
                (limit.resetsAt, limit.previousUsed) = (standing.endsAt.map(KeyStatus.time), standing.previousUsed)
                limit.fromCredits = standing.fromCredits > 0 ? standing.fromCredits : nil
                limit.credits = standing.credits > 0 ? standing.credits : nil
                limit.sliding = standing.isSliding ? true : nil
            } else if standing.resetAfter > 0 {
                limit.resetsAt = KeyStatus.time((Amount(now) + standing.resetAfter).value)
            }
            return limit
        }
        self.init(limits: limits)
        (plan, planStored, remaining) = (state.plan, state.isPlanStored, state.remaining)
        blockedUntil = state.blockedUntil.map(KeyStatus.time)
        (credits, startDay, timeZone) = (state.terms.credits, state.terms.startDay, state.terms.timeZone?.name)
        quota = state.terms.quotas.isEmpty ? nil : state.terms.quotas.map(TermsText.render)
    }

    /// Nanoseconds since 1970 in the form of RFC 3339, rounded up to a second.
    fileprivate static func time(_ ns: Int64) -> String {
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
        case .credit(let granted): (action, tokens) = ("credit", granted)
        case .setCredits(let credits): (action, tokens) = ("setCredits", credits)
        case .startDay(let day): (action, startDay) = ("startDay", day)
        case .timeZone(let zone): (action, timeZone) = ("timeZone", zone?.name)
        case .quotas(let quotas): (action, quota) = ("quota", quotas.isEmpty ? nil : quotas.map(TermsText.render))
        case .used(let used, let period): (action, tokens, per) = ("used", used, period.map(QuotaText.render))
        case .until, .newWindow, .refund, .erase: break
        }
        if !change.forgotten.isEmpty {
            forgotten = Dictionary(
                change.forgotten.map { (QuotaText.render($0.period), $0.tokens) }, uniquingKeysWith: max)
        }
    }
}

extension KeyList {
    init(_ page: KeyPage, ofUsage: Bool) {
        self.init(next: page.next?.description, isIncomplete: page.isIncomplete)
        guard ofUsage else {
            keys = page.keys.map { entry in
                var status = KeyStatus(entry.state)
                status.key = KeyText.text(of: entry.key)
                return status
            }
            return
        }
        usage = page.keys.flatMap { entry in
            entry.usage.map { window in
                var row = UsageRow(
                    key: KeyText.text(of: entry.key), per: QuotaText.render(window.period),
                    start: KeyStatus.time(window.start), end: KeyStatus.time(window.end), used: window.used)
                (row.plan, row.fromCredits, row.limit, row.final) = (
                    window.plan, window.fromCredits, window.limit, window.isFinal
                )
                return row
            }
        }
    }
}
