import ClusterState
import Holders
import LimiterCore

// Tokens that wait for their turn must not drain before it, so the next owner must know of them even after a crash. The
// log has a key's queue as open while it changes, and lists its turns once it is quiet (docs/internals/proof.md,
// "Waiting").

/// The queues that a tenure has opened, and what it has yet to tell the log.
struct OpenQueues {
    struct Entry {
        /// The number of bounds with which the log has it as open.
        var bounds: UInt64
        var changedAt: AxisTime
    }

    var entries: [BucketID: Entry] = [:]
    /// Each goes to the log with the bound of this number.
    var pending: [(bound: UInt64, queue: LoggedQueue)] = []
    /// The number of bounds with which the log has all lists.
    var closedAt: UInt64 = 0
    var nextReview: AxisTime = .never

    /// A queue is closed when it has not changed for this long, in nanoseconds.
    static let quietTime: Int64 = 100_000_000
    /// The lists of all ranges must fit into one log entry.
    static let turnsPerReview: Int = 96

    /// Takes out what goes with the bounds before this number.
    mutating func takePending(before bound: UInt64) -> [LoggedQueue] {
        let due: [LoggedQueue] = pending.prefix { $0.bound < bound }.map(\.queue)
        pending.removeFirst(due.count)
        return due
    }
}

extension Tenure {
    /// The latest end of a turn that the log need not know of. A new owner counts nothing as spent for that long.
    private func shortWaitEnd(of bucket: OwnedBucket, axis: AxisTime) -> AxisTime {
        bucket.terms.emptyTat(at: axis) + Decision.shortWait
    }

    /// How far the log covers a bucket for these requests.
    func coveredEnd(
        of bucket: OwnedBucket, for group: WaitingGroup, in format: Format, log: borrowing RangeState, axis: AxisTime
    ) -> AxisTime {
        let end: AxisTime = coveredEnd(of: bucket, log: log, axis: axis)
        guard group.mayWaitForTurn, format >= .calls, !isLegacy, !isOpen(bucket.id, log: log) else { return end }
        return min(end, shortWaitEnd(of: bucket, axis: axis))
    }

    private func isOpen(_ id: BucketID, log: borrowing RangeState) -> Bool {
        guard let entry = queues.entries[id], entry.bounds <= log.appliedBounds else { return false }
        return log.queues[id].map { $0.turns == nil } == true
    }

    /// Whether a turn that ends here needs a word to the log that is not yet on its way.
    func mustOpenQueue(of bucket: OwnedBucket, upTo end: AxisTime, log: borrowing RangeState, axis: AxisTime) -> Bool {
        guard !isLegacy, end > shortWaitEnd(of: bucket, axis: axis) else { return false }
        return queues.entries[bucket.id]?.bounds ?? 0 <= log.appliedBounds && !isOpen(bucket.id, log: log)
    }

    /// Opens a key's queue with the next bound, which must be its own.
    mutating func openQueue(of id: BucketID, axis: AxisTime) {
        queues.pending.append((proposedBounds, LoggedQueue(of: id, turns: nil)))
        queues.entries[id] = OpenQueues.Entry(bounds: proposedBounds + 1, changedAt: axis)
    }

    /// Notes that a turn was given up. Its place is not handed out again while the log may list it, or it could come
    /// back twice.
    mutating func leaveQueue(of bucket: inout OwnedBucket, log: borrowing RangeState, axis: AxisTime) {
        queues.entries[bucket.id]?.changedAt = axis
        guard log.queues[bucket.id] != nil, !isOpen(bucket.id, log: log) else { return }
        if queues.entries[bucket.id] == nil { openQueue(of: bucket.id, axis: axis) }
        lowerBound(of: bucket.id, &bucket.record)
    }

    /// Ends a key's queue with the next bound, which must be its own. Its turns now count as spent, or are forgotten.
    mutating func dropQueue(of id: BucketID, log: borrowing RangeState) {
        guard queues.entries.removeValue(forKey: id) != nil || log.queues[id] != nil else { return }
        queues.pending.append((proposedBounds, LoggedQueue(of: id, turns: [])))
    }

    /// Lists the turns of the queues that have gone quiet.
    mutating func closeQueues(log: borrowing RangeState, axis: AxisTime) {
        guard !queues.entries.isEmpty, axis >= queues.nextReview, queues.closedAt <= log.appliedBounds else { return }
        queues.nextReview = axis + OpenQueues.quietTime / 2
        let (awaited, applied): (Set<BucketID>, UInt64) = (awaitedKeys(), log.appliedBounds)
        let quiet: [BucketID] = queues.entries.compactMap { id, entry in
            entry.bounds <= applied && axis - entry.changedAt >= OpenQueues.quietTime ? id : nil
        }
        var room: Int = OpenQueues.turnsPerReview
        for id in quiet.sorted() where room > 0 && hasRoomForBounds && !awaited.contains(id) {
            queues.entries[id] = nil
            guard axis >= turns.incompleteUntil, var record = record(of: id, log: log, axis: axis),
                record.proposed > axis
            else { continue }
            let listed: [LoggedQueue.Turn] = listedTurns(of: id, axis: axis)
            room -= max(1, listed.count)
            queues.pending.append((proposedBounds, LoggedQueue(of: id, turns: listed)))
            repeatBound(of: id, &record)
            buckets[buckets.find(id)!] = record
            queues.closedAt = proposedBounds
        }
    }

    /// The first turns of a long queue count as one, which is due with the last of them.
    private func listedTurns(of id: BucketID, axis: AxisTime) -> [LoggedQueue.Turn] {
        let all: [LoggedQueue.Turn] = turns[id].filter { $0.due > axis }.sorted { $0.due < $1.due }
            .map { LoggedQueue.Turn(id: $0.id, time: $0.end - $0.start, due: $0.due) }
        guard all.count > LoggedQueue.maximumTurns else { return all }
        let first: ArraySlice<LoggedQueue.Turn> = all.dropLast(LoggedQueue.maximumTurns - 1)
        return [LoggedQueue.Turn(id: 0, time: first.reduce(0) { $0 + $1.time }, due: first.last!.due)]
            + all.dropFirst(first.count)
    }

    /// Takes the queues of earlier tenures. A release has said where their turns are.
    mutating func inheritQueues(isReleased: Bool, log: borrowing RangeState) {
        let axis: AxisTime = axis(at: since)
        for queue in log.queues.all {
            if queue.turns == nil {
                queues.entries[queue.key] = OpenQueues.Entry(bounds: 0, changedAt: axis - OpenQueues.quietTime)
            }
            guard !isReleased, let bucket = bucket(of: queue.key, log: log, axis: axis),
                case let placed = places(in: queue, of: bucket, log: log, axis: axis), let first = placed.first
            else { continue }
            let piece = Handover.Piece(key: queue.key, kind: .held, start: first.start, end: bucket.tat)
            inherit([piece], of: queue.key, log: log, axis: axis)
            inherit(turns: placed, lag: nil)
        }
        inheritedUntil = max(inheritedUntil, turns.incompleteUntil)
    }

    /// Puts a queue's turns at the end of their key's usage. All the usage of an open queue may be one last turn.
    private func places(
        in queue: LoggedQueue, of bucket: OwnedBucket, log: borrowing RangeState, axis: AxisTime
    ) -> [Handover.Turn] {
        // Until then, earlier tenures may hand out or spend what lay in a turn's place or above it.
        let soonest: AxisTime = max(slackEnd(of: bucket.terms, log: log), inheritsAt)
        var end: AxisTime = bucket.tat
        var placed: [Handover.Turn] = []
        for turn in (queue.turns ?? [LoggedQueue.Turn(id: 0, time: .max, due: end)]).reversed() where turn.due > axis {
            let kept: Int64 = min(turn.time, max(0, soonest - turn.due))
            for (id, time) in [(turn.id, turn.time - kept), (0, kept)] where time > 0 && end > axis {
                let start: AxisTime = end - min(time, end - axis)
                placed.append(Handover.Turn(key: queue.key, id: id, start: start, end: end, due: turn.due))
                end = start
            }
        }
        return placed.reversed()
    }
}
