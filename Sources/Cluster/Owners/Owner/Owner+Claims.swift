import MillraceAccounts
package import MillraceClusterState
import MillraceHolders
package import MillraceLimiterCore

// Copies of one call may reach several nodes at once. Only the first takes the rate, and the others wait for the log
// (design, section 10). No promise rests on this: a copy that takes tokens all the same gives them back.

/// The calls with an idempotency key that have just taken tokens, so that the log may not know them yet.
struct Claims {
    /// By the identities under which the log will remember them.
    private var newer: Set<BucketID> = []
    private var older: Set<BucketID> = []
    private var since = ClockTime(ns: 0)

    /// A claim lasts between one and two of these, in nanoseconds.
    static let interval: Int64 = 500_000_000
    /// The maximum number of claims in one interval.
    static let maximumCount: Int = 65_536

    func contains(_ call: BucketID) -> Bool { newer.contains(call) || older.contains(call) }

    mutating func add(_ call: BucketID) { if newer.count < Claims.maximumCount { newer.insert(call) } }

    mutating func remove(_ call: BucketID) {
        newer.remove(call)
        older.remove(call)
    }

    mutating func expire(now: ClockTime) {
        guard now - since >= Claims.interval else { return }
        (older, newer, since) = (newer, [], now)
    }
}

extension Owner {
    /// Whether another copy of a request's call has the tokens. Then it must not put its plan in force either.
    func isCopy(_ group: WaitingGroup, of key: BucketID?, state: borrowing ReplicatedState) -> Bool {
        guard let id = group.claim, group.time > 0, let key else { return false }
        let call: BucketID = state.accounts.identity(of: id, in: key)
        return claims.contains(call) || state.accounts.remembers(call)
    }

    mutating func dismissIfCopy(
        _ waiter: Tenure.Waiter, in range: RangeID, state: borrowing ReplicatedState, now: ClockTime
    ) -> Bool {
        guard isCopy(waiter.group, of: tenures[range].recordID(of: waiter.bucket), state: state) else { return false }
        dismiss(waiter, .rival, in: range, now: now)
        return true
    }

    /// Notes a request that was just admitted.
    mutating func addClaim(of group: WaitingGroup, to key: BucketID, state: borrowing ReplicatedState) {
        if let id = group.claim { claims.add(state.accounts.identity(of: id, in: key)) }
    }

    /// Notes that a call no longer has its tokens, so that its repeat need not wait.
    package mutating func endClaim(_ id: IdempotencyKey?, to key: BucketID, state: borrowing ReplicatedState) {
        if let id { claims.remove(state.accounts.identity(of: id, in: key)) }
    }
}
