import MillraceLimiterCore
import MillraceSlots

/// An embedded client's requests about slots. Renewals and returns are sent again to the next node until they have an
/// answer.
struct PendingSlotRequests {
    private struct Entry {
        var request: SlotRequest
        var until: ClockTime
        /// When a claim ends if the cluster is known to be out of reach.
        var untilInOutage: ClockTime
        /// When it was sent to the present node.
        var sentAt: ClockTime?

        var isClaim: Bool { if case .take = request { true } else { false } }
    }

    /// The first number of requests that have no caller.
    private static let firstWithoutCaller: UInt64 = 1 << 63
    /// How long the client tries to give back a slot whose caller is gone, in nanoseconds.
    private static let returnTime: Int64 = 30_000_000_000
    /// How long a node may take to commit something, in nanoseconds. That is enough for an election.
    private static let silence: Int64 = 1_200_000_000

    private var entries: [UInt64: Entry] = [:]
    /// The numbers of the requests that have not been sent to this node yet.
    private var unsent: [UInt64] = []
    private var nextWithoutCaller = firstWithoutCaller
    /// When an answer last showed that the node can commit.
    private var heardAt = ClockTime(ns: .min / 2)
    /// Whether a request has timed out since then. Claims then get no time beyond their own wait, so that an outage
    /// stalls only the first ones. Each is given back, and the answer to that shows when the outage is over.
    private var isFailing: Bool = false

    mutating func add(_ request: SlotRequest, number: UInt64, until: ClockTime, failsOpen: Bool = false, now: ClockTime)
    {
        var entry = Entry(request: request, until: until, untilInOutage: until)
        if case .take(_, _, _, _, let wait) = request { entry.untilInOutage = now + (failsOpen ? 0 : wait) }
        entries[number] = entry
        unsent.append(number)
    }

    /// Handles a connection to a new node. Returns the claims whose callers must ask again.
    ///
    /// The claims need new ids. The previous node gives back the slots that a disconnected client was waiting for,
    /// perhaps much later. With the same id, that would free a slot that is in use.
    mutating func connected(now: ClockTime) -> [UInt64] {
        let claims = entries.filter { $0.value.isClaim }.keys.sorted()
        for number in claims { withdraw(number, now: now) }
        unsent = entries.keys.sorted()
        noteWorkingNode(now: now)
        return claims
    }

    private mutating func noteWorkingNode(now: ClockTime) {
        heardAt = now
        isFailing = false
    }

    /// Whether the node seems to be stopped or cut off. A renewal keeps half of its time for another node.
    func isNodeSilent(now: ClockTime) -> Bool {
        entries.values.contains { entry in
            guard !entry.isClaim, let sentAt = entry.sentAt else { return false }
            return now - max(sentAt, heardAt) > min(PendingSlotRequests.silence, (entry.until - sentAt) / 2)
        }
    }

    /// Probes a silent node while callers are waiting. Silence can mean that all slots are taken or that the node has
    /// stopped. The probe gives back a slot that nobody holds.
    mutating func probe(now: ClockTime) {
        guard entries.values.allSatisfy(\.isClaim), let first = entries.min(by: { $0.key < $1.key })?.value,
            let sentAt = first.sentAt, now - max(sentAt, heardAt) > PendingSlotRequests.silence
        else { return }
        heardAt = now
        giveBack(SlotID(high: ~first.request.id.high, low: first.request.id.low), now: now)
    }

    /// Handles an answer. Returns the request; nil if nobody waits for the answer.
    mutating func answered(_ number: UInt64, _ answer: SlotAnswer, now: ClockTime) -> SlotRequest? {
        switch answer {
        case .granted, .givenBack, .unknown: noteWorkingNode(now: now)
        case .unavailable(.timeout): isFailing = true
        case .refused, .unavailable: break
        }
        guard let entry = entries.removeValue(forKey: number), number < PendingSlotRequests.firstWithoutCaller else {
            return nil
        }
        return entry.request
    }

    mutating func withdraw(_ number: UInt64, now: ClockTime) {
        guard let entry = entries.removeValue(forKey: number), case .take(let id, _, _, _, _) = entry.request else {
            return
        }
        // The node may have granted it already.
        giveBack(id, now: now)
    }

    /// Gives a slot back for a caller that has gone. Nobody waits for the answer.
    mutating func giveBack(_ id: SlotID, now: ClockTime) {
        add(.giveBack(id), number: nextWithoutCaller, until: now + PendingSlotRequests.returnTime, now: now)
        nextWithoutCaller += 1
    }

    /// Times out overdue requests. Returns those that have a waiting caller.
    mutating func takeOverdue(isCutOff: Bool, now: ClockTime) -> [UInt64] {
        guard !entries.isEmpty else { return [] }
        let isOutage: Bool = isCutOff || isFailing
        let overdue = entries.filter { $0.value.until <= now || isOutage && $0.value.untilInOutage <= now }.keys
            .sorted()
        for number in overdue {
            if number < PendingSlotRequests.firstWithoutCaller {
                withdraw(number, now: now)
            } else {
                entries[number] = nil
            }
        }
        return overdue.filter { $0 < PendingSlotRequests.firstWithoutCaller }
    }

    mutating func takeUnsent(now: ClockTime) -> [(number: UInt64, request: SlotRequest)] {
        guard !unsent.isEmpty else { return [] }
        defer { unsent = [] }
        for number in unsent { entries[number]?.sentAt = now }
        return unsent.compactMap { number in entries[number].map { (number, $0.request) } }
    }
}
