import MillraceBasics
import MillraceClusterState
import MillraceLimiterCore
import Raft

// A change of rules that got 503 must not come back later, however long the network keeps it. So a follower first
// announces it with an empty change, and sends it once that is applied, if its caller still waits. The leader takes it
// only soon after the announcement, by its own clock.

/// The changes of rules that were announced.
struct Announcements {
    /// This process's changes whose announcements are on their way, by the numbers of those.
    var own: [UInt64: (command: Command, term: Term)] = [:]
    /// Until when this leader takes the change of each announcement, oldest first. Those that have ended stay, so that
    /// a copy does not begin them again.
    private var heard: [(id: RequestID, term: Term, deadline: ClockTime)] = []

    /// An announcement's number is that of its change with this bit.
    static let bit: UInt64 = 1 << 61
    /// The limit of both lists.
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

extension NodeRuntime {
    /// Proposes a change, or its announcement if it needs one.
    mutating func announce(_ command: Command) -> ProposalOutcome {
        guard case .rules(_, let request, _, _) = command, raft.role != .leader else {
            return propose(command)
        }
        announcements.own = announcements.own.filter { own in
            changes.contains { $0.number | Announcements.bit == own.key }
        }
        guard announcements.own.count < Announcements.maximumCount else { return .refused(.tooManyUncommittedBytes) }
        let id = RequestID(incarnation: request.incarnation, number: request.number | Announcements.bit)
        announcements.own[id.number] = (command, raft.term)
        return propose(.rules([], id))
    }

    /// Sends the change that an applied entry of this process has announced, if there is one.
    mutating func proposeAnnounced(by announcement: UInt64) {
        let number: UInt64 = announcement & ~Announcements.bit
        guard let (command, term) = announcements.own.removeValue(forKey: announcement),
            changes.contains(where: { $0.number == number })
        else { return }
        completeIfRefused(number, term == raft.term ? propose(command) : announce(command))
    }

    /// Whether a proposal from another node is a change of rules that has come too late, or twice.
    mutating func isLate(_ proposal: Command?, in message: Message, now: ClockTime) -> Bool {
        guard case .rules(_, let request, _, _)? = proposal, raft.role == .leader
        else { return false }
        return message.term != raft.term || !announcements.admits(request, in: raft.term, now: now)
    }
}
