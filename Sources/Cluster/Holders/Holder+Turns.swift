import Accounts
import Basics
package import LimiterCore

// A request that waits for its turn has its tokens already. If this node stops before the turn comes, its caller gets
// an error, and they go back.

extension Holder {
    /// A request that waits.
    struct Turn {
        var due: ClockTime
        /// The tokens of its rate, under the id of their admission. A repeat has taken none.
        var rate: Reserved?
        /// What its quotas have counted.
        var counted: AccountResult?
        /// Set if it has an idempotency key. Repeats may wait at other nodes, so the log decides what goes back.
        var shared: GivenUpTurn?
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
        _ admission: AdmissionID?, of waiting: Waiting, from bucket: BucketID, in call: OpenCalls.Call?, now: ClockTime
    ) {
        decided[decided.count - 1].admission = admission
        if let admission { noteTurn(of: waiting, in: call, taken: (admission, bucket), now: now) }
    }

    /// Notes the turn of the request that was just decided, if it has one.
    mutating func noteTurn(
        of waiting: Waiting, in call: OpenCalls.Call?, taken: (admission: AdmissionID, bucket: BucketID)?,
        now: ClockTime
    ) {
        let due: ClockTime = decided[decided.count - 1].decision.turn
        guard due > now, !role.isClient, waiting.sink >= 0, knowsCalls,
            case let request = call?.steps.permits[0].request ?? waiting.request, !request.bucket.isShadow,
            let key = identity(of: request.bucket, key: request.keyBytes)?.id
        else { return }
        var turn = Turn(due: due, counted: call?.steps.permits[0].account)
        if let (admission, bucket) = taken {
            var part = Reserved.Part(account: key, rule: request.bucket.ruleHash, cost: request.cost)
            part.rate = Reserved.Rate(bucket: bucket, range: request.bucket.range, takenAt: .never, drainTime: 0)
            turn.rate = Reserved(id: admission.value, life: 0, caller: 0, cost: request.cost, parts: [part])
        }
        if let call, let id = call.id { turn.shared = GivenUpTurn(id.key, of: key, due: call.firstResult) }
        if turns.list.count >= turns.sweepsAtCount {
            turns.list = turns.list.filter { $0.due > now }.suffix(Turns.maximumCount)
            turns.sweepsAtCount = 2 * turns.list.count
        }
        turns.list.append(turn)
    }

    /// Gives up all turns after `last`, also those of later requests. The front ends must know that already.
    package mutating func endTurns(after last: ClockTime) { turns.last = last }

    /// Returns whether it has given up any. `now` must be read after the front ends were told.
    package mutating func giveUpTurns(store: some AllowanceStore, now: ClockTime) -> Bool {
        guard turns.areEnding, let last = turns.last else { return false }
        // The latest first, so that few others have to move.
        for turn in turns.list.takeAll().reversed() where turn.due > max(last, now) {
            if var shared = turn.shared {
                let quotas: AccountReturn? = turn.counted.flatMap { $0.view.returning($0.tokens) }
                shared.tokens = turn.rate.map { GivenUpTurn.Tokens(rate: $0, quotas: quotas) }
                accounts.send(.giveUp(shared), OpenAccounts.Asked(concernsLoan: true, since: now))
            } else if let rate = turn.rate {
                refund(rate.parts[0], used: 0, as: rate.id, for: nil, store: store, now: now)
                if let counted = turn.counted { accounts.unused.append((counted.view, counted.tokens)) }
            }
        }
        return true
    }
}
