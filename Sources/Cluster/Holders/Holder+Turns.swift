package import MillraceAccounts
import MillraceBasics
package import MillraceLimiterCore

// A request that waits for its turn has its tokens already. The holder gives the turn up if the caller disconnects, or
// if this process stops before the turn is due. An embedded client keeps its own turns, so that they outlive its node.
// The turn of a call with an idempotency key is never given up: its repeat gets the rest of the wait.

extension Holder {
    /// The turn of a request that waits.
    struct Turn {
        var number: UInt64
        var due: ClockTime
        /// Whether the turn is so short that a stopping node waits for it.
        var isShort: Bool
        /// The operation that gives the turn up. It goes to the log, which outlives the owners when a cluster stops.
        var givenUp: GivenUpTurn?
        /// The tokens that an embedded client has counted in the key's quotas, perhaps from an allowance.
        var counted: AccountResult?
        /// Whether its caller has disconnected.
        var isAbandoned: Bool = false
        /// How many turns were added before it.
        var order: UInt64 = 0
    }

    /// The turns of this process's own callers. Some may be past their due time.
    struct Turns {
        /// By their numbers, since tens of thousands of callers may leave one by one.
        fileprivate var waiting: [UInt64: Turn] = [:]
        fileprivate var abandoned: [Turn] = []
        private var added: UInt64 = 0
        /// The last number given to a turn. It starts high, since a client's passed calls use the low numbers.
        fileprivate var lastNumber: UInt64 = 1 << 62
        fileprivate var sweepsAtCount: Int = 0
        /// Set when the process stops. Turns that are due after this time are given up.
        fileprivate var last: ClockTime?
        /// The turns that a node passes to its clients: by number at the node, and by name at the client. Each stays
        /// only until its decision is passed on.
        fileprivate var inTransit: [UInt64: GivenUpTurn] = [:]

        /// Whether the process stops, and still has turns to give up.
        var areEnding: Bool { last != nil && !(waiting.isEmpty && abandoned.isEmpty) }

        fileprivate mutating func add(_ turn: Turn, now: ClockTime) {
            if waiting.count >= sweepsAtCount {
                let orders: [UInt64] = waiting.values.compactMap { $0.due > now ? $0.order : nil }.sorted()
                let oldest: UInt64 = orders.suffix(SharedAllowances.maximumTurns).first ?? 0
                waiting = waiting.filter { $0.value.due > now && $0.value.order >= oldest }
                sweepsAtCount = 2 * waiting.count
            }
            var turn: Turn = turn
            turn.order = added
            added += 1
            waiting[turn.number] = turn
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
        guard let key = identity(of: request.bucket, key: request.keyBytes)?.id else { return }
        let turn = GivenUpTurn(admission.value, for: request, of: key, from: bucket, quotas: counted?.undoing)
        keep(turn, for: waiting, now: now)
    }

    /// Notes the log's turn for the request that was just decided, if it has one.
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

    /// At a client, keeps what its node has sent for giving up a turn. The decision follows.
    mutating func expect(_ turn: GivenUpTurn, named name: UInt64) {
        // A full table holds turns whose decisions came too late, or never.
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
        for number in numbers {
            guard var turn = turns.waiting.removeValue(forKey: number) else { continue }
            turn.isAbandoned = true
            turns.abandoned.append(turn)
        }
    }

    /// Gives up the abandoned turns, and the late turns of a stopping process. Returns whether there were any. `now`
    /// must be read after the front ends were told. `logTime` is the cluster's time in this node's replica.
    package mutating func giveUpTurns(logTime: Int64, store: some AllowanceStore, now: ClockTime) -> Bool {
        guard !turns.abandoned.isEmpty || turns.areEnding else { return false }
        var ended: [Turn] = turns.abandoned.takeAll()
        if let last = turns.last {
            ended += turns.waiting.values.filter { !$0.isShort && $0.due > max(last, now) }
            turns.waiting = [:]
        }
        // Give up the latest turn first, since tokens come back only if no later turn waits.
        for turn in ended.sorted(by: { $0.order > $1.order }) {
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
        guard let rate = turn.tokens?.rate else { return }
        let ended = EndedReservation(turn: rate)
        // A node expects the rest when it applies the operation. It tells the owner at once as well, since the caller's
        // retry would overtake the log, and miss its own dead turn. An owner takes a turn back only once.
        if role.isClient {
            expectRest(of: ended, store: store, now: now)
        } else {
            refundTurn(ended, store: store, now: now)
        }
    }
}

extension GivenUpTurn {
    /// The operation that gives up the turn `id`. `bucket` is an owner's bucket, or the key's account in the log.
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
    /// Whether even a short turn is given up if its caller leaves. That is not so at an owner if the request refills in
    /// under a millisecond and its key has no account, since there could be too many turns.
    var keepsShortTurns: Bool {
        maximumWait > 0 && purpose == .take && (bucket.isAccount || time ?? 0 >= 1_000_000)
    }
}
