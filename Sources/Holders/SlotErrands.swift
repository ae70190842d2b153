import LimiterCore
import Slots

/// An embedded client's requests about slots. Each is sent again to the next node until it has an answer, which does no
/// harm, because a slot has a name.
struct SlotErrands {
    private struct Errand {
        var request: SlotRequest
        var until: ClockTime
    }

    /// The first number of requests that have no caller.
    private static let firstWithoutCaller: UInt64 = 1 << 63
    /// How long the client tries to give back a slot whose caller is gone, in nanoseconds.
    private static let returnTime: Int64 = 30_000_000_000

    private var errands: [UInt64: Errand] = [:]
    /// The numbers of those that the node does not know yet.
    private var unsent: [UInt64] = []
    private var nextWithoutCaller = firstWithoutCaller

    mutating func add(_ request: SlotRequest, number: UInt64, until: ClockTime) {
        errands[number] = Errand(request: request, until: until)
        unsent.append(number)
    }

    /// Handles a connection to a new node, which knows none of the requests.
    mutating func connected() {
        unsent = errands.keys.sorted()
    }

    /// Takes note of an answer. Returns the request; nil if nobody waits for the answer.
    mutating func answered(_ number: UInt64) -> SlotRequest? {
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

    mutating func takeUnsent() -> [(number: UInt64, request: SlotRequest)] {
        guard !unsent.isEmpty else { return [] }
        defer { unsent = [] }
        return unsent.compactMap { number in errands[number].map { (number, $0.request) } }
    }
}
