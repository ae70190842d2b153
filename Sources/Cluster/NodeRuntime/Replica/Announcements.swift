import MillraceBasics
import MillraceClusterState
import MillraceLimiterCore
import Raft

/// The changes of rules that followers have announced to this leader.
///
/// A change of rules that got 503 must not come back later, however long the network keeps it. So a follower first
/// announces it with an empty change, and sends it once that is applied, if its caller still waits (see
/// ``PendingChanges``). The leader takes it only soon after the announcement, by its own clock.
struct Announcements {
    /// Until when this leader takes the change of each announcement, oldest first. Those that have ended stay, so that
    /// a copy does not begin them again.
    private var heard: [(id: RequestID, term: Term, deadline: ClockTime)] = []

    /// An announcement's number is that of its change with this bit.
    static let bit: UInt64 = 1 << 61
    /// The most announcements that a leader or a follower keeps.
    static let maximumCount: Int = 1_024
    /// In nanoseconds.
    private static let life: Int64 = 4_500_000_000

    /// Whether a leader may append an announcement or a change that has just arrived.
    mutating func admits(_ request: RequestID, in term: Term, now: ClockTime) -> Bool {
        let id = RequestID(incarnation: request.incarnation, number: request.number | Announcements.bit)
        guard let at = heard.lastIndex(where: { $0.id == id && $0.term == term }) else {
            guard request == id else { return false }
            if heard.count == Announcements.maximumCount { heard.removeFirst() }
            heard.append((id, term, now + Announcements.life))
            return true
        }
        guard request != id, now < heard[at].deadline else { return false }
        heard[at].deadline = now
        return true
    }
}
