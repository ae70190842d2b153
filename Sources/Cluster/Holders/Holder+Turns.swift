import Accounts
import Basics
package import LimiterCore

// A request that waits for its turn has its tokens already. They go back if its caller disconnects, or if this node
// stops before the turn comes.

extension Holder {
    /// A request that waits.
    struct Turn {
        var number: UInt64
        var due: ClockTime
        /// Then a stop lets it come, and its rate does not take it back.
        var isShort: Bool
        /// What the log hears if it is given up. Repeats may wait at other nodes, and the log outlives the owners.
        var givenUp: GivenUpTurn
        /// What its quotas have counted, unless `givenUp` has that. It may belong to an allowance.
        var counted: AccountResult?
        /// Whether its caller has disconnected.
        var isAbandoned: Bool = false
    }

    /// The turns of this process's own callers. Some of them may have come.
    struct Turns {
        fileprivate var list: [Turn] = []
        fileprivate var lastNumber: UInt64 = 0
        fileprivate var sweepsAtCount: Int = 0
        /// Later ones are given up.
        fileprivate var last: ClockTime?
        fileprivate var hasAbandoned: Bool = false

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
        let wait: Int64 = decided[decided.count - 1].decision.dueIn
        guard wait > 0, case let turn = decided[decided.count - 1].decision.turn, turn > now || call != nil,
            call?.waiting.request.purpose ?? .take == .take, !role.isClient, waiting.sink >= 0, knowsCalls,
            case let request = call?.steps.permits[0].request ?? waiting.request,
            let key = identity(of: request.bucket, key: request.keyBytes)?.id
        else { return }
        turns.lastNumber += 1
        decided[decided.count - 1].decision.turnNumber = turns.lastNumber
        var noted = Turn(
            number: turns.lastNumber, due: turn > now ? turn : now + wait, isShort: turn <= now,
            givenUp: GivenUpTurn(call?.id?.key, of: key, due: call?.firstResult ?? 0))
        // A repeat has taken nothing.
        if let (admission, bucket) = taken {
            var part = Reserved.Part(account: key, rule: request.bucket.ruleHash, cost: request.cost)
            part.rate = Reserved.Rate(bucket: bucket, range: request.bucket.range, takenAt: .never, drainTime: 0)
            let rate = Reserved(id: admission.value, life: 0, caller: 0, cost: request.cost, parts: [part])
            let counted: AccountResult? = call?.steps.permits[0].account
            let quotas: AccountReturn? = call?.id == nil ? nil : counted?.undoing
            noted.givenUp.tokens = GivenUpTurn.Tokens(rate: rate, quotas: quotas)
            if call?.id == nil { noted.counted = counted }
        }
        if turns.list.count >= turns.sweepsAtCount {
            turns.list = turns.list.filter { $0.due > now || $0.isAbandoned }.suffix(SharedAllowances.maximumTurns)
            turns.sweepsAtCount = 2 * turns.list.count
        }
        turns.list.append(noted)
    }

    /// Gives up all turns after `last`, also those of later requests. The front ends must know that already.
    package mutating func endTurns(after last: ClockTime) { turns.last = last }

    /// Whether the log and the owners have heard of all turns that were given up.
    package var hasReturnedTurns: Bool {
        !turns.areEnding && accounts.asked.keys(where: \.concernsLoan).isEmpty && !hasOpenRefunds
    }

    /// Takes the turns whose callers have disconnected.
    package mutating func abandon(turns numbers: [UInt64]) {
        guard !numbers.isEmpty else { return }
        let abandoned: Set<UInt64> = Set(numbers)
        for i in turns.list.indices where abandoned.contains(turns.list[i].number) { turns.list[i].isAbandoned = true }
        turns.hasAbandoned = true
    }

    /// Returns whether it has given up any. `now` must be read after the front ends were told. `logTime` is the
    /// cluster's time in this node's replica.
    package mutating func giveUpTurns(logTime: Int64, now: ClockTime) -> Bool {
        guard turns.hasAbandoned || turns.areEnding else { return false }
        let last: ClockTime? = turns.last
        func hasEnded(_ turn: Turn) -> Bool {
            guard let last else { return turn.isAbandoned }
            return turn.isAbandoned || !turn.isShort && turn.due > max(last, now)
        }
        let ended: [Turn] = turns.list.filter(hasEnded)
        turns.list.removeAll { last != nil || hasEnded($0) }
        turns.hasAbandoned = false
        // The latest first, so that few others have to move.
        for var turn in ended.reversed() {
            if !turn.isAbandoned { turn.givenUp.stoppedAt = logTime }
            accounts.send(.giveUp(turn.givenUp), OpenAccounts.Asked(concernsLoan: true, since: now))
            if let counted = turn.counted { accounts.unused.append(counted) }
        }
        return !ended.isEmpty
    }
}
