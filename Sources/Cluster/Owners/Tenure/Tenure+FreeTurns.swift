import MillraceBasics
import MillraceClusterState
import MillraceHolders
import MillraceLimiterCore

// A request that waits gets the first turn that is free. Its place is a gap, or one that later turns leave by moving
// up again (docs/internals/proof.md, "Waiting").

extension Tenure {
    /// Where a request can go ahead of some turns.
    private struct FreeTurn {
        /// The free time there, which may be none.
        var gap: AxisSpan
        /// The first of those turns.
        var next: Int
    }

    /// Gives the first request of a group the first free turn ahead of others, if it may wait for that long.
    mutating func takeFreeTurn(
        for group: WaitingGroup, of bucket: inout OwnedBucket, closed: Int64, in format: Format,
        log: borrowing RangeState, axis: AxisTime
    ) -> Reuse {
        let (id, empty): (BucketID, AxisTime) = (bucket.id, bucket.terms.emptyTat(at: axis))
        guard group.mayWaitForTurn, !turns[id].isEmpty, bucket.tat + group.time > empty else { return .nothing }
        sinkSpent(of: &bucket, axis: axis)
        let allowed: AxisTime = allowedEnd(
            of: bucket.terms, for: group.priority, maximumWait: group.maximumWait, closed: closed, axis: axis)
        guard let (span, next) = freePlace(for: group.time, of: bucket, axis: axis), span.end <= allowed else {
            return .nothing
        }
        let moved: [Handover.Turn] = movedUp(turns[id][next...], above: span.end).prefix(while: \.hasMoved).map(\.turn)
        let top: AxisTime = moved.last?.end ?? span.end
        guard top <= coveredEnd(of: bucket, for: group, in: format, log: log, axis: axis) else {
            return .uncovered(end: top)
        }
        for gap in gaps(of: id, axis: axis) where gap.end > span.start && gap.start < top {
            returned.take(AxisSpan(start: max(gap.start, span.start), end: min(gap.end, top)), of: id, at: axis)
        }
        turns.update(id) { $0.replaceSubrange(next..<next + moved.count, with: moved) }
        disinherit(AxisSpan(start: span.start, end: top), of: id)
        (bucket.tat, bucket.record.mayFall, wasUsed) = (max(bucket.tat, top), true, true)
        if span.end <= empty {
            takeBack(SettledSpan(start: span.start, end: span.end, used: span.length), to: &bucket, axis: axis)
        }
        noteSpent(group.time, of: id, bucket.record, axis: axis)
        lentUntil = max(lentUntil, span.end - bucket.terms.tolerance, axis + Loans.longestLife)
        return .admitted(end: span.end)
    }

    /// How long until a refused request may wait for a free turn. It can do so only until that is due. So this is nil
    /// if it may wait so briefly that a retry could miss the turn.
    func timeUntilFreeTurn(for group: WaitingGroup, of bucket: OwnedBucket, axis: AxisTime) -> Int64? {
        guard group.mayWaitForTurn, !turns[bucket.id].isEmpty,
            case let latest = allowedEnd(
                of: bucket.terms, for: group.priority, maximumWait: group.maximumWait, closed: 0, axis: axis),
            latest > bucket.terms.emptyTat(at: axis) + Decision.retryPrecision,
            let end = freePlace(for: group.time, of: bucket, axis: axis)?.span.end
        else { return nil }
        return max(0, end - latest)
    }

    private func freePlace(for time: Int64, of bucket: OwnedBucket, axis: AxisTime) -> (span: AxisSpan, next: Int)? {
        placeBelowUntimedTurn(for: time, of: bucket, axis: axis) ?? firstFreePlace(for: time, of: bucket, axis: axis)
    }

    /// A place in a gap below a turn that may come at any time, and the first turn above it. It is due only once all
    /// spans of the key fit into the bucket together.
    private func placeBelowUntimedTurn(for time: Int64, of bucket: OwnedBucket, axis: AxisTime)
        -> (span: AxisSpan, next: Int)?
    {
        let all: [Handover.Turn] = turns[bucket.id]
        guard let untimed = all.last(where: { $0.mayComeAnyTime && $0.due > axis }) else { return nil }
        let gaps: [AxisSpan] = gaps(of: bucket.id, axis: axis)
        var due: AxisTime = shownTat(of: bucket, axis: axis) + (time - bucket.terms.tolerance)
        // Unlike ``idleTime(of:untilDrained:axis:)``, this must never be too short, so every gap counts.
        for gap in gaps where gap.start < due { due = due + gap.length }
        for gap in gaps where gap.end <= untimed.start {
            guard case let end = max(due + bucket.terms.tolerance, gap.start + time), end <= gap.end else { continue }
            return (AxisSpan(start: end - time, end: end), all.firstIndex { $0.start >= end }!)
        }
        return nil
    }

    /// The first place ahead of a turn that leaves room for those behind it to come early, and the first of them.
    func firstFreePlace(for time: Int64, of bucket: OwnedBucket, axis: AxisTime) -> (span: AxisSpan, next: Int)? {
        let freeTurns: [FreeTurn] = freeTurns(for: time, of: bucket, axis: axis)
        guard !freeTurns.isEmpty else { return nil }
        let (all, tolerance): ([Handover.Turn], Int64) = (turns[bucket.id], bucket.terms.tolerance)
        let lag: Int64 = all.reduce(0) { $1.due > axis ? max($0, $1.lag) : $0 }
        let inheritedEnd: AxisTime = all.last { $0.lag > 0 }?.end ?? .never
        let gaps: [AxisTime: AxisSpan] = gaps(of: bucket.id, axis: axis).reduce(into: [:]) { $0[$1.end] = $1 }
        // Short waits may have no notes.
        let unnotedUntil: AxisTime = self.axis(at: since) + Decision.shortWait
        for free in freeTurns.reversed() {
            let span = AxisSpan(start: free.gap.start, end: free.gap.start + time)
            let (room, due): (Int64, AxisTime) = (max(0, free.gap.end - span.end), max(span.end - tolerance, axis))
            var (below, end): (Int64, AxisTime) = (room, max(span.end, free.gap.end))
            func hasRoom(_ turn: Handover.Turn) -> Bool {
                let (moved, later): (Int64, Int64) = (turn.due + tolerance - turn.end, max(0, turn.due - span.start))
                if let gap = gaps[turn.start] { below += max(0, gap.end - max(gap.start, end)) }
                end = turn.end
                return turn.due <= due
                    || turn.lag <= below + moved + Amount(later).share(parameters.rho, of: 1_000_000_000)
            }
            if lag <= room || due >= unnotedUntil && span.start >= inheritedEnd
                || due >= unnotedUntil + lag
                    && movedUp(all[free.next...], above: span.end).allSatisfy({ hasRoom($0.turn) })
            {
                return (span, free.next)
            }
        }
        return nil
    }

    /// Where `time` fits ahead of a turn, the latest first. No turn's place may end over a burst after it is due.
    private func freeTurns(for time: Int64, of bucket: OwnedBucket, axis: AxisTime) -> [FreeTurn] {
        let all: [Handover.Turn] = turns[bucket.id]
        guard let last = all.last, last.due > axis else { return [] }
        var gaps: [AxisSpan] = gaps(of: bucket.id, axis: axis).filter { $0.end >= all[0].start }
        // All from `start` on can move up by `room`, and only free time and turns can.
        var (next, start, room): (Int, AxisTime, Int64) = (all.count, bucket.tat, bucket.terms.tolerance)
        var found: [FreeTurn] = []
        while next > 0 && room >= time || !gaps.isEmpty {
            let place: AxisSpan
            if next == 0 || gaps.last?.start ?? .never >= all[next - 1].end {
                place = gaps.removeLast()
                room = place.length + (place.end == start ? room : 0)
            } else {
                next -= 1
                let turn: Handover.Turn = all[next]
                guard turn.start >= axis, !turn.mayComeAnyTime || turn.due <= axis else { break }
                room = turn.end == start ? max(0, min(room, turn.due + bucket.terms.tolerance - turn.end)) : 0
                place = AxisSpan(start: turn.start, end: turn.start)
            }
            start = place.start
            if room >= time, next < all.count { found.append(FreeTurn(gap: place, next: next)) }
        }
        return found
    }

    private func gaps(of id: BucketID, axis: AxisTime) -> [AxisSpan] {
        returned.parts(of: id, at: axis).filter { $0.free < $0.end }.map {
            AxisSpan(start: max($0.free, axis), end: $0.end)
        }
    }

    /// The turns as they lie once all below `end` is taken.
    private func movedUp(_ turns: ArraySlice<Handover.Turn>, above end: AxisTime)
        -> some Sequence<(turn: Handover.Turn, hasMoved: Bool)>
    {
        sequence(state: (rest: turns, end: end)) { state in
            guard var turn = state.rest.popFirst() else { return nil }
            let moves: Bool = turn.start < state.end
            if moves { turn.move(to: state.end) }
            state.end = turn.end
            return (turn, moves)
        }
    }
}
