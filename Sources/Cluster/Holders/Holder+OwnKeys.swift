package import MillraceBasics
package import MillraceLimiterCore

// Requests for quiet keys that this process owns. The owner can admit them without a report.

extension Holder {
    /// Takes a request like ``submit(_:sink:now:)``, unless `owner` may admit it without a report. In that case it
    /// returns the request as a group of one, and the caller must call ``finish(_:sink:verdict:now:)``.
    package mutating func submit(
        _ request: PendingRequest, sink: Int, beside owner: NodeProcessID, now: ClockTime
    ) -> WaitingGroup? {
        guard request.asksOnlyItsRate else {
            begin(request, sink: sink, now: now)
            return nil
        }
        counters.requests += 1
        guard let time = accept(request, { $0.waiting(request, sink: sink, now: now) }, now: now) else { return nil }
        guard needsNoReport(request, to: owner, now: now) else {
            route(waiting(request, sink: sink, now: now), now: now)
            return nil
        }
        return WaitingGroup(firstTicket: 0, count: 1, time: time, maximumWait: 0, priority: request.bucket.priority)
    }

    /// Takes the owner's verdict. If it is nil, the request goes into the next report.
    package mutating func finish(_ request: PendingRequest, sink: Int, verdict: Verdict?, now: ClockTime) {
        guard let verdict else { return route(waiting(request, sink: sink, now: now), now: now) }
        decide(request, sink: sink, arrived: now, decision(request, verdict, number: 0, now: now))
    }

    /// Makes later calls for this bucket faster.
    package func prefetch(_ id: BucketID) { keys.prefetch(id) }

    /// Whether the request only takes tokens, and a report would tell the owner nothing more.
    private mutating func needsNoReport(_ request: PendingRequest, to owner: NodeProcessID, now: ClockTime) -> Bool {
        guard owners[request.bucket.range] == owner, request.purpose == .take, request.cost > 0,
            request.closed == 0
        else { return false }
        // The table may be refusing normal requests, and must hear that they now wait longer.
        guard request.bucket.priority == .normal else { return false }
        // Only answers narrow the bracket, which says whether the buckets of earlier rules have refilled.
        guard let readAt = bracket(of: request.bucket.range)?.readAt, now - readAt < Holder.bracketRenewal else {
            return false
        }
        // It must not overtake a request for the same bucket that is still in a queue.
        for i in conversations.indices
        where !conversations[i].queue.isEmpty && conversations[i].queued.mayContain(request.bucket.id) { return false }
        return expectedSpending(of: request.bucket.id, request.bucket.terms, now: now) == nil
            && predecessors(of: request.bucket, key: request.keyBytes, now: now).isEmpty
    }
}
