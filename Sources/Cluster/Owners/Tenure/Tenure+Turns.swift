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

    /// Further turns of a range stay used if they are given up.
    private static let maximumCount: Int = Handover.maximumReservations

    /// How far an axis may fall back in a handover after which they are still on time, in nanoseconds.
    fileprivate static let longestLag: Int64 = 50_000_000

    subscript(key: BucketID) -> [Handover.Turn] { count == 0 ? [] : lists[key] ?? [] }

    mutating func add(_ turn: Handover.Turn) {
        guard count < Turns.maximumCount else { return }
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

    mutating func expire(at axis: AxisTime) {
        for key in Array(lists.keys) { update(key) { $0.removeAll { $0.due <= axis } } }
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

    /// Waits go on while an axis falls back. A later request in a gap below them would come that much too close.
    mutating func inherit(turns inherited: [Handover.Turn], lag: AxisLag?) {
        let (isOnTime, axis): (Bool, AxisTime) = (lag?.time ?? .max <= Turns.longestLag, axis(at: since))
        var behind: Handover.Turn?
        var kept: [Handover.Turn] = []
        for var turn in inherited.reversed() {
            guard let tat = storedBucket(turn.key)?.tat, turn.end <= tat else { continue }
            if !isOnTime, turn.state == .onTime { turn.state = .early }
            if turn.state != .onTime {
                // A request without a note might wait behind it.
                let next: AxisTime = behind?.key == turn.key ? behind!.start : tat
                let free: Int64 =
                    returned.time(of: turn.key, upTo: next, at: axis)
                    - returned.time(of: turn.key, upTo: turn.end, at: axis)
                guard next - turn.end == free else { continue }
            }
            kept.append(turn)
            behind = turn
        }
        for turn in kept.reversed() { turns.add(turn) }
    }

    /// Takes back a turn that has not come, and returns its time. Nil if it knows no such turn.
    mutating func giveUpTurn(_ id: UInt64, of bucket: inout OwnedBucket, axis: AxisTime) -> Int64? {
        guard let at = turns[bucket.id].lastIndex(where: { $0.id == id && $0.due > axis && $0.state != .abandoned })
        else { return nil }
        let time: Int64 = turns[bucket.id][at].end - turns[bucket.id][at].start
        turns.update(bucket.id) { $0[at].state = .abandoned }
        while let last = turns[bucket.id].lastIndex(where: { $0.state != .onTime }),
            turns[bucket.id][last].state == .abandoned
        {
            free(turnAt: last, of: &bucket, axis: axis)
        }
        return time
    }

    private mutating func free(turnAt at: Int, of bucket: inout OwnedBucket, axis: AxisTime) {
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
    }

    /// A change of the rate counts a key's turns as spent. From then on, they come back as reservations do.
    mutating func reserveTurns(of id: BucketID, axis: AxisTime) {
        for turn in turns.update(id, { $0.takeAll() }) {
            let usage: Int64 = turn.end - axis - returned.time(of: id, upTo: turn.start, at: axis)
            reserved.add(turn.id, time: turn.end - turn.start, of: id, usage: usage, axis: axis)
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
        guard group.mayWaitForTurn, !returned.isEmpty, let last = turns[bucket.id].last?.start else { return nil }
        let allowed: AxisTime = allowedEnd(
            of: bucket.terms, for: group.priority, maximumWait: group.maximumWait, closed: closed, axis: axis)
        let first: AxisTime = turns[bucket.id].last { $0.state != .onTime }?.end ?? turns[bucket.id][0].start
        let gap: ReturnedSpans.Part? = returned.parts(of: bucket.id, at: axis).first {
            first <= $0.end && $0.end <= last && $0.end - max($0.free, axis) >= group.time
        }
        guard let gap, shownTat(of: bucket, axis: axis) + group.time <= allowed,
            case let end = max(gap.free, axis) + group.time,
            end <= min(allowed, coveredEnd(of: bucket, log: log, axis: axis)),
            let start = returned.take(group.time, of: bucket.id, upTo: end, at: axis)
        else { return nil }
        noteSpent(group.time, of: bucket.id, bucket.record, axis: axis)
        lentUntil = max(lentUntil, end - bucket.terms.tolerance, axis + Loans.longestLife)
        return start + group.time
    }
}
