import MillraceBasics
import MillraceLimiterCore
import MillraceOperations

/// The turns of a process's own callers, and those that a node passes to its clients.
///
/// A request that waits for its turn has its tokens already. The holder gives the turn up if the caller disconnects, or
/// if this process stops before the turn is due. An embedded client keeps its own turns, so that they outlive its node.
/// The turn of a call with an idempotency key is never given up: its repeat gets the rest of the wait. But no proxy
/// undoes a call, so the node withdraws its attempt of a proxy's call instead.
struct CallerTurns: ~Copyable {
    struct Turn {
        var number: UInt64
        var due: ClockTime
        /// Whether the turn is so short that a stopping node waits for it.
        var isShort: Bool
        /// The operation that gives the turn up. It goes to the log, which outlives the owners when a cluster stops.
        var givenUp: GivenUpTurn?
        /// For a proxy's call with an id, the operation that takes its place.
        var withdrawal: Withdrawal?
        /// The tokens that an embedded client has counted in the key's quotas, perhaps from an allowance.
        var counted: AccountResult?
        /// Whether its caller has disconnected.
        var isAbandoned: Bool = false
        /// How many turns were added before it.
        var order: UInt64 = 0
    }

    private let role: Holder.Role
    private var directory: RuleDirectory?
    /// By their numbers, since tens of thousands of callers may leave one by one. Some may be past their due time.
    private var waiting: [UInt64: Turn] = [:]
    private var abandoned: [Turn] = []
    private var added: UInt64 = 0
    /// The last number given to a turn. It starts high, since a client's passed calls use the low numbers.
    private var lastNumber: UInt64 = 1 << 62
    private var sweepsAtCount: Int = 0
    /// Set when the process stops. Turns that are due after this time are given up.
    private var last: ClockTime?
    /// The turns that a node passes to its clients: by number at the node, and by name at the client. Each stays
    /// only until its decision is passed on.
    private var inTransit: [UInt64: GivenUpTurn] = [:]
    private let inPlace = InPlace()

    init(role: Holder.Role) { self.role = role }

    mutating func follow(_ directory: RuleDirectory?) { self.directory = directory }

    // MARK: New turns

    /// Notes an owner's admission, which has taken tokens from `bucket`, and its turn if it has one.
    mutating func note(
        _ admission: AdmissionID, of waiting: WaitingRequest, from bucket: BucketID, in call: OpenCall?,
        to decided: inout Holder.Decided, now: ClockTime
    ) {
        decided.admission = admission
        guard decided.decision.dueIn > 0 else { return }
        let request: PendingRequest = call?.permits[0].request ?? waiting.request
        guard decided.decision.hasTurn(for: request, now: now) else { return }
        let counted: AccountResult? = call?.permits[0].account
        if role.isClient {
            let givenUp: GivenUpTurn? = take(named: admission.value)
            return keep(givenUp, named: admission.value, counted: counted, in: &decided.decision, now: now)
        }
        guard let key = directory?.identity(of: request.bucket, key: request.keyBytes).id else { return }
        let turn = GivenUpTurn(admission.value, for: request, of: key, from: bucket, quotas: counted?.undoing)
        keep(turn, for: &decided, now: now)
    }

    /// Notes the log's turn for a request, if it has one.
    mutating func note(
        _ result: AccountResult, of request: PendingRequest, to decided: inout Holder.Decided, now: ClockTime
    ) {
        guard result.view.answer.rate != nil, decided.decision.hasTurn(for: request, now: now) else { return }
        let (id, account): (UInt64, BucketID) = (UInt64(result.view.answer.time), result.view.account.id)
        keep(GivenUpTurn(id, for: request, of: account, from: account, quotas: result.undoing), for: &decided, now: now)
    }

    /// Notes the turn of a proxy's call with an id, if it has one.
    mutating func note(
        _ withdrawal: Withdrawal, of request: PendingRequest, to decision: inout Decision, now: ClockTime
    ) {
        guard decision.hasTurn(for: request, now: now) else { return }
        lastNumber += 1
        keep(nil, named: lastNumber, counted: nil, in: &decision, now: now)
        waiting[lastNumber]!.withdrawal = withdrawal
    }

    private mutating func keep(_ turn: GivenUpTurn, for decided: inout Holder.Decided, now: ClockTime) {
        lastNumber += 1
        guard decided.sink < 0 else {
            return keep(turn, named: lastNumber, counted: nil, in: &decided.decision, now: now)
        }
        decided.decision.turnNumber = lastNumber
        inTransit[lastNumber] = turn
    }

    private mutating func keep(
        _ givenUp: GivenUpTurn?, named name: UInt64, counted: AccountResult?, in decision: inout Decision,
        now: ClockTime
    ) {
        let due: ClockTime = now + min(decision.dueIn, Rule.maximumDelay)
        // A node that stops lets a short turn come.
        let isShort: Bool = !role.isClient && decision.turn <= now
        decision.turnNumber = name
        if !isShort { decision.turn = due }
        add(Turn(number: name, due: due, isShort: isShort, givenUp: givenUp, counted: counted), now: now)
    }

    private mutating func add(_ turn: Turn, now: ClockTime) {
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

    // MARK: Embedded clients

    /// Takes what a client needs to give up a turn. At a node, the name is the ``Decision/turnNumber``.
    mutating func take(named name: UInt64) -> GivenUpTurn? { name == 0 ? nil : inTransit.removeValue(forKey: name) }

    /// At a client, keeps what its node has sent for giving up a turn. The decision follows.
    mutating func expect(_ turn: GivenUpTurn, named name: UInt64) {
        // A full table holds turns whose decisions came too late, or never.
        if inTransit.count >= SharedAllowances.maximumTurns { inTransit = [:] }
        inTransit[name] = turn
    }

    /// At a client, notes the turn of a call that its node has decided.
    mutating func note(passedCall number: UInt64, to decision: inout Decision, now: ClockTime) {
        guard let givenUp = take(named: number) else { return }
        (decision.turnNumber, decision.turn) = (number, now + min(max(0, decision.dueIn), Rule.maximumDelay))
        add(Turn(number: number, due: decision.turn, isShort: false, givenUp: givenUp), now: now)
    }

    // MARK: Giving up

    /// Whether the process stops, and still has turns to give up.
    var areEnding: Bool { last != nil && !(waiting.isEmpty && abandoned.isEmpty) }

    /// Ends all turns after `last`, also those of later requests.
    mutating func end(after last: ClockTime) { self.last = last }

    /// Takes the turns whose callers have disconnected.
    mutating func abandon(_ numbers: [UInt64]) {
        for number in numbers {
            guard var turn = waiting.removeValue(forKey: number) else { continue }
            turn.isAbandoned = true
            abandoned.append(turn)
        }
    }

    /// Whether ``takeEnded(logTime:now:)`` has something to do.
    var haveEnded: Bool { !abandoned.isEmpty || areEnding }

    /// The abandoned turns, and the late turns of a stopping process. The latest comes first, since tokens come back
    /// only if no later turn waits.
    mutating func takeEnded(logTime: Int64, now: ClockTime) -> [Turn] {
        var ended: [Turn] = abandoned.takeAll()
        if let last {
            ended += waiting.values.filter { !$0.isShort && $0.due > max(last, now) }
            waiting = [:]
        }
        for i in ended.indices where !ended[i].isAbandoned { ended[i].givenUp?.stoppedAt = logTime }
        return ended.sorted { $0.order > $1.order }
    }
}

extension Decision {
    /// Whether the request waits for so long that its caller may leave.
    fileprivate func hasTurn(for request: PendingRequest, now: ClockTime) -> Bool {
        dueIn > 0 && request.purpose == .take && (turn > now || request.keepsShortTurns)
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
