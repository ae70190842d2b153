import MillraceAccounts
import MillraceLimiterCore

/// Decides whether requests for the log wake the runtime's loop (decision 28).
///
/// While a node's batch is in flight, the runtime would only queue a few more requests. So they stay in the driver's
/// inbox. The commit wakes the loop anyway, and they still join the next batch.
struct InboxGate {
    /// The number of requests for the log in the inbox.
    private(set) var waiting: Int = 0
    private var isCommitting: Bool = false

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

    /// Notes that the loop has taken all requests.
    mutating func emptied() { waiting = 0 }

    /// Notes whether the runtime still works on the last requests for the log. Returns whether the loop must wake up.
    mutating func follow(isCommitting: Bool) -> Bool {
        self.isCommitting = isCommitting
        return isDue
    }

    private var isDue: Bool { waiting >= (isCommitting ? GroupCommit.largeBatch : 1) }
}
