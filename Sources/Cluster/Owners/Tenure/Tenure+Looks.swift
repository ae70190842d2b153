import MillraceClusterState
import MillraceHolders
import MillraceLimiterCore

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
        var isExcused: Bool = false
        // A check follows a refusal, which was noted then.
        if let time = group.refusedTime, !group.awaitsCalls {
            var request: WaitingGroup = group
            request.time = min(max(0, time), bucket.terms.tolerance)
            isExcused = blameCrash(for: Int64(group.count), like: request, of: bucket, by: rules, log: log, axis: axis)
        }
        look.doubt = doubt(
            of: bucket.id, isExcused: isExcused, isEstimate: bucket.record.isEstimate, in: format, axis: axis)
        return look
    }

    /// A look under the rate of `tag`, at a bucket that is counted at another one. A refused call has not put its rate
    /// in force, so it must wait until the other one has drained enough.
    func look(_ group: WaitingGroup, at bucket: OwnedBucket, under tag: LimitTag, axis: AxisTime) -> Verdict {
        var look = Verdict(looking: group, at: axis, tat: convertedTat(of: bucket, to: tag, axis: axis))
        guard let asked = group.refusedTime, case let usage = look.tat - axis, usage > 0 else { return look }
        let whole: Int64 = max(0, shownTat(of: bucket, axis: axis) - axis)
        func idle(untilDrained time: Int64) -> Int64 {
            time > 0 ? min(whole, tag.convert(time, to: tags[bucket.record.tag])) - time : 0
        }
        let room: Int64 = bucket.terms.room(for: group.priority)
        look.refusalTat = look.tat + idle(untilDrained: usage - room + min(max(0, asked), room))
        look.refill = Verdict.Refill(
            fullIn: usage + idle(untilDrained: usage),
            idleBeforeToken: idle(untilDrained: bucket.terms.timeToNextToken(usage: usage)))
        return look
    }
}

extension BucketTerms {
    /// How much of a bucket's usage must drain until it has one more token.
    func timeToNextToken(usage: Int64) -> Int64 {
        usage > tolerance ? usage - tolerance + emissionInterval : (usage - 1) % emissionInterval + 1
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
