import Basics
package import LimiterCore

// A request that waits for its turn has its tokens already. If this node stops before the turn comes, its caller gets
// an error, and they go back.

extension Holder {
    /// What a request that waits has taken.
    struct Turn {
        var due: ClockTime
        var range: RangeID
        var refund: Refund
        /// What its quotas have counted.
        var counted: AccountResult?
    }

    /// The turns of this process's own callers. Some of them may have come.
    struct Turns {
        fileprivate var list: [Turn] = []
        fileprivate var sweepsAtCount: Int = 0
        /// Later ones are given up.
        fileprivate var last: ClockTime?

        /// At least so many of the latest ones are known.
        fileprivate static let maximumCount: Int = 32_768

        /// Whether some have yet to be given up.
        var areEnding: Bool { last != nil && !list.isEmpty }
    }

    /// Notes the admission that was just decided, which has taken tokens from `bucket`.
    mutating func noteAdmission(
        _ admission: AdmissionID?, of waiting: Waiting, from bucket: BucketID, counted: AccountResult?, now: ClockTime
    ) {
        decided[decided.count - 1].admission = admission
        let due: ClockTime = decided[decided.count - 1].decision.turn
        // With an idempotency key, the caller's repeat gets these tokens.
        guard due > now, let admission, !role.isClient, waiting.sink >= 0, knowsCalls, !waiting.hasID,
            case let request = waiting.request, !request.bucket.isShadow,
            let key = identity(of: request.bucket, key: request.keyBytes)
        else { return }
        if turns.list.count >= turns.sweepsAtCount {
            turns.list = turns.list.filter { $0.due > now }.suffix(Turns.maximumCount)
            turns.sweepsAtCount = 2 * turns.list.count
        }
        let refund = Refund(
            key: key.id, bucket: bucket, reservation: admission.value, cost: request.cost, unused: request.cost,
            takenAt: .never, drainTime: 0)
        turns.list.append(Turn(due: due, range: request.bucket.range, refund: refund, counted: counted))
    }

    /// Gives up all turns after `last`, also those of later requests. The front ends must know that already.
    package mutating func endTurns(after last: ClockTime) { turns.last = last }

    /// Returns whether it has given up any. `now` must be read after the front ends were told.
    package mutating func giveUpTurns(now: ClockTime) -> Bool {
        guard turns.areEnding, let last = turns.last else { return false }
        // The latest first, so that few others have to move.
        for turn in turns.list.takeAll().reversed() where turn.due > max(last, now) {
            send(turn.refund, in: turn.range, for: nil, now: now)
            if let counted = turn.counted { accounts.unused.append((counted.view, counted.tokens)) }
        }
        return true
    }
}
