import Basics
import ClusterState
import Holders
import LimiterCore

// Free time below requests that wait. They move down into it, and later requests get the rest
// (docs/internals/proof.md, "Waiting").

extension Tenure {
    /// Moves a key's turns down into the free time below them.
    mutating func closeGaps(of bucket: inout OwnedBucket, axis: AxisTime) {
        while let (first, free) = firstMove(of: bucket.id, axis: axis) {
            returned.take(free, of: bucket.id, at: axis)
            let gaps: [AxisSpan] = turns.update(bucket.id) { Tenure.moveDown(&$0, from: first, into: free, axis: axis) }
            for gap in gaps {
                returned.add(ReturnedSpans.Part(start: gap.start, free: gap.start, end: gap.end), to: &bucket, at: axis)
            }
            disinherit(AxisSpan(start: free.start, end: gaps.last!.end), of: bucket.id)
        }
    }

    /// The first turn that can move, and the free time that it reaches.
    private func firstMove(of id: BucketID, axis: AxisTime) -> (Int, AxisSpan)? {
        var behind: ArraySlice<Handover.Turn> = turns[id][...]
        guard !behind.isEmpty else { return nil }
        for gap in returned.parts(of: id, at: axis) {
            behind = behind.drop { $0.start < gap.end }
            guard let turn = behind.first, turn.start == gap.end, case let start = max(gap.free, turn.due, axis),
                start < gap.end
            else { continue }
            return (behind.startIndex, AxisSpan(start: start, end: gap.end))
        }
        return nil
    }

    /// Moves the turns behind a free place down, but none before its due time. Returns the gaps that are left.
    private static func moveDown(
        _ turns: inout [Handover.Turn], from first: Int, into free: AxisSpan, axis: AxisTime
    ) -> [AxisSpan] {
        var (gaps, gap): ([AxisSpan], AxisSpan) = ([], free)
        for i in first..<turns.count {
            let (old, start): (Handover.Turn, AxisTime) = (turns[i], max(gap.start, turns[i].due, axis))
            guard old.start == gap.end, start < old.start else { break }
            if start > gap.start { gaps.append(AxisSpan(start: gap.start, end: start)) }
            (turns[i].start, turns[i].end) = (start, start + (old.end - old.start))
            gap = AxisSpan(start: turns[i].end, end: old.end)
        }
        return gaps + [gap]
    }

    /// Gives the first request of a group the earliest gap between turns that is long enough. There is none if the
    /// key has used too much for the request's wait.
    mutating func takeGap(
        for group: WaitingGroup, of bucket: OwnedBucket, closed: Int64, in format: Format, log: borrowing RangeState,
        axis: AxisTime
    ) -> Reuse {
        guard group.mayWaitForTurn, !returned.isEmpty, !turns[bucket.id].isEmpty else { return .nothing }
        let allowed: AxisTime = allowedEnd(
            of: bucket.terms, for: group.priority, maximumWait: group.maximumWait, closed: closed, axis: axis)
        guard shownTat(of: bucket, axis: axis) + group.time <= allowed,
            let span = firstGap(for: group.time, of: bucket, axis: axis), span.end <= allowed
        else { return .nothing }
        guard span.end <= coveredEnd(of: bucket, for: group, in: format, log: log, axis: axis) else {
            return .uncovered(end: span.end)
        }
        returned.take(span, of: bucket.id, at: axis)
        noteSpent(group.time, of: bucket.id, bucket.record, axis: axis)
        lentUntil = max(lentUntil, span.end - bucket.terms.tolerance, axis + Loans.longestLife)
        return .admitted(end: span.end)
    }

    /// The first free span between a key's turns that leaves enough room for those behind it to come early.
    func firstGap(for time: Int64, of bucket: OwnedBucket, axis: AxisTime) -> AxisSpan? {
        var behind: ArraySlice<Handover.Turn> = turns[bucket.id][...]
        let (first, tolerance): (AxisTime, Int64) = (behind[0].start, bucket.terms.tolerance)
        let lag: Int64 = behind.reduce(0) { $1.due > axis ? max($0, $1.lag) : $0 }
        let inheritedEnd: AxisTime = behind.last { $0.lag > 0 }?.end ?? .never
        // Short waits may have no notes.
        let unnotedUntil: AxisTime = self.axis(at: since) + Decision.shortWait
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
            if lag <= room || due >= unnotedUntil && span.start >= inheritedEnd { return span }
            if due >= unnotedUntil + lag, behind.allSatisfy(hasRoom) { return span }
        }
        return nil
    }
}
