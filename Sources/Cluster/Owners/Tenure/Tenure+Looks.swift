import ClusterState
import Holders
import LimiterCore

// Requests that take nothing. A refused call makes them for its wait, and to check a refusal.

extension Tenure {
    mutating func look(
        _ group: WaitingGroup, at bucket: OwnedBucket, by rules: RulesInForce, in format: Format,
        log: borrowing RangeState, axis: AxisTime
    ) -> Verdict {
        var look = Verdict(looking: group, at: axis, tat: shownTat(of: bucket, axis: axis))
        // What later calls hold must not uphold a refusal either.
        if group.awaitsCalls { look.tat = withoutHeld(look.tat, of: bucket.id, axis: axis) }
        look.refusalTat = look.tat - borrowedTime(of: bucket.id, axis: axis)
        look.fullIn = fullIn(bucket, in: format, axis: axis)
        var isExcused: Bool = hasWaitingTurns(bucket.id, axis: axis)
        if let time = group.refusedTime {
            var request: WaitingGroup = group
            request.time = min(max(0, time), bucket.terms.tolerance)
            if !request.mayWaitForTurn {
                let room: Int64 = bucket.terms.room(for: group.priority)
                look.refusalTat =
                    look.refusalTat
                    + idleTime(of: bucket, showing: look.refusalTat, for: request.time, in: room, axis: axis)
            }
            // A check follows a refusal, which was noted then.
            if group.awaitsCalls {
                let refused: Int64 = max(request.time, turns.refused[bucket.id] ?? 0)
                isExcused = isExcused && fitsInPlaceOfTurns(refused, for: group, in: bucket, axis: axis)
            } else if blameCrash(for: Int64(group.count), like: request, of: bucket, by: rules, log: log, axis: axis) {
                isExcused = true
            }
        }
        look.doubt = doubt(
            of: bucket.id, isExcused: isExcused, isEstimate: bucket.record.isEstimate, in: format, axis: axis)
        return look
    }
}

extension Verdict {
    /// The answer to requests that take nothing.
    init(looking group: WaitingGroup, at axis: AxisTime, tat: AxisTime) {
        self.init(
            firstTicket: group.firstTicket, count: group.count, outcome: .decided, admitted: group.count, axis: axis,
            tat: tat)
    }
}
