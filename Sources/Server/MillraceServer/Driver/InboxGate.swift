import MillraceAccounts
import MillraceLimiterCore

/// Decides when requests for the log leave the driver's inbox (see `GroupCommit`).
///
/// While a node's batch is in flight, the runtime would only queue a few more requests. So they stay in the inbox, and
/// wake nobody. After the commit they wait a moment longer, for the next requests of the callers that were answered.
/// Otherwise 16 busy connections would split into two groups that take turns, and need twice as many commits.
struct InboxGate {
    private enum Phase {
        /// Requests leave at once. Exit: the runtime cannot decide them at once.
        case open
        /// The runtime works on the last requests. Exit: it has decided them.
        case committing
        /// Their callers may ask again. Exit: the loop takes the requests.
        case gathering
    }

    /// What the driver must do after it has run the runtime.
    enum Action {
        case nothing, wake
        /// Call ``InboxGate/release()`` after ``InboxGate/gatheringTime``, unless the requests have left by then.
        case setTimer
    }

    /// The longest wait for callers after a commit, in nanoseconds.
    static let gatheringTime: Int64 = 1_000_000
    /// Fewer callers never wait for each other.
    static let fewestCallers: Int = 4

    private var phase: Phase = .open
    /// The number of requests for the log in the inbox, and of those that have left it last.
    private var (waiting, taken): (Int, Int) = (0, 0)
    /// Their sum just before the last answers. So many requests are expected while the gate gathers.
    private var callers: Int = 0
    private var isReleased: Bool = false

    /// Whether requests wait for a commit, which may take any time.
    var holdsForCommit: Bool { phase == .committing && waiting > 0 }

    /// Whether the log decides all these requests. Others must not wait for a disk.
    static func mayHold(_ requests: [PendingRequest]) -> Bool {
        requests.indices.allSatisfy { i in
            requests[i].joint == nil
                && (requests[i].bucket.isInLog || requests[i].bucket.isAccount && requests[i].bucket.isOfCaller)
        }
    }

    /// Counts requests that have come into the inbox. Returns whether the loop must wake up.
    mutating func add(_ count: Int) -> Bool {
        waiting += count
        return isDue
    }

    /// Lets all requests leave when the loop next reads the inbox.
    mutating func release() { isReleased = true }

    /// Called whenever the loop reads the inbox. Returns whether it takes the requests: all of them, or none.
    mutating func take() -> Bool {
        guard isDue else {
            if phase == .committing { callers = taken + waiting }
            return false
        }
        if waiting > 0 { (taken, callers) = (waiting, waiting) }
        if phase == .gathering { phase = .open }
        (waiting, isReleased) = (0, false)
        return true
    }

    /// Notes whether the runtime still works on the last requests for the log.
    mutating func follow(isCommitting: Bool) -> Action {
        if isCommitting {
            phase = .committing
        } else if phase == .committing {
            phase = callers < InboxGate.fewestCallers ? .open : .gathering
            if phase == .gathering, !isDue { return .setTimer }
        }
        return isDue ? .wake : .nothing
    }

    private var isDue: Bool {
        let needed: Int =
            switch phase {
            case .open: 1
            case .committing: GroupCommit.largeBatch
            case .gathering: min(callers, GroupCommit.largeBatch)
            }
        return isReleased || waiting >= needed
    }
}
