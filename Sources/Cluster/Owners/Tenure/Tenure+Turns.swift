import Basics
import ClusterState
import Holders
import LimiterCore

// A node that stops gives up the turns of the requests that wait at it (docs/internals/proof.md, "Waiting").

/// The places of a tenure's requests that wait for their turn.
struct Turns {
    /// By the key's identity, in ascending order.
    private var lists: [BucketID: [Handover.Turn]] = [:]
    private var count: Int = 0
    /// Until then, a request may wait whose note found no room.
    private var incompleteUntil: AxisTime = .never

    /// Further turns of a range stay used if they are given up.
    private static let maximumCount: Int = Handover.maximumReservations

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
        defer { (lists[key], count) = (list.isEmpty ? nil : list, count + list.count) }
        return body(&list)
    }

    /// An inherited turn stays until it has drained. The node that gave it up may have been down when it was due.
    mutating func expire(at axis: AxisTime) {
        for key in Array(lists.keys) { update(key) { $0.removeAll { ($0.lag > 0 ? $0.end : $0.due) <= axis } } }
    }

    /// The turns of some keys for a release. If any is missing, nobody can tell what waits behind a gap.
    func handover(of keys: [BucketID], limit: Int, axis: AxisTime) -> [Handover.Turn] {
        var all: [Handover.Turn] = keys.flatMap { self[$0] }
        guard all.count > limit || axis < incompleteUntil else { return all }
        for i in all.indices { all[i].lag = AxisLag.longest }
        return Array(all.prefix(limit))
    }
}

extension Tenure {
    /// Notes the first requests of a group, which were just admitted. The span of the last one ends at `end`.
    mutating func noteTurns(
        _ count: Int64, of waiter: Waiter, upTo end: AxisTime, in bucket: OwnedBucket, axis: AxisTime
    ) {
        guard waiter.group.mayWaitForTurn, !isLegacy else { return }
        for k in 0..<count {
            let end: AxisTime = end - (count - 1 - k) * waiter.group.time
            let due: AxisTime = end - bucket.terms.tolerance
            guard due - axis > Decision.shortWait else { continue }
            let id: AdmissionID = waiter.admission(Int(k), axis: axis)
            turns.add(Handover.Turn(key: bucket.id, id: id.value, start: end - waiter.group.time, end: end, due: due))
        }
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
        guard let at = turns[bucket.id].lastIndex(where: { $0.id == id && $0.end > axis }) else { return nil }
        let turn: Handover.Turn = turns.update(bucket.id) { $0.remove(at: at) }
        let gaps: [AxisSpan] = turns.update(bucket.id) { Tenure.moveDown(&$0, from: at, into: turn, axis: axis) }
        bucket.record.mayFall = true
        for gap in gaps where gap.length > 0 {
            returned.add(ReturnedSpans.Part(start: gap.start, free: gap.start, end: gap.end), to: &bucket, at: axis)
        }
        // These places will belong to others, so they must not come to count as spent.
        inheritedSpans[bucket.id] = inheritedSpans[bucket.id]?.flatMap { span in
            [
                AxisSpan(start: span.start, end: min(span.end, turn.start)),
                AxisSpan(start: max(span.start, gaps.last!.end), end: span.end),
            ].filter { $0.start < $0.end }
        }
        noteSpent(turn.start - turn.end, of: bucket.id, bucket.record, axis: axis)
        return turn.end - turn.start
    }

    /// Takes out turns that now count as spent. From then on, they come back as reservations do.
    mutating func reserveTurns(of id: BucketID, axis: AxisTime, where isSpent: (Handover.Turn) -> Bool) {
        let spent: [Handover.Turn] = turns[id].filter(isSpent)
        turns.update(id) { $0.removeAll(where: isSpent) }
        for turn in spent where turn.end > axis {
            let usage: Int64 = turn.end - axis - returned.time(of: id, upTo: turn.start, at: axis)
            reserved.add(turn.id, time: turn.end - max(turn.start, axis), of: id, usage: usage, axis: axis)
        }
    }

    /// Moves the turns behind a free place down, but none before its due time. Returns the gaps that are left.
    private static func moveDown(
        _ turns: inout [Handover.Turn], from first: Int, into free: Handover.Turn, axis: AxisTime
    ) -> [AxisSpan] {
        var (gaps, gap): ([AxisSpan], AxisSpan) = ([], AxisSpan(start: free.start, end: free.end))
        for i in first..<turns.count {
            let (old, start): (Handover.Turn, AxisTime) = (turns[i], max(gap.start, turns[i].due, axis))
            guard old.start == gap.end, start < old.start else { break }
            if start > gap.start { gaps.append(AxisSpan(start: gap.start, end: start)) }
            (turns[i].start, turns[i].end) = (start, start + (old.end - old.start))
            gap = AxisSpan(start: turns[i].end, end: old.end)
        }
        return gaps + [gap]
    }

    /// Gives the first request of a group the earliest gap between turns that is long enough. Returns where its span
    /// ends; nil if there is none, or if the key has used too much for the request's wait.
    mutating func takeGap(
        for group: WaitingGroup, of bucket: OwnedBucket, closed: Int64, log: borrowing RangeState, axis: AxisTime
    ) -> AxisTime? {
        guard group.mayWaitForTurn, !returned.isEmpty, !turns[bucket.id].isEmpty else { return nil }
        let allowed: AxisTime = allowedEnd(
            of: bucket.terms, for: group.priority, maximumWait: group.maximumWait, closed: closed, axis: axis)
        guard shownTat(of: bucket, axis: axis) + group.time <= allowed,
            let span = firstGap(for: group.time, of: bucket, axis: axis),
            span.end <= min(allowed, coveredEnd(of: bucket, log: log, axis: axis))
        else { return nil }
        returned.take(span, of: bucket.id, at: axis)
        noteSpent(group.time, of: bucket.id, bucket.record, axis: axis)
        lentUntil = max(lentUntil, span.end - bucket.terms.tolerance, axis + Loans.longestLife)
        return span.end
    }

    /// The first free span between a key's turns that leaves enough room for those behind it to come early.
    func firstGap(for time: Int64, of bucket: OwnedBucket, axis: AxisTime) -> AxisSpan? {
        var behind: ArraySlice<Handover.Turn> = turns[bucket.id][...]
        let (first, tolerance): (AxisTime, Int64) = (behind[0].start, bucket.terms.tolerance)
        let lag: Int64 = behind.reduce(0) { $1.due > axis ? max($0, $1.lag) : $0 }
        // Short waits have no notes.
        let unnotedUntil: AxisTime = self.axis(at: since) + Decision.shortWait + lag
        for gap in returned.parts(of: bucket.id, at: axis) where gap.end >= first {
            let span = AxisSpan(start: max(gap.free, axis), end: max(gap.free, axis) + time)
            let (room, due): (Int64, AxisTime) = (gap.end - span.end, max(span.end - tolerance, axis))
            behind = behind.drop { $0.start < gap.end }
            guard !behind.isEmpty, room >= 0 else { continue }
            func hasRoom(_ turn: Handover.Turn) -> Bool {
                let (moved, later): (Int64, Int64) = (turn.due + tolerance - turn.end, max(0, turn.due - span.start))
                return turn.due <= due
                    || turn.lag <= room + moved + Amount(later).share(parameters.rho, of: 1_000_000_000)
            }
            if lag <= room || due >= unnotedUntil && behind.allSatisfy(hasRoom) { return span }
        }
        return nil
    }
}
