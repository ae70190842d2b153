import LimiterCore
import Slots

/// An embedded client's requests about slots. Renewals and returns are sent again to the next node until they have an
/// answer.
struct SlotErrands {
    private struct Errand {
        var request: SlotRequest
        var until: ClockTime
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

    private var errands: [UInt64: Errand] = [:]
    /// The numbers of those that the node does not know yet.
    private var unsent: [UInt64] = []
    private var nextWithoutCaller = firstWithoutCaller
    /// When an answer last showed that the node can commit.
    private var heardAt = ClockTime(ns: .min / 2)

    mutating func add(_ request: SlotRequest, number: UInt64, until: ClockTime) {
        errands[number] = Errand(request: request, until: until)
        unsent.append(number)
    }

    /// Handles a connection to a new node. Returns the claims whose callers must ask again.
    ///
    /// They need new ids. The earlier node gives back what a lost client has waited for, perhaps much later. Under the
    /// same id, that would free a slot whose caller is at work.
    mutating func connected(now: ClockTime) -> [UInt64] {
        let claims = errands.filter { $0.value.isClaim }.keys.sorted()
        for number in claims { withdraw(number, now: now) }
        unsent = errands.keys.sorted()
        heardAt = now
        return claims
    }

    /// Whether the node seems to be stopped or cut off. A renewal keeps half of its time for another node.
    func isNodeSilent(now: ClockTime) -> Bool {
        errands.values.contains { errand in
            guard !errand.isClaim, let sentAt = errand.sentAt else { return false }
            return now - max(sentAt, heardAt) > min(SlotErrands.silence, (errand.until - sentAt) / 2)
        }
    }

    /// Tests the node if callers wait and nothing is heard, since a full key is as silent as a stopped node. The test
    /// gives back a slot that nobody has.
    mutating func probe(now: ClockTime) {
        guard errands.values.allSatisfy(\.isClaim), let first = errands.min(by: { $0.key < $1.key })?.value,
            let sentAt = first.sentAt, now - max(sentAt, heardAt) > SlotErrands.silence
        else { return }
        heardAt = now
        giveBack(SlotID(high: ~first.request.id.high, low: first.request.id.low), now: now)
    }

    /// Takes note of an answer. Returns the request; nil if nobody waits for the answer.
    mutating func answered(_ number: UInt64, _ answer: SlotAnswer, now: ClockTime) -> SlotRequest? {
        switch answer {
        case .granted, .givenBack, .unknown: heardAt = now
        case .refused, .unavailable: break
        }
        guard let errand = errands.removeValue(forKey: number), number < SlotErrands.firstWithoutCaller else {
            return nil
        }
        return errand.request
    }

    mutating func withdraw(_ number: UInt64, now: ClockTime) {
        guard let errand = errands.removeValue(forKey: number), case .take(let id, _, _, _, _) = errand.request else {
            return
        }
        // The node may have granted it already.
        giveBack(id, now: now)
    }

    /// Gives a slot back for a caller that has gone. Nobody waits for the answer.
    mutating func giveBack(_ id: SlotID, now: ClockTime) {
        add(.giveBack(id), number: nextWithoutCaller, until: now + SlotErrands.returnTime)
        nextWithoutCaller += 1
    }

    /// Gives up requests that have waited for too long. Returns those that somebody waits for.
    mutating func takeOverdue(now: ClockTime) -> [UInt64] {
        guard !errands.isEmpty else { return [] }
        let overdue = errands.filter { $0.value.until <= now }.keys.sorted()
        for number in overdue {
            if number < SlotErrands.firstWithoutCaller { withdraw(number, now: now) } else { errands[number] = nil }
        }
        return overdue.filter { $0 < SlotErrands.firstWithoutCaller }
    }

    mutating func takeUnsent(now: ClockTime) -> [(number: UInt64, request: SlotRequest)] {
        guard !unsent.isEmpty else { return [] }
        defer { unsent = [] }
        for number in unsent { errands[number]?.sentAt = now }
        return unsent.compactMap { number in errands[number].map { (number, $0.request) } }
    }
}
