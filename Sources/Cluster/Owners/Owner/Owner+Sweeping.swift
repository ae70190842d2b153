public import MillraceClusterState
public import MillraceLimiterCore

extension Owner {
    /// The cells of each range that a tick looks at, and how many more for each of ``Tenure/addedRecords``.
    private static let sweepSteps: Int = 16
    private static let sweepStepsPerRecord: Int = 4
    /// The additional cells for a tick while records take memory that new keys need.
    private static let crowdedSweepSteps: Int = 64

    /// Does a tick's part of removing records: those of full buckets, and those for which a note is enough. It changes
    /// nothing in `state` but the notes.
    public mutating func sweep(state: inout ReplicatedState, now: ClockTime) {
        sweptAt = now
        var mayClear: Bool = true
        let budget = KeyBudget(state, keysInLog: keysInLog)
        var removed: [Tenure.Removed] = spareRemoved.takeAll()
        defer { spareRemoved.reuse(&removed) }
        for range in RangeMask(served) {
            // Clearing an earlier tenure's notes takes time, so the ranges take turns.
            if state[range].bounds.notes.epoch != tenures[range].epoch, mayClear {
                mayClear = state[range].bounds.notes.count == 0
                state.beginNotes(in: range)
            }
            if !tenures[range].revived.isEmpty {
                for id in tenures[range].revived.takeAll() { state.setNote(0, of: id, in: range) }
            }
            guard tenures[range].buckets.count > 0 else {
                tenures[range].buckets.shrink()
                continue
            }
            var steps: Int = Owner.sweepSteps + Owner.sweepStepsPerRecord * tenures[range].addedRecords
            tenures[range].addedRecords = 0
            let takesNotes: Bool = state[range].bounds.notes.epoch == tenures[range].epoch
            if takesNotes, budget.isCrowded(by: tenures[range].memoryUse(log: state[range])) {
                steps += Owner.crowdedSweepSteps
                tenures[range].simplifyRecords(steps, log: state[range], axis: tenures[range].axis(at: now))
            }
            tenures[range].sweep(
                steps, takesNotes: takesNotes, into: &removed, log: state[range], axis: tenures[range].axis(at: now))
            for case (let id, let note?) in removed { state.setNote(note, of: id, in: range) }
        }
    }

    /// Makes the log's buckets count in the budget, and returns how many of them the owners' keys leave room for.
    ///
    /// The bounds of a rule that has moved stay until they have passed. Such a key counts once: here by its bound, and
    /// in the log by its bucket.
    package mutating func shareBudget(with state: borrowing ReplicatedState) -> Int {
        var (moved, keys, bytes, servedBytes, servedRanges): (Int, Int, Int, Int, Int) = (0, 0, 0, 0, 0)
        var left: [Int] = []
        for range in RangeID.all {
            left.append(state.movedKeys(in: range))
            let staying: Int = state[range].bounds.count - left[range.index]
            moved += left[range.index]
            keys += staying
            bytes += KeyBudget.Use(keys: staying, records: min(staying, state[range].bounds.shortLivedCount)).bytes
        }
        // Only its owner knows a range's records, so this node's ranges stand for all.
        for range in RangeMask(served) {
            servedBytes += tenures[range].memoryUse(log: state[range]).bytes - left[range.index] * KeyBudget.busyBytes
            servedRanges += 1
        }
        keysInLog = max(0, state.bucketsInLog - moved) / RangeID.count
        return KeyBudget(state).roomInLog(
            besideKeys: keys / RangeID.count, bytes: max(bytes / RangeID.count, servedBytes / max(1, servedRanges)))
    }

    /// The number of live keys in the ranges that this process serves, with a record or only with a bound.
    public func bucketCount(state: borrowing ReplicatedState) -> Int {
        RangeMask(served).reduce(0) { count, range in
            // The last bounds stay in the log's state until the range is used again.
            let hasLiveBounds: Bool = state[range].bounds.highest > tenures[range].axis(at: sweptAt)
            return count + (hasLiveBounds ? tenures[range].liveKeys(log: state[range]) : tenures[range].buckets.count)
        }
    }
}
