package import MillraceAccounts
import MillraceBasics
package import MillraceLimiterCore

// A request that waits for its turn has its tokens already. They go back if its caller disconnects, or if this node
// stops before the turn comes. An embedded client keeps its own turns, so that they outlive its node.
// A call with an idempotency key is never undone: its repeat gets the rest of its wait.

extension Holder {
    /// A request that waits.
    struct Turn {
        var number: UInt64
        var due: ClockTime
        /// Then a stop lets it come.
        var isShort: Bool
        /// What the log hears if it is given up. The log outlives the owners.
        var givenUp: GivenUpTurn?
        /// What an embedded client has counted itself. It may belong to an allowance.
        var counted: AccountResult?
        /// Whether its caller has disconnected.
        var isAbandoned: Bool = false
    }

    /// The turns of this process's own callers. Some of them may have come.
    struct Turns {
        fileprivate var list: [Turn] = []
        /// The numbers of a client's passed calls are lower.
        fileprivate var lastNumber: UInt64 = 1 << 62
        fileprivate var sweepsAtCount: Int = 0
        /// Later ones are given up.
        fileprivate var last: ClockTime?
        fileprivate var hasAbandoned: Bool = false
        /// At a node, the turns of its clients by their numbers. At a client, what its node has said of them by their
        /// names. Each stays only until its decision is passed on.
        fileprivate var inTransit: [UInt64: GivenUpTurn] = [:]

        /// Whether some have yet to be given up.
        var areEnding: Bool { last != nil && !list.isEmpty }

        fileprivate mutating func add(_ turn: Turn, now: ClockTime) {
            if list.count >= sweepsAtCount {
                list = list.filter { $0.due > now || $0.isAbandoned }.suffix(SharedAllowances.maximumTurns)
                sweepsAtCount = 2 * list.count
            }
            list.append(turn)
        }
    }

    /// Notes the admission that was just decided, which has taken tokens from `bucket`.
    mutating func noteAdmission(
        _ admission: AdmissionID?, of waiting: Waiting, from bucket: BucketID, in call: OpenCall?, now: ClockTime
    ) {
        decided[decided.count - 1].admission = admission
        guard let admission else { return }
        if call?.id == nil {
            noteTurn(admission, of: waiting, from: bucket, in: call, now: now)
        } else if role.isClient {
            _ = takeTurn(named: admission.value)
        }
    }

    /// Notes an owner's turn for the request that was just decided, if it has one.
    private mutating func noteTurn(
        _ admission: AdmissionID, of waiting: Waiting, from bucket: BucketID, in call: OpenCall?, now: ClockTime
    ) {
        let request: PendingRequest = call?.permits[0].request ?? waiting.request
        guard hasTurn(request, now: now) else { return }
        let counted: AccountResult? = call?.permits[0].account
        if role.isClient {
            let givenUp: GivenUpTurn? = takeTurn(named: admission.value)
            return keepTurn(named: admission.value, givenUp, counted: counted, now: now)
        }
        guard knowsCalls, let key = identity(of: request.bucket, key: request.keyBytes)?.id else { return }
        let turn = GivenUpTurn(admission.value, for: request, of: key, from: bucket, quotas: counted?.undoing)
        keep(turn, for: waiting, now: now)
    }

    /// The same for a turn that the log has given.
    mutating func noteTurn(inLog result: AccountResult, of waiting: Waiting, now: ClockTime) {
        guard result.view.answer.rate != nil, hasTurn(waiting.request, now: now) else { return }
        let (id, account): (UInt64, BucketID) = (UInt64(result.view.answer.time), result.view.account.id)
        let turn = GivenUpTurn(id, for: waiting.request, of: account, from: account, quotas: result.undoing)
        keep(turn, for: waiting, now: now)
    }

    /// Whether the request that was just decided waits for so long that its caller may leave.
    private func hasTurn(_ request: PendingRequest, now: ClockTime) -> Bool {
        let decision: Decision = decided[decided.count - 1].decision
        return decision.dueIn > 0 && request.purpose == .take && (decision.turn > now || request.keepsShortTurns)
    }

    private mutating func keep(_ turn: GivenUpTurn, for waiting: Waiting, now: ClockTime) {
        turns.lastNumber += 1
        guard waiting.sink < 0 else { return keepTurn(named: turns.lastNumber, turn, counted: nil, now: now) }
        decided[decided.count - 1].decision.turnNumber = turns.lastNumber
        turns.inTransit[turns.lastNumber] = turn
    }

    private mutating func keepTurn(named name: UInt64, _ givenUp: GivenUpTurn?, counted: AccountResult?, now: ClockTime)
    {
        let last: Int = decided.count - 1
        let due: ClockTime = now + min(decided[last].decision.dueIn, Rule.maximumDelay)
        // A node that stops lets a short turn come.
        let isShort: Bool = !role.isClient && decided[last].decision.turn <= now
        decided[last].decision.turnNumber = name
        if !isShort { decided[last].decision.turn = due }
        turns.add(Turn(number: name, due: due, isShort: isShort, givenUp: givenUp, counted: counted), now: now)
    }

    // MARK: Embedded clients

    /// Takes what a client needs to give up a turn. At a node, the name is the ``Decision/turnNumber``.
    package mutating func takeTurn(named name: UInt64) -> GivenUpTurn? {
        name == 0 ? nil : turns.inTransit.removeValue(forKey: name)
    }

    /// At a client, takes the same from its node.
    mutating func expect(_ turn: GivenUpTurn, named name: UInt64) {
        // The decisions about these have come too late, or never.
        if turns.inTransit.count >= SharedAllowances.maximumTurns { turns.inTransit = [:] }
        turns.inTransit[name] = turn
    }

    /// At a client, notes the turn of a call that its node has decided.
    mutating func noteTurn(ofPassedCall number: UInt64, in decision: inout Decision, now: ClockTime) {
        guard let givenUp = takeTurn(named: number) else { return }
        (decision.turnNumber, decision.turn) = (number, now + min(max(0, decision.dueIn), Rule.maximumDelay))
        turns.add(Turn(number: number, due: decision.turn, isShort: false, givenUp: givenUp), now: now)
    }

    // MARK: Giving up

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
    package mutating func giveUpTurns(logTime: Int64, store: some AllowanceStore, now: ClockTime) -> Bool {
        guard turns.hasAbandoned || turns.areEnding else { return false }
        let last: ClockTime? = turns.last
        func hasEnded(_ turn: Turn) -> Bool {
            guard let last else { return turn.isAbandoned }
            return turn.isAbandoned || !turn.isShort && turn.due > max(last, now)
        }
        let ended: [Turn] = turns.list.filter(hasEnded)
        turns.list.removeAll { last != nil || hasEnded($0) }
        turns.hasAbandoned = false
        // The latest first, so that each finds no later turn of this process.
        for turn in ended.reversed() {
            if var givenUp = turn.givenUp {
                if !turn.isAbandoned { givenUp.stoppedAt = logTime }
                giveUp(givenUp, store: store, now: now)
            }
            if let counted = turn.counted { accounts.unused.append(counted) }
        }
        return !ended.isEmpty
    }

    package mutating func giveUp(_ turn: GivenUpTurn, store: some AllowanceStore, now: ClockTime) {
        accounts.send(.giveUp(turn), OpenAccounts.Asked(concernsLoan: true, since: now))
        // A node does this when it applies the operation.
        guard role.isClient, let rate = turn.tokens?.rate else { return }
        expectRest(of: EndedReservation(reserved: rate, actual: 0), store: store, now: now)
    }
}

extension GivenUpTurn {
    /// What undoes the turn with this id. `bucket` has given it: an owner's, or the key's account in the log.
    fileprivate init(
        _ id: UInt64, for request: PendingRequest, of key: BucketID, from bucket: BucketID, quotas: AccountReturn?
    ) {
        var part = Reserved.Part(account: key, rule: request.bucket.ruleHash, cost: request.cost)
        part.rate = Reserved.Rate(bucket: bucket, range: request.bucket.range, takenAt: .never, drainTime: 0)
        self.init(nil, of: key, due: 0)
        tokens = Tokens(rate: Reserved(id: id, life: 0, caller: 0, cost: request.cost, parts: [part]), quotas: quotas)
    }
}

extension PendingRequest {
    /// Whether even a short turn comes back if its caller leaves. A faster plain rate could have too many of them.
    var keepsShortTurns: Bool {
        maximumWait > 0 && purpose == .take && (bucket.isAccount || time ?? 0 >= 1_000_000)
    }
}
