import MillraceClusterState
import MillraceHolders
import MillraceLimiterCore

// Tokens that wait for their turn must not drain before it, so the next owner must know of them even after a crash. The
// log has a key's queue as open while it changes, and lists its turns once it is quiet (docs/internals/proof.md,
// "Waiting").

/// The queues that a tenure has opened, and what it has yet to tell the log.
struct OpenQueues {
    struct Entry {
        /// The number of bounds with which the log has it as open.
        var bounds: UInt64
        var changedAt: AxisTime
        /// The places of its turns could end this low.
        var lowestEnd: AxisTime
        /// The ``LoggedQueue/unlistedEnd`` that was proposed last. It only rises while the queue is open.
        var proposedEnd: AxisTime

        mutating func noteTurn(of time: Int64, due: AxisTime, at axis: AxisTime) {
            (changedAt, lowestEnd) = (axis, max(lowestEnd, due) + time)
        }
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
        guard group.mayWaitForTurn, format >= .calls, !isLegacy else { return end }
        let logged: AxisTime = openEnd(of: bucket.id, log: log) ?? .never
        let long: AxisTime = lastEnd(for: group, of: bucket, within: logged, axis: axis)
        return min(end, max(long, shortWaitEnd(of: bucket, axis: axis)))
    }

    /// The latest end of a group's turns with which their queue's lowest end stays within `limit`.
    private func lastEnd(for group: WaitingGroup, of bucket: OwnedBucket, within limit: AxisTime, axis: AxisTime)
        -> AxisTime
    {
        guard let entry = queues.entries[bucket.id], case let room = limit - entry.lowestEnd, room >= group.time else {
            return .never
        }
        return min(max(bucket.tat, axis) + room, limit + (bucket.terms.tolerance - group.time))
    }

    /// The ``LoggedQueue/unlistedEnd`` of a queue that the log has as open.
    private func openEnd(of id: BucketID, log: borrowing RangeState) -> AxisTime? {
        guard let entry = queues.entries[id], entry.bounds <= log.appliedBounds else { return nil }
        return log.queues[id].flatMap { $0.isOpen ? $0.unlistedEnd : nil }
    }

    private func isOpenOrOpening(_ id: BucketID, log: borrowing RangeState) -> Bool {
        queues.entries[id]?.bounds ?? 0 > log.appliedBounds || openEnd(of: id, log: log) != nil
    }

    /// Tells the log of turns that will end at `end`, unless that is on its way. `hasBound` says whether the last bound
    /// was just proposed for this bucket.
    mutating func requestQueue(
        for group: WaitingGroup, upTo end: AxisTime, of bucket: inout OwnedBucket, hasBound: Bool,
        log: borrowing RangeState, axis: AxisTime
    ) {
        guard !isLegacy, end > shortWaitEnd(of: bucket, axis: axis) else { return }
        let proposed: AxisTime = isOpenOrOpening(bucket.id, log: log) ? queues.entries[bucket.id]!.proposedEnd : .never
        guard lastEnd(for: group, of: bucket, within: proposed, axis: axis) < end else { return }
        if !hasBound { repeatBound(of: bucket.id, &bucket.record) }
        // It has room for all such turns that the bound covers.
        let last: AxisTime = max(end, bucket.record.proposed)
        openQueue(of: bucket, log: log, axis: axis) {
            max($0 + max(group.time, last - max(bucket.tat, axis)), last - (bucket.terms.tolerance - group.time))
        }
    }

    /// Opens a key's queue with the last bound, which must be its own. `raise` adds room to its lowest end.
    private mutating func openQueue(
        of bucket: OwnedBucket, log: borrowing RangeState, axis: AxisTime, raise: (AxisTime) -> AxisTime
    ) {
        let lowest: AxisTime =
            axis < turns.incompleteUntil ? bucket.tat : list(of: bucket.id, axis: axis).opened.unlistedEnd
        var entry = OpenQueues.Entry(
            bounds: proposedBounds, changedAt: axis, lowestEnd: max(lowest, axis), proposedEnd: raise(max(lowest, axis))
        )
        if isOpenOrOpening(bucket.id, log: log), let old = queues.entries[bucket.id] {
            (entry.bounds, entry.proposedEnd) = (old.bounds, max(old.proposedEnd, entry.proposedEnd))
        }
        queues.entries[bucket.id] = entry
        queues.pending.append((proposedBounds - 1, LoggedQueue(of: bucket.id, unlistedEnd: entry.proposedEnd)))
    }

    /// Notes that a turn was given up. Its place is not handed out again while the log may list it, or it could come
    /// back twice.
    mutating func leaveQueue(of bucket: inout OwnedBucket, log: borrowing RangeState, axis: AxisTime) {
        // An empty queue is closed at once. After a crash, an open one would keep the rests of reservations.
        let isEmpty: Bool = !hasWaitingTurns(bucket.id, axis: axis)
        defer { queues.entries[bucket.id]?.changedAt = isEmpty ? axis - OpenQueues.quietTime : axis }
        guard log.queues[bucket.id] != nil, openEnd(of: bucket.id, log: log) == nil else { return }
        lowerBound(of: bucket.id, &bucket.record)
        if queues.entries[bucket.id] == nil { openQueue(of: bucket, log: log, axis: axis) { $0 } }
    }

    /// Ends a key's queue with the next bound, which must be its own. Its turns now count as spent, or are forgotten.
    mutating func dropQueue(of id: BucketID, log: borrowing RangeState) {
        guard queues.entries.removeValue(forKey: id) != nil || log.queues[id] != nil else { return }
        queues.pending.append((proposedBounds, LoggedQueue(of: id)))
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
            let listed: LoggedQueue = list(of: id, axis: axis)
            room -= max(1, listed.turns.count)
            queues.pending.append((proposedBounds, listed))
            repeatBound(of: id, &record)
            buckets[buckets.find(id)!] = record
            queues.closedAt = proposedBounds
        }
    }

    /// Leaves out the first turns of a long queue.
    private func list(of id: BucketID, axis: AxisTime) -> LoggedQueue {
        var queue = LoggedQueue(of: id)
        for turn in turns[id] where turn.due > axis {
            if turn.id == Turns.unlisted {
                queue.unlistedEnd = turn.due
            } else {
                queue.turns.append(LoggedQueue.Turn(id: turn.id, time: turn.end - turn.start, due: turn.due))
            }
        }
        let last: [LoggedQueue.Turn] = queue.turns.suffix(LoggedQueue.maximumTurns)
        queue.turns.removeLast(last.count)
        return LoggedQueue(of: id, unlistedEnd: queue.opened.unlistedEnd, turns: last)
    }

    /// Takes the queues of earlier tenures. A release has said where their turns are.
    mutating func inheritQueues(isReleased: Bool, log: borrowing RangeState) {
        let axis: AxisTime = axis(at: since)
        for queue in log.queues.all {
            if queue.isOpen {
                queues.entries[queue.key] = OpenQueues.Entry(
                    bounds: 0, changedAt: axis - OpenQueues.quietTime, lowestEnd: queue.unlistedEnd,
                    proposedEnd: queue.unlistedEnd)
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

    /// Puts a queue's listed turns at the end of their key's usage. All below them may be the others.
    private func places(
        in queue: LoggedQueue, of bucket: OwnedBucket, log: borrowing RangeState, axis: AxisTime
    ) -> [Handover.Turn] {
        // Until then, earlier tenures may hand out or spend what lay in a turn's place or above it.
        let soonest: AxisTime = max(slackEnd(of: bucket.terms, log: log), inheritsAt)
        var end: AxisTime = bucket.tat
        var placed: [Handover.Turn] = []
        for turn in queue.turns.reversed() where turn.due > axis {
            let kept: Int64 = min(turn.time, max(0, soonest - turn.due))
            for (id, time) in [(turn.id, turn.time - kept), (0, kept)] where time > 0 && end > axis {
                let start: AxisTime = end - min(time, end - axis)
                placed.append(Handover.Turn(key: queue.key, id: id, start: start, end: end, due: turn.due))
                end = start
            }
        }
        if case let due = min(end, queue.unlistedEnd), due > axis {
            placed.append(Handover.Turn(key: queue.key, id: Turns.unlisted, start: axis, end: end, due: due))
        }
        return placed.reversed()
    }
}
