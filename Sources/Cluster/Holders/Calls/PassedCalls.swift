import MillraceLimiterCore
import MillraceOperations

/// The calls that an embedded client passes to its node whole, until the node has replied.
///
/// A call with an idempotency key is repeated over a new connection. If its caller is not admitted in the end,
/// although an attempt may have counted, it is undone. A *correction* changes what an earlier call has counted: an
/// undo, the progress or the end of a reservation, or a charge that nobody waits for. It is repeated until a node
/// confirms it, for up to an hour. No other call is sent twice, not even a renewal: the next one follows soon.
struct PassedCalls {
    typealias Submitted = (request: PendingRequest, sink: Int)

    private struct Pending {
        let call: NamedCall
        let since: ClockTime
        /// Nil once the caller has its answer.
        var caller: Submitted?
        /// For the end of a reservation: the requests that wait for the tokens that it returns.
        var followers: [Submitted] = []
        /// For the end of a reservation: the correction that follows if the reservation has expired.
        var remedy: NamedCall?
        /// Whether no caller waits for it, who could repeat it.
        var isInBackground: Bool = false
        /// Whether an attempt may have counted without a reply that says so.
        var isInDoubt: Bool = false

        var isCorrection: Bool {
            switch call.kind {
            case .end, .progress, .undo: true
            case .reserve, .renew: false
            case .acquire, .charge: isInBackground && call.isCharge
            }
        }

        /// The buckets whose later requests wait for it.
        var refilled: [BucketID] { caller?.request.joint?.refilled.map(\.id) ?? [] }

        /// Whether this reply ends a correction.
        func isConfirmed(by decision: Decision, _ joint: JointAnswer) -> Bool {
            if case .end = call.kind { return joint.end != nil || decision.isConflict }
            return decision.outcome != .unavailable && !decision.isIsolated
        }
    }

    private var pending: [UInt64: Pending] = [:]
    private var unsent: Set<UInt64> = []
    private var sent: Set<UInt64> = []
    private var deadlines = Deadlines()
    /// For each bucket, the number of the last pending end of a reservation. Later requests for the bucket wait for it.
    private var lastEnds: [BucketID: UInt64] = [:]
    /// For each reservation, the number of its pending progress.
    private var lastProgress: [UInt64: UInt64] = [:]
    /// The automatic ids of admitted calls that have an attempt without a reply, which may yet reach the log.
    private var doubtfulIDs: Set<IdempotencyKey> = []
    private var releasedIDs: [IdempotencyKey] = []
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

    /// The maximum number of calls and their followers. Corrections have as much room again.
    static let maximumCount: Int = 65_536

    init(timeout: Int64) { self.timeout = timeout }

    var count: Int { pending.count + followerCount }
    var awaitsReply: Bool { !sent.isEmpty }
    /// Whether any call was ever passed, so that the cluster may have a reservation of this client.
    var isInUse: Bool { lastNumber > 0 }

    mutating func add(_ call: NamedCall, for caller: Submitted?, ifExpired remedy: NamedCall? = nil, now: ClockTime) {
        add(Pending(call: call, since: now, caller: caller, remedy: remedy), now: now)
    }

    /// Takes a charge that has got no verdict, and whose caller has gone on.
    mutating func add(owed charge: NamedCall, now: ClockTime) {
        add(Pending(call: charge, since: now, isInBackground: true), now: now)
    }

    private mutating func add(_ call: Pending, now: ClockTime) {
        var new: Pending = call
        switch new.call.kind {
        case .progress(let id, _), .end(let id, _):
            // It replaces the earlier progress, so an outage piles none up.
            if let earlier = lastProgress[id] { _ = remove(earlier) }
        default: break
        }
        guard count < PassedCalls.maximumCount * (new.isCorrection ? 2 : 1) else {
            return fail(&new, .overloaded, now: now)
        }
        lastNumber += 1
        pending[lastNumber] = new
        unsent.insert(lastNumber)
        deadlines.insert(lastNumber, at: now + timeout)
        for id in new.refilled { lastEnds[id] = lastNumber }
        if case .progress(let id, _) = new.call.kind { lastProgress[id] = lastNumber }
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

    /// Lets `onIsolation` answer a call that is not sent.
    mutating func decideAlone(_ call: NamedCall, for caller: Submitted, now: ClockTime) {
        var unsent = Pending(call: call, since: now, caller: caller)
        fail(&unsent, .isolated, now: now)
    }

    /// Lets the cluster forget these automatic ids, unless they must keep an earlier attempt out.
    mutating func release(_ ids: [IdempotencyKey]) {
        for id in ids where doubtfulIDs.remove(id) == nil && releasedIDs.count < PassedCalls.maximumCount {
            releasedIDs.append(id)
        }
    }

    /// The messages for the node.
    mutating func takeUnsent() -> [ClientMessage] {
        guard !unsent.isEmpty || !releasedIDs.isEmpty else { return [] }
        defer { (unsent, releasedIDs) = ([], []) }
        sent.formUnion(unsent)
        let size: Int = AccountOperation.maximumReleased
        return unsent.sorted().map { .call(number: $0, pending[$0]!.call) }
            + stride(from: 0, to: releasedIDs.count, by: size).map { .release(Array(releasedIDs[$0...].prefix(size))) }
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
            if call.isCorrection {
                keep(call, as: number)
            } else if let caller = call.caller {
                // The client's own holder admits no call that has an idempotency key.
                undoIfInDoubt(call, now: now)
                returned.append(caller)
            }
            return nil
        }
        // A reservation that has timed out may be in the log all the same.
        if decision.cause == .timeout || call.caller == nil && decision.isAllowed { cancel(call, now: now) }
        // With an idempotency key, a turn stays for the repeat.
        if decision.turnNumber != 0, call.caller == nil, call.call.idempotencyKey == nil { lateTurns.append(number) }
        if let cause = decision.cause, !cause.isShortage, cause != .notUpgraded { call.isInDoubt = true }
        answer(&call, decision, joint, now: now)
        if call.isCorrection, !call.isConfirmed(by: decision, joint) { keep(call, as: number) }
        if joint.earlierEnd == .expired, let remedy = call.remedy?.rest(after: joint.billed) {
            add(Pending(call: remedy, since: now, isInBackground: true), now: now)
        }
        return request
    }

    /// Gives up on the replies of a connection that has ended.
    mutating func disconnected(now: ClockTime) {
        for number in pending.keys.sorted() {
            let wasSent: Bool = sent.contains(number)
            var call: Pending = remove(number)
            if wasSent { call.isInDoubt = true }
            if call.isCorrection || call.call.idempotencyKey != nil && call.caller != nil {
                keep(call, as: number)
                unsent.insert(number)
                continue
            }
            if wasSent { cancel(call, now: now) }
            if let caller = call.caller { returned.append(caller) }
        }
    }

    /// Answers the callers that have waited too long, and repeats the corrections that have failed.
    mutating func tick(now: ClockTime) {
        while let number = deadlines.takeDue(at: now) {
            guard pending[number] != nil else { continue }
            let wasSent: Bool = sent.contains(number)
            var call: Pending = remove(number)
            if wasSent { call.isInDoubt = true }
            fail(&call, .timeout, now: now)
            // A late reply to a call with an idempotency key would change nothing.
            let awaitsReply: Bool = wasSent && call.call.idempotencyKey == nil && call.call.kind.usesLateReply
            guard awaitsReply || call.isCorrection, now - call.since < JointCall.maximumLife else { continue }
            keep(call, as: number)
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
        if case .progress(let id, _) = call.call.kind { lastProgress[id] = nil }
        followerCount -= call.followers.count
        released += call.followers.takeAll()
        return call
    }

    /// Puts a call back after ``remove(_:)``.
    private mutating func keep(_ call: Pending, as number: UInt64) {
        pending[number] = call
        if case .progress(let id, _) = call.call.kind { lastProgress[id] = number }
    }

    private mutating func undoIfInDoubt(_ call: Pending, now: ClockTime) {
        if call.isInDoubt, let undo = call.call.undo { add(undo, for: nil, now: now) }
    }

    private mutating func cancel(_ call: Pending, now: ClockTime) {
        // With an idempotency key, another invocation may have it too. Only an undo can tell.
        if case .reserve(let id, _, _) = call.call.kind, call.call.idempotencyKey == nil {
            add(NamedCall(ending: id, actual: .all(0)), for: nil, now: now)
        }
    }

    private mutating func fail(_ call: inout Pending, _ cause: Decision.Cause, now: ClockTime) {
        guard let request = call.caller?.request else { return }
        let isCharge: Bool = call.call.isCharge
        let decisions: [Decision] = (request.joint?.permits.map(\.bucket) ?? [request.bucket]).map { bucket in
            guard cause != .overloaded, bucket.onIsolation == .allow, !isCharge else {
                return .unavailable(cause, limit: bucket.burst)
            }
            var decision = Decision.admitted(limit: bucket.burst)
            decision.isIsolated = true
            return decision
        }
        let joint = JointAnswer(decisions, refusing: decisions.indices.filter { !decisions[$0].isAllowed })
        answer(&call, decisions.isEmpty ? .unavailable(cause, limit: 0) : decisions[joint.deciding], joint, now: now)
    }

    private mutating func answer(_ call: inout Pending, _ decision: Decision, _ joint: JointAnswer, now: ClockTime) {
        guard let (request, sink) = call.caller.take() else { return }
        // A reservation that has passed in isolation may reach the log after its commit, and be billed in full.
        let reserves: Bool = if case .reserve = call.call.kind { true } else { false }
        if !decision.isAllowed || decision.isIsolated && reserves { undoIfInDoubt(call, now: now) }
        if decision.isAllowed, call.isInDoubt, let id = call.call.idempotencyKey, id.isAutomatic {
            doubtfulIDs.insert(id)
        }
        decided.append(
            Holder.Decided(
                sink: sink, number: request.number, decision: decision, joint: request.joint == nil ? nil : joint,
                arrived: call.since))
    }
}

extension JointCall.Kind {
    /// Whether a reply still matters after the call has timed out. That of a renewal must not delay a shutdown.
    fileprivate var usesLateReply: Bool { if case .renew = self { false } else { true } }
}
