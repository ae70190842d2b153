import MillraceAccounts
import MillraceLimiterCore

/// The automatic ids that callers have released at this node, before they go to the log.
///
/// A proxy may have sent a call to another node first, without its client knowing. The id must keep that copy out for
/// as long as it can reach the log. So releases wait that long, unless they take too much of the memory for ids. They
/// then go together, and cost a commit a second.
struct HeldReleases {
    /// The oldest come first.
    private var lists: [(since: ClockTime, ids: [IdempotencyKey])] = []
    private var count: Int = 0

    /// In nanoseconds: a pause that a node does not notice, the waits at its door and for a batch, and that batch's
    /// way.
    private let holdingTime: Int64

    private static let interval: Int64 = 1_000_000_000
    /// A node holds at most this part of the room for ids.
    private static let partOfRoom: Int = 64

    init(timeouts: AccountBatcher.Timeouts) {
        holdingTime = PauseWatch.shortestPause + 2 * timeouts.request + AccountBatcher.travelTime
    }

    mutating func add(_ ids: [IdempotencyKey], now: ClockTime) {
        guard !ids.isEmpty else { return }
        lists.append((now, ids))
        count += ids.count
    }

    /// The operations that are due, if the log has `room` for so many ids.
    mutating func takeDue(room: Int, now: ClockTime) -> [AccountOperation] {
        let most: Int = room / Self.partOfRoom
        guard let first = lists.first, count > most || now - first.since > holdingTime + Self.interval else {
            return []
        }
        var (due, taken): ([IdempotencyKey], Int) = ([], 0)
        while taken < lists.count, now - lists[taken].since > holdingTime || count - due.count > most - most / 4 {
            due += lists[taken].ids
            taken += 1
        }
        lists.removeFirst(taken)
        count -= due.count
        return AccountOperation.releasing(due)
    }
}

extension AccountOperation {
    /// The operations that release any number of ids.
    static func releasing(_ ids: [IdempotencyKey]) -> [AccountOperation] {
        stride(from: 0, to: ids.count, by: maximumReleased).map { .release(Array(ids[$0...].prefix(maximumReleased))) }
    }
}
