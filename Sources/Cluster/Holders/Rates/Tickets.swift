import MillraceLimiterCore

/// The requests that a holder has sent to owners, until their verdicts come. No ticket is given twice, so each request
/// takes one verdict at most.
struct Tickets {
    private var waiting = WorkTable<UInt64, WaitingRequest>()
    /// The tickets' deadlines. Those of decided requests stay until there are many of them.
    private var deadlines = Deadlines()
    /// All lower tickets were given out.
    private(set) var next: UInt64 = 1

    var count: Int { waiting.count }

    /// The tickets of the requests that match, in no order.
    func all(where matches: (WaitingRequest) -> Bool) -> [UInt64] { waiting.keys(where: matches) }

    /// Returns the request's ticket.
    mutating func add(_ request: WaitingRequest) -> UInt64 {
        assert(request.askedOf != nil, "a ticket for a request that no owner has")
        waiting.insert(request, as: next)
        deadlines.insert(next, at: request.deadline)
        next += 1
        return next - 1
    }

    /// Nil if the ticket was taken before.
    mutating func take(_ ticket: UInt64) -> WaitingRequest? { waiting.removeValue(forKey: ticket) }

    /// A ticket whose deadline has come. Its request may have been decided in time, or sent again under another one.
    mutating func nextOverdue(at now: ClockTime) -> UInt64? {
        // Nearly all requests are decided in time. A new heap is cheaper than removing their deadlines one by one.
        if deadlines.count > 4 * waiting.count + 64 {
            deadlines.removeAll()
            for ticket in waiting.keys() { deadlines.insert(ticket, at: waiting[known: ticket].deadline) }
        }
        return deadlines.takeDue(at: now)
    }
}
