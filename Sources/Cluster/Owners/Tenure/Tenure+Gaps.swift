import MillraceClusterState
import MillraceHolders
import MillraceLimiterCore

// Time that comes back below requests that wait. They move down into it (docs/internals/proof.md, "Waiting").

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
            turns[i].move(to: start)
            gap = AxisSpan(start: turns[i].end, end: old.end)
        }
        return gaps + [gap]
    }

    /// Lets tokens that were spent above turns change places with them, so that the turns can move up again.
    mutating func sinkSpent(of bucket: inout OwnedBucket, axis: AxisTime) {
        guard bucket.record.mayFall, let lowest = turns[bucket.id].first(where: { $0.due > axis }) else { return }
        if bucket.record.spentStart > lowest.start { fileSpent(of: &bucket, axis: axis) }
        while let (spent, below) = firstSpentAboveTurns(of: bucket.id, from: lowest.start, axis: axis) {
            let start: AxisTime = turns[bucket.id][below.lowerBound].start
            returned.takeSpent(from: spent.start, of: bucket.id, at: axis)
            turns.update(bucket.id) { for i in below { $0[i].move(to: $0[i].start + spent.length) } }
            disinherit(AxisSpan(start: start, end: spent.end), of: bucket.id)
            takeBack(SettledSpan(start: start, end: start + spent.length, used: spent.length), to: &bucket, axis: axis)
        }
    }

    private func firstSpentAboveTurns(of id: BucketID, from lowest: AxisTime, axis: AxisTime) -> (AxisSpan, Range<Int>)?
    {
        let all: [Handover.Turn] = turns[id]
        for part in returned.parts(of: id, at: axis) where lowest < part.start && part.start < part.free {
            guard let last = all.lastIndex(where: { $0.end == part.start }) else { continue }
            var (first, start): (Int, AxisTime) = (last + 1, part.start)
            while first > 0, case let turn = all[first - 1], turn.end == start, turn.due > axis, !turn.mayComeAnyTime {
                (first, start) = (first - 1, turn.start)
            }
            if first <= last { return (AxisSpan(start: part.start, end: part.free), first..<last + 1) }
        }
        return nil
    }
}

extension Handover.Turn {
    mutating func move(to place: AxisTime) { (start, end) = (place, place + (end - start)) }
}
