public import MillraceLimiterCore

// What happens as time passes: reports become due, requests expire, and clocks turn out to be wrong.

extension Holder {
    /// Collects usage when due, and times out overdue requests.
    public mutating func tick(store: some AllowanceStore, collectsUsage: Bool = true, now: ClockTime) {
        if collectsUsage { collectUsage(store: store, now: now) }
        if now >= nextLook { reviewUnrouted(now: now) }
        expire(now: now)
        reviewAccounts(store: store, now: now)
        reviewCalls(now: now)
    }

    /// Retries the requests that have no known owner. There may be tens of thousands, so this does not happen at each
    /// tick. They are also routed at once when a range gets an owner.
    private mutating func reviewUnrouted(now: ClockTime) {
        nextLook = now + Holder.lookInterval
        routeWaiting(now: now)
        for waiting in unrouted where waiting.deadline <= now { decideAlone(waiting, now: now) }
        unrouted.removeAll { $0.deadline <= now }
        for waiting in unrouted where waiting.notBefore > now { nextLook = min(nextLook, waiting.notBefore) }
    }

    mutating func expire(now: ClockTime) {
        while let ticket = tickets.nextOverdue(at: now) {
            if let late = takeTicket(ticket) { decideAlone(late, cause: .timeout, now: now) }
        }
        // Give up reports whose requests have all timed out. An owner that refuses a report would refuse it every time,
        // and would never hear anything else.
        for i in conversations.indices
        where conversations[i].outstanding != nil && now - conversations[i].firstSent > requestTimeout { abandon(i) }
        for i in conversations.indices where !conversations[i].queue.isEmpty {
            for waiting in conversations[i].queue where waiting.deadline <= now { decideAlone(waiting, now: now) }
            conversations[i].queue.removeAll { $0.deadline <= now }
        }
    }

    /// The clock may have stopped or jumped. This drops all brackets, and everything that depends on them.
    public mutating func distrustClock(store: some AllowanceStore) {
        brackets.distrustClock(store: store)
        for number in accounts.asked.keys() { accounts.asked[known: number].mayLend = false }
        // The answers to reports in flight would be bracketed by a clock reading from before the jump.
        for i in conversations.indices where conversations[i].outstanding != nil { abandon(i) }
    }

    /// Abandons the report in flight. The holder will ignore its answer and resend its requests.
    mutating func abandon(_ i: Int) {
        let report = conversations[i].outstanding!
        conversations[i].outstanding = nil
        // The owner may have taken its settlements. They are never sent again.
        conversations[i].readings = []
        for item in report.items {
            for group in item.waiting {
                for ticket in group.firstTicket..<group.firstTicket + UInt64(group.count) {
                    if let waiting = takeTicket(ticket) { conversations[i].queue.append(waiting.repeated()) }
                }
            }
        }
    }
}
