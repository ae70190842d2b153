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

    /// In nanoseconds: a pause that a node does not notice, the wait for a batch, and that batch's way.
    static var holdingTime: Int64 {
        PauseWatch.shortestPause + AccountBatcher.requestTimeout + AccountBatcher.travelTime
    }
    private static let interval: Int64 = 1_000_000_000
    /// A node holds at most this part of the room for ids.
    private static let partOfRoom: Int = 64

    mutating func add(_ ids: [IdempotencyKey], now: ClockTime) {
        guard !ids.isEmpty else { return }
        lists.append((now, ids))
        count += ids.count
    }

    /// The operations that are due, if the log has `room` for so many ids.
    mutating func takeDue(room: Int, now: ClockTime) -> [AccountOperation] {
        let most: Int = room / Self.partOfRoom
        guard let first = lists.first, count > most || now - first.since > Self.holdingTime + Self.interval else {
            return []
        }
        var (due, taken): ([IdempotencyKey], Int) = ([], 0)
        while taken < lists.count, now - lists[taken].since > Self.holdingTime || count - due.count > most - most / 4 {
            due += lists[taken].ids
            taken += 1
        }
        lists.removeFirst(taken)
        count -= due.count
        return stride(from: 0, to: due.count, by: AccountOperation.maximumReleased).map {
            .release(Array(due[$0...].prefix(AccountOperation.maximumReleased)))
        }
    }
}
