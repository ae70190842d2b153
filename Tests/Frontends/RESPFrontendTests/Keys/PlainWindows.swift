import LimiterCore

/// Replaces the log for the windows of `INCREX`: one counter and one end for each key.
struct PlainWindows {
    private var open: [BucketID: (used: Int64, end: Int64)] = [:]

    mutating func decide(_ request: PendingRequest, _ window: CallerWindow, now: Int64) -> Decision {
        let id: BucketID = request.bucket.id
        let before: (used: Int64, end: Int64)? = open[id].flatMap { $0.end > now ? $0 : nil }
        var after: (used: Int64, end: Int64)? = before
        let wanted: Int64 = (before?.used ?? 0) + (request.purpose == .giveBack ? -request.cost : request.cost)
        let isAllowed: Bool = (0...window.tokens).contains(wanted) || window.options.contains(.saturates)
        if isAllowed, before != nil || window.options.contains(.opensOnLook) {
            var end: Int64 = now
            if case .after(let length) = window.end { end += length }
            if case .at(let time) = window.end { end = time }
            if let before, !window.options.contains(.extends) { end = before.end }
            after = (min(max(wanted, 0), window.tokens), end)
        }
        open[id] = request.purpose == .reset ? nil : after
        let (used, left): (Int64, Int64) = (after?.used ?? 0, max(0, (after?.end ?? 0) - now))
        var standing: LimitStanding = LimitStanding(
            kind: .quota, limit: window.tokens, used: used, resetAfter: left, window: 0)
        standing.endsAt = left > 0 ? after?.end : nil
        var decision: Decision = Decision(
            outcome: isAllowed ? .allowed : .limited, limit: window.tokens, remaining: standing.remaining,
            resetAfter: left)
        decision.account = AccountDetails(limits: [standing], tokens: used - (before?.used ?? 0))
        return decision
    }
}
