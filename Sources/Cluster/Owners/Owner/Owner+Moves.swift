import MillraceBasics
package import MillraceClusterState
package import MillraceLimiterCore

// An owner's part in a rule's move to the log: it proposes the exact `tat`s of the rule's keys as bounds. It has
// stopped serving these keys when it applied the entry that flagged the rule (design, "The move").

extension Owner {
    /// How long a move waits for the long allowances that holders return when they hear of it, in nanoseconds.
    private static let longestMove: Int64 = 200_000_000

    /// Proposes the exact bounds of the rules that are leaving, and the covers that say so.
    mutating func handOverRules(state: borrowing ReplicatedState, now: ClockTime) {
        let latest: LogIndex = state.latestMove
        guard latest > 0 else { return }
        if moveSeen.index != latest { moveSeen = (latest, now) }
        for range in RangeMask(served) where state[range].followed < latest {
            if tenures[range].movedUpTo < latest {
                let limits: Set<UInt64> = Set(state.rulesLeaving(range).map(LimitTag.limit(ofRule:)))
                let axis: AxisTime = tenures[range].axis(at: now)
                if now - moveSeen.at < Owner.longestMove, tenures[range].awaitsReturns(under: limits, at: axis) {
                    continue
                }
                tenures[range].writeDown(limits, log: state[range], axis: axis)
                tenures[range].movedUpTo = latest
            }
            needCover(range)
        }
    }

    /// The last log entry up to which the range has proposed the exact bounds for all moves.
    func movesFollowed(in range: RangeID, state: borrowing ReplicatedState) -> LogIndex {
        let waiting: [LogIndex] = state.moves.filter { $0 > max(tenures[range].movedUpTo, state[range].followed) }
        return waiting.min().map { $0 - 1 } ?? state.applied
    }

    /// A reading that a range's axis has reached, whoever owns it.
    package func leastAxis(of range: RangeID, state: borrowing ReplicatedState, now: ClockTime) -> AxisTime {
        anchors.axis(of: range, stamp: state.stamp(of: range), at: now, drift: drift)
    }
}

extension Tenure {
    /// Whether holders will soon return allowances of these ``LimitTag/limit``s.
    fileprivate func awaitsReturns(under limits: Set<UInt64>, at axis: AxisTime) -> Bool {
        var awaits: Bool = false
        activities.forEach { id, _ in
            guard let at = buckets.find(id), limits.contains(tags[buckets[at].tag].limit) else { return }
            awaits = awaits || borrowedTime(of: id, axis: axis) > 0
        }
        return awaits
    }

    /// Proposes the exact `tat`s of the keys of these limits, as a release would. What is still lent counts as used.
    fileprivate mutating func writeDown(_ limits: Set<UInt64>, log: borrowing RangeState, axis: AxisTime) {
        for bound in exactState(log: log, axis: axis) where limits.contains(bound.tag.limit) {
            guard var record = record(of: bound.id, log: log, axis: axis) else { continue }
            append(bound.time, of: bound.id, &record)
            record.loweredAt = proposed.count
            buckets[buckets.find(bound.id)!] = record
        }
    }
}
