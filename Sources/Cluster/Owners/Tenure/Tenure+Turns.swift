import MillraceClusterState
import MillraceHolders
import MillraceLimiterCore

// The span of a request that waits may move down until it is due, and come back if it is given up
// (docs/internals/proof.md, "Waiting").

/// The places of a tenure's requests that wait for their turn.
struct Turns {
    /// By the key's identity, in ascending order.
    private var lists: [BucketID: [Handover.Turn]] = [:]
    private var count: Int = 0
    /// The time of the requests that were refused while a key had turns, less that of the turns given up since.
    var refused: [BucketID: Int64] = [:]
    /// Until then, a request may wait that has no note.
    var incompleteUntil: AxisTime = .never

    /// The id of a key's usage from before a crash, if that has turns which the log did not list. It cannot move, but
    /// its end can fall to its due time.
    static let unlisted: UInt64 = .max
    /// Further turns of a range stay used if they are given up.
    private static let maximumCount: Int = Handover.maximumReservations

    var isEmpty: Bool { count == 0 }
    /// Short waits leave room for those that can be given up.
    var hasRoomForShortWait: Bool { count < Turns.maximumCount / 2 }

    subscript(key: BucketID) -> [Handover.Turn] { count == 0 ? [] : lists[key] ?? [] }

    mutating func add(_ turn: Handover.Turn) {
        guard count < Turns.maximumCount else {
            incompleteUntil = max(incompleteUntil, turn.due)
            return
        }
        let before: Int? = lists[turn.key]?.lastIndex { $0.start <= turn.start }
        lists[turn.key, default: []].insert(turn, at: before.map { $0 + 1 } ?? 0)
        count += 1
    }

    mutating func update<Result>(_ key: BucketID, _ body: (inout [Handover.Turn]) -> Result) -> Result {
        var list: [Handover.Turn] = lists.removeValue(forKey: key) ?? []
        count -= list.count
        defer {
            (lists[key], count) = (list.isEmpty ? nil : list, count + list.count)
            if list.isEmpty { refused[key] = nil }
        }
        return body(&list)
    }

    /// Takes out the turns that have come. An inherited one stays until it has drained: the node that gave it up may
    /// have been down when it was due.
    mutating func takePassed(at axis: AxisTime) -> [Handover.Turn] {
        func hasPassed(_ turn: Handover.Turn) -> Bool { (turn.lag > 0 ? turn.end : turn.due) <= axis }
        return lists.keys.sorted().flatMap { key in update(key) { $0.takeAll(where: hasPassed) } }
    }

    /// The turns of some keys for a release, and until when others may wait. If any of these keys' is missing, nobody
    /// can tell what waits behind a gap.
    func handover(of keys: [BucketID], limit: Int, axis: AxisTime) -> ([Handover.Turn], AxisTime) {
        var all: [Handover.Turn] = keys.flatMap { self[$0] }
        let named: Set<BucketID> = Set(keys)
        let others: [Handover.Turn] = all.dropFirst(limit) + lists.flatMap { named.contains($0.key) ? [] : $0.value }
        for i in all.indices where all.count > limit || axis < incompleteUntil { all[i].lag = AxisLag.longest }
        return (Array(all.prefix(limit)), others.reduce(incompleteUntil) { max($0, $1.due) })
    }
}

extension Tenure {
    /// Notes the first requests of a group, which were just admitted. The span of the last one ends at `end`.
    mutating func noteTurns(
        _ count: Int64, of waiter: Waiter, upTo end: AxisTime, in bucket: OwnedBucket, axis: AxisTime
    ) {
        guard waiter.group.mayWaitForTurn, !isLegacy else { return }
        if !turns.refused.isEmpty, !hasWaitingTurns(bucket.id, axis: axis) { turns.refused[bucket.id] = nil }
        for k in 0..<count {
            let end: AxisTime = end - (count - 1 - k) * waiter.group.time
            let due: AxisTime = end - bucket.terms.tolerance
            guard
                due - axis > Decision.shortWait
                    || due > axis && turns.hasRoomForShortWait
                        && (waiter.group.mayRefund || mayGetTimeBack(bucket, axis: axis))
            else { continue }
            if due - axis > Decision.shortWait {
                queues.entries[bucket.id]?.noteTurn(of: waiter.group.time, due: due, at: axis)
            }
            let id: AdmissionID = waiter.admission(Int(k), axis: axis)
            turns.add(Handover.Turn(key: bucket.id, id: id.value, start: end - waiter.group.time, end: end, due: due))
        }
    }

    func hasWaitingTurns(_ id: BucketID, axis: AxisTime) -> Bool {
        !turns.isEmpty && turns[id].last { $0.due > axis } != nil
    }

    /// For how long nothing drains before so much `time` of a bucket's usage has. A turn drains only once it has come.
    func idleTime(of bucket: OwnedBucket, untilDrained time: Int64, axis: AxisTime) -> Int64 {
        guard time > 0, !turns.isEmpty, case let usage = shownTat(of: bucket, axis: axis) - axis,
            usage < bucket.tat - axis
        else { return 0 }
        let waiting: [Handover.Turn] = turns[bucket.id].filter { $0.due > axis && $0.id != Turns.unlisted }
        var (drained, idle): (Int64, Int64) = (max(0, waiting.reduce(usage) { $0 - ($1.end - $1.start) }), 0)
        for turn in waiting.sorted(by: { $0.due < $1.due }) where drained < time {
            idle = max(idle, turn.due - axis - drained)
            drained += turn.end - turn.start
        }
        return idle
    }

    /// The same until a request for `time` fits into `room`, in a bucket that shows `tat`.
    func idleTime(of bucket: OwnedBucket, showing tat: AxisTime, for time: Int64, in room: Int64, axis: AxisTime)
        -> Int64
    {
        idleTime(of: bucket, untilDrained: (Amount(tat - axis) + time - room).value, axis: axis)
    }

    /// See ``Verdict/refill``.
    func refill(of bucket: OwnedBucket, in format: Format, axis: AxisTime) -> Verdict.Refill? {
        let idle: Int64 = format >= .calls ? idleTime(of: bucket, untilDrained: .max, axis: axis) : 0
        guard idle > 0, case let usage = shownTat(of: bucket, axis: axis) - axis else { return nil }
        let next: Int64 = bucket.terms.timeToNextToken(usage: usage)
        return Verdict.Refill(
            fullIn: usage + idle, idleBeforeToken: idleTime(of: bucket, untilDrained: next, axis: axis))
    }

    /// Notes refused requests. Returns whether they, and those before them, would fit in place of the key's turns. Then
    /// they may be the retries of callers that have left.
    mutating func noteRefusals(_ count: Int64, of group: WaitingGroup, by bucket: OwnedBucket, axis: AxisTime) -> Bool {
        guard group.purpose == .take, hasWaitingTurns(bucket.id, axis: axis) else { return false }
        let refused: Int64 = (Amount(group.time) * count + (turns.refused[bucket.id] ?? 0)).value
        turns.refused[bucket.id] = refused
        return fitsInPlaceOfTurns(refused, for: group, in: bucket, axis: axis)
    }

    func fitsInPlaceOfTurns(_ refused: Int64, for group: WaitingGroup, in bucket: OwnedBucket, axis: AxisTime) -> Bool {
        let allowed: AxisTime = allowedEnd(
            of: bucket.terms, for: group.priority, maximumWait: group.maximumWait, closed: 0, axis: axis)
        guard refused <= allowed - axis else { return false }
        let waiting: Int64 = turns[bucket.id].reduce(0) { $0 + ($1.due > axis ? $1.end - $1.start : 0) }
        return shownTat(of: bucket, axis: axis) - waiting + refused <= allowed
    }

    private func mayGetTimeBack(_ bucket: OwnedBucket, axis: AxisTime) -> Bool {
        bucket.record.mayFall || lentTime(of: bucket.id, axis: axis) > 0
    }

    /// Counts the turns that have come as spent. Otherwise time that comes back below them would expire there.
    mutating func spendPassedTurns(axis: AxisTime) {
        for turn in turns.takePassed(at: axis) where turn.end > axis {
            guard var bucket = storedBucket(turn.key), mayGetTimeBack(bucket, axis: axis) else { continue }
            takeBack(
                SettledSpan(start: turn.start, end: turn.end, used: turn.end - turn.start), to: &bucket, axis: axis)
            buckets[buckets.find(turn.key)!] = bucket.record
        }
    }

    /// Counts all of a key's usage as spent if only turns that have come are missing. They drain before a reservation.
    mutating func spendDueTurns(of bucket: inout OwnedBucket, upTo end: AxisTime, axis: AxisTime) {
        guard !bucket.record.mayFall, !bucket.record.hasLent, axis >= inheritedUntil,
            turns[bucket.id].allSatisfy({ $0.lag == 0 && $0.due <= axis }),
            inheritedSpans[bucket.id] == nil, returned.parts(of: bucket.id, at: axis).isEmpty
        else { return }
        reserveTurns(of: bucket.id, axis: axis) { _ in true }
        (bucket.record.spentStart, bucket.record.spentEnd) = (axis, end)
    }

    /// Waits go on while an axis falls back.
    mutating func inherit(turns inherited: [Handover.Turn], lag: AxisLag?) {
        for var turn in inherited where turn.end <= storedBucket(turn.key)?.tat ?? .never {
            turn.lag = min(turn.lag + max(1, lag?.time ?? AxisLag.longest), AxisLag.longest)
            turns.add(turn)
        }
    }

    /// Takes back a turn that nobody has used, and returns its time. Nil if it knows no such turn.
    mutating func giveUpTurn(_ id: UInt64, of bucket: inout OwnedBucket, axis: AxisTime) -> Int64? {
        guard let at = turns[bucket.id].lastIndex(where: { $0.id == id && $0.hasName && $0.end > axis }) else {
            return nil
        }
        let turn: Handover.Turn = turns.update(bucket.id) { $0.remove(at: at) }
        turns.refused[bucket.id] = turns.refused[bucket.id].map { max(0, $0 - (turn.end - turn.start)) }
        return free(place: AxisSpan(start: turn.start, end: turn.end), of: &bucket, axis: axis)
    }

    /// Frees up to `time` of the usage that has a key's unlisted turns, and returns how much.
    mutating func shortenUnlisted(by time: Int64, of bucket: inout OwnedBucket, axis: AxisTime) -> Int64 {
        guard let turn = turns[bucket.id].first, turn.id == Turns.unlisted,
            case let end = max(turn.end - time, turn.due, axis), end < turn.end
        else { return 0 }
        turns.update(bucket.id) { $0[0].end = end }
        return free(place: AxisSpan(start: end, end: turn.end), of: &bucket, axis: axis)
    }

    private mutating func free(place: AxisSpan, of bucket: inout OwnedBucket, axis: AxisTime) -> Int64 {
        disinherit(place, of: bucket.id)
        takeBack(SettledSpan(start: place.start, end: place.end, used: 0), to: &bucket, axis: axis)
        sinkSpent(of: &bucket, axis: axis)
        noteSpent(-place.length, of: bucket.id, bucket.record, axis: axis)
        return place.length
    }

    /// These places will belong to others, so they must not come to count as spent.
    mutating func disinherit(_ places: AxisSpan, of id: BucketID) {
        inheritedSpans[id] = inheritedSpans[id]?.flatMap { span in
            [
                AxisSpan(start: span.start, end: min(span.end, places.start)),
                AxisSpan(start: max(span.start, places.end), end: span.end),
            ].filter { $0.start < $0.end }
        }
    }

    /// Takes out turns that now count as spent. From then on, they come back as reservations do.
    mutating func reserveTurns(of id: BucketID, axis: AxisTime, where isSpent: (Handover.Turn) -> Bool) {
        for turn in turns.update(id, { $0.takeAll(where: isSpent) }) where turn.end > axis && turn.hasName {
            let usage: Int64 = turn.end - axis - returned.time(of: id, upTo: turn.start, at: axis)
            reserved.add(turn.id, time: turn.end - max(turn.start, axis), of: id, usage: usage, axis: axis)
        }
    }
}

extension Handover.Turn {
    /// Whether it can be given up.
    var hasName: Bool { id != 0 && id != Turns.unlisted }
    /// Whether nobody knows how early it may come, as after a crash.
    var mayComeAnyTime: Bool { lag >= AxisLag.longest }
}

extension [Handover.Turn] {
    fileprivate mutating func takeAll(where isTaken: (Handover.Turn) -> Bool) -> [Handover.Turn] {
        defer { removeAll(where: isTaken) }
        return filter(isTaken)
    }
}
