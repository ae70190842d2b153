import MillraceClusterState
import MillraceHolders
import MillraceLimiterCore

// Requests that wait for tokens which may be about to come back.

extension Owner {
    /// Lets requests wait for the holders' next reports. Returns false if they must be decided now.
    mutating func postpone(_ waiter: Tenure.Waiter, in range: RangeID) -> Bool {
        guard postponed.count < Owner.maximumPostponed else { return false }
        postponed.append((range, waiter))
        return true
    }

    /// Serves the requests that were waiting for the holders' next reports.
    mutating func servePostponed(state: borrowing ReplicatedState, now: ClockTime) {
        for (range, waiter) in postponed.takeAll() {
            if isServing(range) {
                decideAgain(waiter, in: range, state: state, now: now)
            } else {
                give(Verdict(.notOwner, for: waiter.group), to: waiter.conversation)
            }
        }
    }

    /// Serves the postponed requests of one bucket, which has just had a settlement.
    mutating func servePostponed(
        for named: NamedBucket, in range: RangeID, _ bucket: inout OwnedBucket, state: borrowing ReplicatedState,
        now: ClockTime
    ) {
        func isDue(_ other: NamedBucket) -> Bool {
            other.id == named.id && other.key == named.key && other.terms == named.terms
        }
        let due: [Tenure.Waiter] = postponed.compactMap { isDue($0.waiter.bucket) ? $0.waiter : nil }
        guard !due.isEmpty, isCurrent(named, state: state) else { return }
        postponed.removeAll { isDue($0.waiter.bucket) }
        for waiter in due { _ = decide(waiter, in: range, &bucket, closed: 0, state: state, now: now) }
    }
}
