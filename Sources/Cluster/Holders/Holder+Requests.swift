import MillraceBasics
public import MillraceLimiterCore

// Requests that the table could not decide, on their way to an owner and to their decision.

extension Holder {
    /// Takes a request that the table could not decide.
    public mutating func submit(_ request: PendingRequest, sink: Int, now: ClockTime) {
        guard request.asksOnlyItsRate else { return begin(request, sink: sink, now: now) }
        counters.requests += 1
        let waiting = waiting(request, sink: sink, now: now)
        if accept(request, { _ in waiting }, now: now) != nil { route(waiting, now: now) }
    }

    /// Returns a request's cost in virtual time. If no owner can be asked, it decides the request and returns nil.
    /// `waiting` makes the request's record, which is needed only in that case.
    @inline(__always)
    mutating func accept(_ request: PendingRequest, _ waiting: (inout Holder) -> Waiting, now: ClockTime) -> Int64? {
        guard waitingCount < Holder.maximumWaiting else {
            decide(waiting(&self), .unavailable(.overloaded, limit: request.bucket.burst))
            return nil
        }
        guard let time = request.time else {
            // The cost exceeds the burst. That happens under a shadow rule, or under a plan with a smaller burst.
            keys.ask(request.bucket, key: request.keyBytes, asked: 0, now: now)
            keys.update(request.bucket.id) { $0.traffic.count(admitted: 0, refused: 1) }
            decide(waiting(&self), Decision(outcome: .limited, limit: request.bucket.burst))
            return nil
        }
        if isIsolated(request.bucket.range, now: now) {
            decideAlone(waiting(&self), now: now)
            return nil
        }
        let asked = request.purpose == .take && request.isDemand ? time : 0
        keys.ask(request.bucket, key: request.keyBytes, asked: asked, now: now)
        return time
    }

    /// Puts a request into the queue for its owner, or for the log if its rule has moved there.
    mutating func route(_ waiting: Waiting, now: ClockTime) {
        if !role.isClient, let bucket = directory?.successor(of: waiting.request.bucket, key: waiting.request.keyBytes)
        {
            waiting.request.move(to: bucket)
            guard waiting.request.time != nil else {
                return decide(waiting, Decision(outcome: .limited, limit: bucket.burst))
            }
            return route(waiting, now: now)
        }
        if let directory, directory.hasMoved(waiting.request.bucket) {
            waiting.request.bucket = directory.inLog(waiting.request.bucket, key: waiting.request.keyBytes)
            return submitToAccount(waiting, now: now)
        }
        guard let owner = owner(for: waiting) else {
            unrouted.append(waiting)
            return
        }
        let i = conversation(with: owner, now: now)
        if conversations[i].queue.isEmpty { conversations[i].queued = BucketFilter() }
        conversations[i].queued.insert(waiting.request.bucket.id)
        conversations[i].queue.append(waiting)
    }

    /// The owner to ask for this request; nil if none is available.
    func owner(for waiting: Waiting) -> NodeProcessID? {
        owners[waiting.request.bucket.range]
    }

    /// The conversation with an owner. A new process of the same node begins a new one.
    mutating func conversation(with processID: NodeProcessID, now: ClockTime) -> Int {
        if let known = conversations.firstIndex(where: { $0.processID == processID }) { return known }
        conversations.append(Conversation(processID: processID, id: generator.next(), lastHeard: now))
        return conversations.count - 1
    }

    /// Whether this node has been cut off from the range's owner for longer than a failover takes.
    public func isIsolated(_ range: RangeID, now: ClockTime) -> Bool {
        guard let owner = owners[range] else { return owners.timeWithoutOwner(of: range, now: now) > isolationAfter }
        guard let i = conversations.firstIndex(where: { $0.processID == owner }),
            let since = conversations[i].unansweredSince
        else {
            return false
        }
        return now - since > isolationAfter
    }

    /// Decides a request by its rule's `onIsolation`.
    mutating func decideAlone(_ waiting: Waiting, cause: Decision.Cause = .isolated, now: ClockTime) {
        let bucket = waiting.request.bucket
        counters.isolated += 1
        if let refund = waiting.step?.refund { repeatLater(refund, in: bucket.range) }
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
            shares.undecided.append(
                IsolationShares.Request(
                    asked: waiting.request, sink: waiting.sink, step: waiting.step,
                    arrived: waiting.deadline + -requestTimeout, cause: cause))
        case .allow:
            var decision = Decision(outcome: .allowed, limit: bucket.burst)
            decision.isIsolated = true
            decide(waiting, decision)
        }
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

    mutating func decide(_ waiting: Waiting, _ decision: Decision) {
        if let step = waiting.step { return take(decision, for: step, of: waiting.request.bucket) }
        decide(waiting.request, sink: waiting.sink, arrived: waiting.deadline + -requestTimeout, decision)
    }

    mutating func decide(_ request: PendingRequest, sink: Int, arrived: ClockTime, _ decision: Decision) {
        var decision: Decision = decision
        // A client tells its watchers of the requests that it has not passed to its node as whole calls.
        note(&decision, about: request, tells: sink >= 0 || sink == Holder.callSink, arrived: arrived)
        request.question.interpret(&decision)
        decided.append(Decided(sink: sink, number: request.number, decision: decision, arrived: arrived))
        decided[decided.count - 1].ruleVersion = request.bucket.ruleVersion
    }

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
        case .unavailable: counters.unavailable += 1
        }
        count(decision.outcome, about: request, ofCall: ofCall)
        decision.omitAccount(ifUnusedBy: request.bucket)
        if request.bucket.isWatched, tells {
            watched.append(WatchedRequest(request, decision, arrived: arrived))
        }
        if request.bucket.isShadow, decision.outcome == .limited {
            decision.outcome = .allowed
            decision.isShadowed = true
        }
        if request.bucket.isShadow, request.purpose == .take { (decision.dueIn, decision.turn) = (0, .distantPast) }
    }
}

extension PendingRequest {
    /// Whether one token bucket at an owner decides the request alone.
    var asksOnlyItsRate: Bool { !bucket.asksAccount && !mayBeBlocked && joint == nil && idempotencyKey == nil }

    /// Moves the request to a later version of its rule, since owners decide only by the version in force.
    fileprivate mutating func move(to successor: RequestedBucket) {
        let (isShadow, isWatched) = (bucket.isShadow, bucket.isWatched)
        (bucket, closed) = (successor, 0)
        (bucket.isShadow, bucket.isWatched) = (isShadow, isWatched)
    }
}

extension WatchedRequest {
    init(_ request: PendingRequest, _ decision: Decision, arrived: ClockTime) {
        self.init(
            request.bucket, key: request.key, cost: request.cost, purpose: request.purpose, decision: decision,
            arrived: arrived)
        maximumWait = request.maximumWait
    }
}
