import MillraceLimiterCore

/// The requests whose range has no known owner, or whose owner has answered "not mine".
///
/// There may be tens of thousands, so they are not retried at each tick. They are also routed at once when a range gets
/// an owner.
struct UnroutedRequests {
    private(set) var requests: [WaitingRequest] = []
    private var nextLook = ClockTime(ns: .min)

    /// How often they are retried, in nanoseconds.
    private static let lookInterval: Int64 = 50_000_000
    /// How long a request waits after the answer "not mine" before it is resent.
    private static let notOwnerPause: Int64 = 20_000_000

    mutating func append(_ waiting: WaitingRequest) { requests.append(waiting) }

    /// Takes a request whose owner has answered "not mine".
    mutating func pause(_ waiting: WaitingRequest, now: ClockTime) {
        waiting.notBefore = now + UnroutedRequests.notOwnerPause
        requests.append(waiting)
        nextLook = min(nextLook, waiting.notBefore)
    }

    func endPauses(now: ClockTime) { for waiting in requests { waiting.notBefore = now } }

    func isLookDue(now: ClockTime) -> Bool { now >= nextLook }

    /// Takes out all requests if any of them can be routed.
    mutating func takeIfAnyHasOwner(in owners: RangeOwners, now: ClockTime) -> [WaitingRequest] {
        // Usually no request can be routed. This check avoids copying tens of thousands of them.
        guard requests.contains(where: { $0.notBefore <= now && owners[$0.request.bucket.range] != nil }) else {
            return []
        }
        defer { requests = [] }
        return requests
    }

    /// Ends a look: takes out the requests whose deadline has come, and sets the time of the next look.
    mutating func takeLate(now: ClockTime) -> [WaitingRequest] {
        let late: [WaitingRequest] = requests.filter { $0.deadline <= now }
        requests.removeAll { $0.deadline <= now }
        nextLook = now + UnroutedRequests.lookInterval
        for waiting in requests where waiting.notBefore > now { nextLook = min(nextLook, waiting.notBefore) }
        return late
    }
}
