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
        let budget = KeyBudget(state)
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
            let takesNotes: Bool = !tenures[range].isLegacy && state[range].bounds.notes.epoch == tenures[range].epoch
            if takesNotes, budget.isCrowded(by: tenures[range].memoryUse(log: state[range])) {
                steps += Owner.crowdedSweepSteps
                tenures[range].simplifyRecords(steps, log: state[range], axis: tenures[range].axis(at: now))
            }
            tenures[range].sweep(
                steps, takesNotes: takesNotes, into: &removed, log: state[range], axis: tenures[range].axis(at: now))
            for case (let id, let note?) in removed { state.setNote(note, of: id, in: range) }
        }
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
