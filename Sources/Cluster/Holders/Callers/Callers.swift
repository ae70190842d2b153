import MillraceBasics
import MillraceLimiterCore
import MillraceOperations

/// Where a holder's requests begin and end, whoever decides them.
///
/// A decision about a whole request is counted, and waits here to be passed to its caller and its watchers. A decision
/// about a step goes to its ``OpenCall``, which waits here once it has all its answers.
struct Callers: ~Copyable {
    private let role: Holder.Role
    /// How long a request waits before its rule's `onIsolation` decides, in nanoseconds.
    private let requestTimeout: Int64
    private var directory: RuleDirectory?
    private var spareRequests = SpareObjects<WaitingRequest>()
    /// The calls that have all their answers.
    private var ready: [OpenCall] = []
    /// The calls that ask the log again with the next tick.
    private var postponed: [OpenCall] = []
    /// The requests under `onIsolation: share` that wait until the node has looked their keys up in its replica.
    private var sharing: ArraySlice<IsolationShares.Request> = []
    private var decided: [Holder.Decided] = []
    /// Decided requests of this process's own callers, for their buckets' watchers.
    private var watched: [WatchedRequest] = []
    private var refusals: [(id: BucketID, isAccount: Bool, refusal: PastRefusal)] = []
    /// In an embedded client, the rules that were answered `overloaded` since it has last looked.
    var overloadedRules: [UInt64] = []
    /// The counters of requests and decisions. The others stay 0.
    private(set) var counters = Holder.Counters()
    /// Decision counts by rule. The node adds those about slots.
    var decisions = DecisionCounts()
    private let inPlace = InPlace()

    init(role: Holder.Role, requestTimeout: Int64) { (self.role, self.requestTimeout) = (role, requestTimeout) }

    mutating func follow(_ directory: RuleDirectory?) { self.directory = directory }

    // MARK: Requests

    mutating func countRequests(_ count: Int) { counters.requests += UInt64(count) }

    /// The record of a request that has just arrived.
    mutating func waiting(_ request: PendingRequest, sink: Int, now: ClockTime) -> WaitingRequest {
        let spare: WaitingRequest? = spareRequests.take()
        spare?.request = request
        let waiting: WaitingRequest = spare ?? WaitingRequest(request)
        waiting.begin(sink: sink, timeout: requestTimeout, now: now)
        return waiting
    }

    /// The record of a request that is part of another one, and has its deadline.
    mutating func waiting(_ request: PendingRequest, as step: OpenCall.Step, of whole: WaitingRequest) -> WaitingRequest
    {
        let waiting: WaitingRequest = waiting(request, sink: whole.sink, now: whole.arrived)
        waiting.step = step
        return waiting
    }

    /// Keeps the record of an answered request for reuse.
    mutating func retire(_ waiting: WaitingRequest) {
        waiting.step = nil
        spareRequests.add(waiting)
    }

    // MARK: Calls of several steps

    var hasReadyCalls: Bool { !ready.isEmpty }

    /// The number of calls that wait for none of their steps.
    var waitingCount: Int { ready.count + postponed.count }

    mutating func begin(_ call: OpenCall) { ready.append(call) }

    /// Notes that a step's call has taken its answer.
    mutating func answered(_ step: OpenCall.Step) {
        guard let call = step.call, call.endStep() else { return }
        if call.mustAskAgain { postponed.append(call) } else { ready.append(call) }
    }

    /// Takes the log's answer that a step's call must be sent again, unless another step refuses it.
    mutating func postpone(_ waiting: WaitingRequest) {
        guard let step = waiting.step else { return decideAlone(waiting, cause: .timeout) }
        step.call?.postpone()
        answered(step)
    }

    mutating func resumePostponedCalls() { ready += postponed.takeAll() }

    mutating func takeReadyCalls() -> [OpenCall] { ready.takeAll() }

    /// Reuses the memory of a list that is no longer needed.
    mutating func reuse(_ list: inout [OpenCall]) { ready.reuse(&list) }

    // MARK: Deciding

    mutating func decide(_ waiting: WaitingRequest, _ decision: Decision) {
        if let step = waiting.step { return decide(step, of: waiting.request.bucket, decision) }
        decide(waiting.request, sink: waiting.sink, arrived: waiting.arrived, decision)
    }

    private mutating func decide(_ step: OpenCall.Step, of bucket: RequestedBucket, _ decision: Decision) {
        step.call?.take(decision, for: step, of: bucket)
        answered(step)
    }

    mutating func decide(_ request: PendingRequest, sink: Int, arrived: ClockTime, _ decision: Decision) {
        var decision: Decision = decision
        // A client tells its watchers of the requests that it has not passed to its node as whole calls.
        note(&decision, about: request, tells: sink >= 0 || sink == Holder.callSink, arrived: arrived)
        request.question.interpret(&decision)
        decided.append(Holder.Decided(sink: sink, number: request.number, decision: decision, arrived: arrived))
        decided[decided.count - 1].ruleVersion = request.bucket.ruleVersion
    }

    /// Passes on an answer whose permits are counted already, or count for nothing.
    mutating func answer(_ waiting: WaitingRequest, _ decision: Decision, _ joint: JointAnswer?) {
        decided.append(
            Holder.Decided(
                sink: waiting.sink, number: waiting.request.number, decision: decision, joint: joint,
                arrived: waiting.arrived))
    }

    /// Answers a call whose idempotency key the log knew. That is no decision for the metrics, trials or recordings.
    mutating func replay(
        _ earlier: AccountAnswer, to waiting: WaitingRequest, permits: [PermitProgress], now: ClockTime
    ) {
        let isConflict: Bool = earlier.result == .conflict
        let decisions: [Decision] = permits.map { permit in
            let burst: Int64 = permit.request.bucket.burst
            guard !isConflict else { return .conflict(limit: burst) }
            return permit.account?.replay(of: permit.request, now: now) ?? .admitted(limit: burst)
        }
        var joint = JointAnswer(decisions, refusing: [])
        var decision: Decision =
            !decisions.isEmpty ? decisions[joint.deciding] : isConflict ? .conflict(limit: 0) : .admitted(limit: 0)
        if !isConflict { decision = decision.showing(.replayed) }
        switch isConflict ? nil : waiting.request.joint?.kind {
        case .reserve?: (joint.reservation, joint.fate) = (earlier.firstResult, earlier.fate)
        case .charge?, .end?, .progress?, .renew?, .undo?: break
        case .acquire?, nil:
            guard !isConflict, waiting.request.purpose != .charge, let view = permits.first?.account?.view else {
                break
            }
            decision.dueIn = min(view.time(until: Int64(clamping: earlier.firstResult), now: now), Rule.maximumDelay)
            decision.noteTurn(now: now)
        }
        answer(waiting, decision, waiting.request.joint == nil ? nil : joint)
    }

    /// Lets `body` add to the decision that was just made.
    @inline(__always)
    mutating func amendLastDecision(_ body: (inout Holder.Decided) -> Void) { body(&decided[decided.count - 1]) }

    /// Counts a decision, and adjusts it for the caller. For example, a shadow rule's refusal becomes an admission.
    ///
    /// In the node's totals, a permit that fits counts as what has become of its call.
    mutating func note(
        _ decision: inout Decision, about request: PendingRequest, ofCall: Decision.Outcome = .allowed, tells: Bool,
        arrived: ClockTime
    ) {
        switch decision.isAllowed ? ofCall : decision.outcome {
        case .allowed: counters.admitted += 1
        case .limited: counters.refused += 1
        case .unavailable:
            counters.unavailable += 1
            if role.isClient, decision.cause == .overloaded { overloadedRules.append(request.bucket.ruleHash) }
        }
        count(decision.outcome, about: request, ofCall: ofCall)
        if !decision.isAllowed, request.purpose == .take,
            let refusal = PastRefusal(decision, of: request.cost, by: request.bucket, at: arrived)
        {
            refusals.append((request.bucket.id, request.bucket.isAccount, refusal))
        }
        decision.omitAccount(ifUnusedBy: request.bucket)
        if request.bucket.isWatched, tells { watched.append(WatchedRequest(request, decision, arrived: arrived)) }
        if request.bucket.isShadow, decision.outcome == .limited { decision.isShadowed = true }
        if request.bucket.isShadow, request.purpose == .take { (decision.dueIn, decision.turn) = (0, .distantPast) }
    }

    /// Counts a decision for its rule. Read-only requests and returned tokens do not count as decisions, and
    /// neither does a permit that fits while another refuses its call.
    private mutating func count(_ outcome: Decision.Outcome, about request: PendingRequest, ofCall: Decision.Outcome) {
        guard request.purpose == .take, request.cost > 0 else { return }
        // The client applies shadow mode to its own requests.
        let isShadow = request.bucket.isShadow || directory?.isShadow(request.bucket) ?? false
        let counted =
            switch outcome {
            case .allowed where ofCall == .limited: RuleDecisions()
            case .allowed where ofCall == .unavailable: RuleDecisions(unavailable: 1)
            case .allowed: RuleDecisions(allowed: 1)
            case .limited: isShadow ? RuleDecisions(shadowed: 1) : RuleDecisions(limited: 1)
            case .unavailable: RuleDecisions(unavailable: 1)
            }
        decisions.add(counted, for: request.bucket)
    }

    // MARK: Without the cluster

    /// Answers a call that cannot be taken.
    mutating func turnAway(_ waiting: WaitingRequest, _ cause: Decision.Cause, now: ClockTime) {
        let failure: Decision = .unavailable(cause, limit: waiting.request.bucket.burst)
        guard waiting.request.joint != nil else { return decide(waiting, failure) }
        let decisions: [Decision] = PermitProgress.all(of: waiting.request, movingBy: nil).map { permit in
            var decision: Decision = failure
            note(&decision, about: permit.request, tells: false, arrived: now)
            return decision
        }
        answer(waiting, failure, JointAnswer(decisions: decisions))
    }

    /// Ends a request that nobody could decide.
    mutating func fail(_ waiting: WaitingRequest, _ cause: Decision.Cause) {
        if cause == .timeout { return decideAlone(waiting, cause: .timeout) }
        decide(waiting, .unavailable(cause, limit: waiting.request.bucket.burst))
    }

    /// Decides a request by its rule's `onIsolation`.
    mutating func decideAlone(_ waiting: WaitingRequest, cause: Decision.Cause = .isolated) {
        guard waiting.step != nil || waiting.isUsualCall else { return decideAlone(call: waiting, cause: cause) }
        let bucket = waiting.request.bucket
        counters.isolated += 1
        // Only the owner can charge a bucket or take tokens back.
        guard waiting.request.purpose == .take else {
            return decide(waiting, .unavailable(cause, limit: waiting.request.bucket.burst))
        }
        switch bucket.onIsolation {
        case .deny:
            decide(waiting, .unavailable(cause, limit: bucket.burst))
        case .share where role.isClient:
            // Only nodes have shares.
            decide(waiting, .unavailable(cause, limit: bucket.burst))
        case .share:
            sharing.append(
                IsolationShares.Request(
                    asked: waiting.request, sink: waiting.sink, step: waiting.step, arrived: waiting.arrived,
                    cause: cause))
        case .allow:
            var decision = Decision.admitted(limit: bucket.burst)
            decision.isIsolated = true
            decide(waiting, decision)
        }
    }

    /// The same for a direct call that has a list of permits, or may only be replayed.
    private mutating func decideAlone(call waiting: WaitingRequest, cause: Decision.Cause) {
        let permits: [PermitProgress] = PermitProgress.all(of: waiting.request, movingBy: directory)
        if waiting.onlyRecalls {
            counters.isolated += UInt64(permits.count)
            return answer(waiting, .unavailable(.timeout, limit: 0), nil)
        }
        // A reservation counts beside its permits, and a correction has none.
        if permits.isEmpty || waiting.reserves { counters.isolated += 1 }
        guard !permits.isEmpty else {
            return answer(waiting, .unavailable(cause, limit: waiting.request.bucket.burst), JointAnswer())
        }
        for step in OpenCall(waiting, permits: permits).stepsWithoutLog(cause, callers: &self) {
            decideAlone(step, cause: cause)
        }
    }

    /// The key that ``decideByShare(of:knowing:now:)`` decides next; nil if no request waits for that.
    var nextSharedKey: (bucket: RequestedBucket, key: [UInt8])? {
        guard let request = sharing.first?.asked else { return nil }
        var bucket: RequestedBucket = request.bucket
        if bucket.isAccount { bucket.plan = bucket.limits(key: request.keyBytes, in: directory).plan }
        return (bucket, request.key)
    }

    /// Decides that request, given the replica's answer to a look at its key.
    mutating func decideByShare(of shares: inout IsolationShares, knowing account: AccountAnswer, now: ClockTime) {
        let request: IsolationShares.Request = sharing.removeFirst()
        if sharing.isEmpty { sharing = [] }
        let decision: Decision =
            shares.decide(request.asked, knowing: account, in: directory, now: now)
            ?? .unavailable(request.cause, limit: request.asked.bucket.burst)
        if let step = request.step { return decide(step, of: request.asked.bucket, decision) }
        decide(request.asked, sink: request.sink, arrived: request.arrived, decision)
    }

    // MARK: Watchers

    /// Tells the watchers of a key how many of its reserved tokens were used.
    mutating func noteUse(_ used: Int64, of part: Reserved.Part, now: ClockTime) {
        guard used > 0, !part.watchedKey.isEmpty, let directory,
            let place = directory.ruleHashes.firstIndex(of: part.rule)
        else { return }
        let (name, key) = (Array(directory.rules[place].rule.name.utf8), part.watchedKey)
        guard var bucket = directory.bucket(rule: name.span.bytes, key: key.span.bytes) else { return }
        if bucket.isAccount, case .rule(_, let plan)? = part.limits { bucket.plan = plan }
        let decision = Decision.admitted(limit: bucket.burst)
        watched.append(WatchedRequest(bucket, key: key, cost: used, decision: decision, arrived: now))
    }

    /// The same for a reservation that the log does not know.
    mutating func noteUse(_ used: Int64, of permit: PermitProgress, now: ClockTime) {
        guard permit.request.bucket.isWatched, used > 0 else { return }
        var request: PendingRequest = permit.request
        request.cost = used
        watched.append(WatchedRequest(request, permit.decision(now: now), arrived: now))
    }

    // MARK: Passing on

    /// Makes room for this many decisions at once, if they are the first ones.
    mutating func expectDecisions(_ count: Int) {
        if decided.isEmpty, count > 1 { decided.reserveCapacity(count) }
    }

    mutating func takeDecided() -> [Holder.Decided] { decided.takeAll() }

    /// Reuses the memory of a list that is no longer needed.
    mutating func reuse(_ list: inout [Holder.Decided]) { decided.reuse(&list) }

    mutating func tellWatchers(on store: some AllowanceStore) {
        for request in watched.takeAll() { store.tell(request) }
        guard !refusals.isEmpty else { return }
        for (id, isAccount, refusal) in refusals.takeAll() {
            store.withTable(for: id) { $0.refusals.add(refusal, of: id, isAccount: isAccount) }
        }
    }
}

extension WatchedRequest {
    fileprivate init(_ request: PendingRequest, _ decision: Decision, arrived: ClockTime) {
        self.init(
            request.bucket, key: request.key, cost: request.cost, purpose: request.purpose, decision: decision,
            arrived: arrived)
        maximumWait = request.maximumWait
    }
}
