import MillraceLimiterCore

/// The calls that an embedded client passes to its node whole, until the node has replied.
///
/// A reservation ends only once, so its end is repeated until a node confirms it. A call with an idempotency key
/// is repeated over a new connection. No other call is sent twice.
struct PassedCalls {
    typealias Submitted = (request: PendingRequest, sink: Int)

    private struct Pending {
        let call: NamedCall
        let since: ClockTime
        /// Nil once the caller has its answer.
        var caller: Submitted?
        /// For the end of a reservation: the requests that wait for the tokens that it returns.
        var followers: [Submitted] = []

        var isEnd: Bool { if case .end = call.kind { true } else { false } }
        /// The buckets whose later requests wait for it.
        var refilled: [BucketID] { caller?.request.joint?.refilled.map(\.id) ?? [] }
    }

    private var pending: [UInt64: Pending] = [:]
    private var unsent: Set<UInt64> = []
    private var sent: Set<UInt64> = []
    private var deadlines = Deadlines()
    /// For each bucket, the number of the last pending end of a reservation. Later requests for the bucket wait for it.
    private var lastEnds: [BucketID: UInt64] = [:]
    private var followerCount: Int = 0
    private var lastNumber: UInt64 = 0
    /// How long a caller waits, in nanoseconds.
    private let timeout: Int64

    /// Decisions for callers.
    var decided: [Holder.Decided] = []
    /// Calls that the client's own holder must decide after all.
    var returned: [Submitted] = []
    /// The numbers of calls whose turns have come too late for their callers.
    var lateTurns: [UInt64] = []
    /// Requests that have waited for an end, and must be submitted again.
    var released: [Submitted] = []

    /// The maximum number of calls and their followers. Ends have as much room again.
    static let maximumCount: Int = 65_536

    init(timeout: Int64) { self.timeout = timeout }

    var count: Int { pending.count + followerCount }
    var awaitsReply: Bool { !sent.isEmpty }
    /// Whether any call was ever passed, so that the cluster may have a reservation of this client.
    var isInUse: Bool { lastNumber > 0 }

    mutating func add(_ call: NamedCall, for caller: Submitted?, now: ClockTime) {
        var new = Pending(call: call, since: now, caller: caller)
        guard count < PassedCalls.maximumCount * (new.isEnd ? 2 : 1) else { return fail(&new, .overloaded) }
        lastNumber += 1
        pending[lastNumber] = new
        unsent.insert(lastNumber)
        deadlines.insert(lastNumber, at: now + timeout)
        for id in new.refilled { lastEnds[id] = lastNumber }
    }

    /// Lets a request wait for the end of a reservation of its key. Returns false if there is none.
    mutating func holdBack(_ request: PendingRequest, sink: Int) -> Bool {
        guard !lastEnds.isEmpty, count < PassedCalls.maximumCount else { return false }
        let ids: [BucketID] = request.joint?.permits.map(\.bucket.id) ?? [request.bucket.id]
        guard let number = ids.compactMap({ lastEnds[$0] }).max() else { return false }
        pending[number]!.followers.append((request, sink))
        followerCount += 1
        return true
    }

    /// The messages for a node. If it does not know log format 13, the calls that need that fail instead.
    mutating func takeUnsent(knowsFormat13: Bool) -> [ClientMessage] {
        guard !unsent.isEmpty else { return [] }
        for number in unsent.sorted() where !knowsFormat13 && pending[number]!.call.needsFormat13 {
            var call: Pending = remove(number)
            fail(&call, .notUpgraded)
        }
        let due: [UInt64] = unsent.sorted()
        unsent = []
        sent.formUnion(due)
        return due.map { .call(number: $0, pending[$0]!.call) }
    }

    /// Takes the node's reply, and returns the call that it answers; nil if no caller waits for it.
    mutating func receive(_ reply: CallReply, to number: UInt64, now: ClockTime) throws(ClientViolation)
        -> PendingRequest?
    {
        // Expected: the call was given up long ago.
        guard sent.contains(number) else { return nil }
        let request: PendingRequest? = pending[number]!.caller?.request
        if case .answered(_, let joint) = reply, let asked = request?.joint, joint.decisions.count > asked.permits.count
        {
            throw ClientViolation("a reply with more decisions than its call has permits")
        }
        var call: Pending = remove(number)
        guard case .answered(let decision, let joint) = reply else {
            if call.isEnd { pending[number] = call } else if let caller = call.caller { returned.append(caller) }
            return nil
        }
        // A reservation that has timed out may be in the log all the same.
        if decision.cause == .timeout || call.caller == nil && decision.isAllowed { cancel(call, now: now) }
        // With an idempotency key, a turn stays for the repeat.
        if decision.turnNumber != 0, call.caller == nil, call.call.idempotencyKey == nil { lateTurns.append(number) }
        answer(&call, decision, joint)
        if call.isEnd, joint.end == nil, !decision.isConflict { pending[number] = call }
        return request
    }

    /// Gives up on the replies of a connection that has ended.
    mutating func disconnected(now: ClockTime) {
        for number in pending.keys.sorted() {
            let wasSent: Bool = sent.contains(number)
            let call: Pending = remove(number)
            if call.isEnd || call.call.idempotencyKey != nil && call.caller != nil {
                pending[number] = call
                unsent.insert(number)
                continue
            }
            if wasSent { cancel(call, now: now) }
            if let caller = call.caller { returned.append(caller) }
        }
    }

    /// Answers the callers that have waited too long, and repeats the ends that have failed.
    mutating func tick(now: ClockTime) {
        while let number = deadlines.takeDue(at: now) {
            guard pending[number] != nil else { continue }
            let wasSent: Bool = sent.contains(number)
            var call: Pending = remove(number)
            fail(&call, .timeout)
            guard wasSent || call.isEnd, now - call.since < JointCall.maximumLife else { continue }
            pending[number] = call
            if wasSent { sent.insert(number) } else { unsent.insert(number) }
            deadlines.insert(number, at: now + max(timeout, 100_000_000))
        }
    }

    /// Removes a call, and releases its followers.
    private mutating func remove(_ number: UInt64) -> Pending {
        var call: Pending = pending.removeValue(forKey: number)!
        unsent.remove(number)
        sent.remove(number)
        for id in call.refilled where lastEnds[id] == number { lastEnds[id] = nil }
        followerCount -= call.followers.count
        released += call.followers.takeAll()
        return call
    }

    private mutating func cancel(_ call: Pending, now: ClockTime) {
        // With an idempotency key, it stays for the repeat.
        if case .reserve(let id, _, _) = call.call.kind, call.call.idempotencyKey == nil {
            add(NamedCall(ending: id, actual: .all(0)), for: nil, now: now)
        }
    }

    private mutating func fail(_ call: inout Pending, _ cause: Decision.Cause) {
        let decisions: [Decision] = (call.caller?.request.joint?.permits ?? []).map { permit in
            guard cause == .timeout, permit.bucket.onIsolation == .allow, call.call.kind != .charge else {
                return .unavailable(cause, limit: permit.bucket.burst)
            }
            var decision = Decision(outcome: .allowed, limit: permit.bucket.burst)
            decision.isIsolated = true
            return decision
        }
        let joint = JointAnswer(decisions, refusing: decisions.indices.filter { !decisions[$0].isAllowed })
        answer(&call, decisions.isEmpty ? .unavailable(cause, limit: 0) : decisions[joint.deciding], joint)
    }

    private mutating func answer(_ call: inout Pending, _ decision: Decision, _ joint: JointAnswer) {
        guard let (request, sink) = call.caller.take() else { return }
        decided.append(
            Holder.Decided(
                sink: sink, number: request.number, decision: decision, joint: request.joint == nil ? nil : joint,
                arrived: call.since))
    }
}
