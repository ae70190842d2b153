public import MillraceBasics
public import MillraceLimiterCore

// Tracks the owner of each range, and reroutes requests when it changes.

extension Holder {
    /// Sets how many nodes share each bucket while they cannot reach its owner (`onIsolation: share`).
    public mutating func setClusterSize(_ nodes: Int) { shares.nodes = Int64(max(1, nodes)) }

    /// Sets the process that answers for a range. Call ``follow(_:now:)`` afterwards.
    package mutating func setOwner(_ owner: NodeProcessID?, epoch: UInt64, of range: RangeID) {
        owners.set(owner, epoch: epoch, of: range)
    }

    /// Sends requests to the new owners of these ranges (one bit each), and ends conversations with processes that own
    /// nothing any more.
    package mutating func follow(_ moved: UInt64, now: ClockTime) {
        owners.changed(moved, now: now)
        // Send the former owner's requests to the new owner. If the former owner has admitted them, those tokens are
        // lost, which is safe. Until there is a new owner, keep waiting for the verdicts, since a return cannot be
        // repeated.
        let stranded = tickets.all { waiting in
            let range = waiting.request.bucket.range
            return moved & range.bit != 0 && waiting.askedOf != owners[range]
                && (role.isClient || owners[range] != nil)
        }
        for ticket in stranded.sorted() {
            unrouted.append(takeTicket(ticket)!.repeated())
        }
        for i in conversations.indices {
            let staying = conversations[i].queue.filter {
                owners[$0.request.bucket.range] == conversations[i].processID
            }
            if staying.count < conversations[i].queue.count {
                unrouted += conversations[i].queue.filter {
                    owners[$0.request.bucket.range] != conversations[i].processID
                }
                conversations[i].queue = staying
            }
        }
        for i in conversations.indices.reversed()
        where conversations[i].waiting <= 0 && !owners.contains(conversations[i].processID) {
            keepUnheard(of: conversations.remove(at: i), now: now)
        }
        for i in unrouted.indices { unrouted[i].notBefore = now }
        routeWaiting(now: now)
    }

    /// Removes a ticket and returns its request; nil if it was already removed.
    mutating func takeTicket(_ ticket: UInt64) -> Waiting? {
        guard let waiting = tickets.take(ticket) else { return nil }
        if let i = conversations.firstIndex(where: { $0.processID == waiting.askedOf }) {
            conversations[i].waiting -= 1
        }
        return waiting
    }

    mutating func routeWaiting(now: ClockTime) {
        sendLateRefunds(now: now)
        // Usually no request can be routed. This check avoids copying tens of thousands of them.
        guard unrouted.contains(where: { $0.notBefore <= now && owner(for: $0) != nil }) else { return }
        let waiting = unrouted
        unrouted = []
        for request in waiting {
            if request.notBefore <= now { route(request, now: now) } else { unrouted.append(request) }
        }
    }

    /// Sets the cluster's drift bound, which a client learns from its node.
    public mutating func setDrift(_ drift: DriftBound) { self.drift = drift }

    /// A client talks to this node from now on, for all ranges. It repeats the requests that it sent over an earlier
    /// connection.
    ///
    /// `entropy` is a random number for this connection. This process may be a copy of another one, made from a
    /// snapshot of its memory. In the same conversation, each copy would get the same allowances and verdicts. So each
    /// connection begins a conversation that no copy can have.
    public mutating func connected(to processID: NodeProcessID, entropy: UInt64, now: ClockTime) {
        precondition(role.isClient, "only clients let a node answer for all ranges")
        generator = SplitMix64(seed: generator.next() ^ entropy)
        borrows = true
        brackets.changeNode()
        // Clear the owners first. That ends the earlier conversation, even one with the same process.
        for owner in [nil, processID] {
            for range in RangeID.all { owners.set(owner, epoch: 0, of: range) }
            follow(.max, now: now)
        }
    }

    /// The time since which reports have gone unanswered; nil if no answer is pending.
    public var unansweredSince: ClockTime? { conversations.compactMap(\.unansweredSince).min() }

    /// Whether all usage has been reported and acknowledged.
    public var hasToldAll: Bool {
        hasReturnedAll && conversations.allSatisfy { $0.usage.isEmpty && $0.outstanding == nil }
    }

    /// The bracket of a range's newest known epoch; nil if none is known.
    package func bracket(of range: RangeID) -> Bracket? {
        let bracket = brackets[range]
        return bracket.epoch == 0 ? nil : bracket
    }
}
