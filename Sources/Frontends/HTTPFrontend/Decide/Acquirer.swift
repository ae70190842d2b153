import HTTPTypes
import HummingbirdCore
import MillraceAccessTokens
import MillraceLimiterCore
import MillraceRuleFiles
import NIOCore

/// Answers `POST /v1/acquire`, from this node's table if possible, otherwise through the runtime.
struct Acquirer: Sendable {
    let path: SharedAllowances
    let handler: any PendingRequestHandler
    let pending: PendingDecisions
    let batches = BatchDoor()
    /// Nil if calls cannot wait for their turn, because they would hold up the rest of their batch.
    var turn: Turn?
    let hasLegacyHeaders: Bool
    /// See ``RequestedBucket/isForRepeats``.
    var findsOnlyRepeats: Bool = false
    /// Whether the problem of an unknown rule names similar ones. Finding them can take a millisecond.
    var suggestsRules: Bool = true
    /// The caller's token; nil if it may ask under all rules.
    var limitedToken: AccessToken?
    /// The caller's name, for the history if its call moves a rule to the log.
    var author: String = ""

    /// The maximum for `waitMs`, in nanoseconds. Longer times are shortened to this.
    static let maximumWait: Int64 = 3_600_000_000_000
    /// The maximum number of rules whose names are compared with an unknown one.
    static let maximumNearCandidates = 256

    /// The state of a request after all synchronous steps.
    enum Step {
        case decided(Decision, DecisionAnswer)
        case undecided(PendingRequest, DecisionAnswer)
        /// The request is for several permits.
        case permits(ResolvedCall)
    }

    /// The acquirer for one caller's request. Throws unless the caller may ask under some rules.
    func serving(_ caller: Caller) throws(Problem) -> Acquirer {
        var serving: Acquirer = self
        serving.author = caller.name
        guard let token = caller.token, !token.decides.isAll else { return serving }
        try caller.needSome(.decide)
        serving.limitedToken = token
        return serving
    }

    /// Submits requests to the runtime together, and waits for their answers.
    func decide(all requests: consuming [PendingRequest]) async -> [Call.Answer] {
        for i in requests.indices { path.noteCaller(author, of: requests[i]) }
        return await pending.decide(all: requests, by: handler)
    }

    /// Answers a request. Throws `Problem`, or `CancellationError` if the client has disconnected.
    func respond(to head: some CallHead, _ body: ByteBuffer, client channel: any Channel) async throws -> Response {
        try await finish(
            step(body, by: head.invocation(isUndoable: true), patience: head.patience()), for: head, client: channel)
    }

    /// Does what is left after a step, and returns the answer.
    func finish(_ step: Step, for head: some CallHead, client channel: any Channel) async throws -> Response {
        switch step {
        case .decided(let decision, let answer):
            return answer.response(decision, to: head)
        case .undecided(let request, let answer):
            return answer.response(try await decision(of: request, for: answer, client: channel), to: head)
        case .permits(let call):
            return try await acquire(call, for: head, client: channel)
        }
    }

    /// Waits for the runtime's decision, and for the call's turn.
    func decision(of request: PendingRequest, for answer: DecisionAnswer, client channel: any Channel) async throws
        -> Decision
    {
        let decision: Decision = await decide(all: [request])[0].decision
        if let cause = decision.cause { throw answer.problem(cause) }
        return try await waitForTurn(decision, client: channel)
    }

    /// Takes the tokens of all permits, or none.
    private func acquire(_ resolved: ResolvedCall, for head: some CallHead, client channel: any Channel) async throws
        -> Response
    {
        var answer: Call.Answer = await self.answer(to: try begin(resolved))
        if let cause = answer.decision.cause { throw Acquirer.problem(cause) }
        // Only the repeat of a call without permits can have a turn.
        answer.decision = try await waitForTurn(answer.decision, client: channel)
        return resolved.reply(to: answer).response(to: head)
    }

    /// Decides a call for several permits from the table if possible, without suspension.
    func begin(_ resolved: ResolvedCall) throws(Problem) -> Submission {
        try begin(
            resolved.named(Call(taking: resolved.permits, describesAll: resolved.wantsDetails), in: path.directory))
    }

    func begin(_ checked: CheckedCall) throws(Problem) -> Submission {
        guard let call = checked.call else { return .answered(Call.Answer(.admitted(limit: 0))) }
        return try begin(call)
    }

    /// Submits a call, and waits for its answer.
    func submit(_ call: Call) async throws(Problem) -> Call.Answer { await answer(to: try begin(call)) }

    /// Decides a call from the table if possible, without suspension.
    func begin(_ call: Call) throws(Problem) -> Submission {
        guard let directory = path.directory else { return .answered(Call.Answer(.unavailable(.starting, limit: 0))) }
        do { try directory.checkMoves(by: call.request) } catch { throw .forbidden(error) }
        return path.submit(call, drift: directory.drift, now: path.clock())
    }

    func answer(to submission: Submission) async -> Call.Answer {
        switch submission {
        case .answered(let answer): answer
        case .pending(let request): await decide(all: [request])[0]
        }
    }

    /// Parses the request and decides it from the table if possible, without suspension.
    func step(_ body: ByteBuffer, by invocation: Invocation? = nil, patience: Patience? = nil) throws(Problem) -> Step {
        let bytes = body.readableBytesUInt8Span
        let request: AcquireBody
        do {
            request = try AcquireScanner.scan(bytes)
        } catch {
            throw Acquirer.problem(error)
        }
        if request.ttlMs != nil || request.onExpiry != nil {
            throw .malformed(
                "'\(request.ttlMs == nil ? "onExpiry" : "ttlMs")' is for reservations",
                remedy: "POST it to \(Route.reserve.rawValue)")
        }
        if invocation == nil, request.labels != nil { throw .labelsWithoutKey }
        guard request.permits.isEmpty else {
            var resolved = try ResolvedCall(request, in: bytes) { permit throws(Problem) in
                try part(permit, priority: request.priority, in: bytes)
            }
            try resolved.identify(as: invocation, in: path.directory)
            return .permits(resolved)
        }
        var (bucket, directory, answer) = try resolve(request, priority: request.priority, in: bytes)
        if let waitMs = request.waitMs, bucket.mayWait {
            // `waitMs` replaces the delay that the rule allows.
            bucket.maximumWait = min(waitMs, Acquirer.maximumWait / 1_000_000) * 1_000_000
            answer.bucket = bucket
        } else if bucket.maximumWait > 0, request.waitMs == nil, request.cost > 0 {
            try patience?.check(delay: bucket.maximumWait)
        }
        var note: CallNote?
        let used: Invocation? =
            request.cost > 0 ? invocation?.used(by: directory) { $0.usesAutomaticIDs(bucket) } : nil
        if let used {
            if directory.hasJournal(bucket) { note = used.note(with: request.labels) }
            do { try directory.checkMove(of: bucket, for: .idempotencyKey) } catch { throw .forbidden(error) }
            answer.isRemembered = used.key.isAutomatic
        }
        return step(
            taking: request.cost, key: request.key.bytes(in: bytes), drift: directory.drift, answer: answer, by: used,
            note: note)
    }

    /// Takes tokens of the answer's bucket from the table, or says what to ask its owner.
    @inline(__always)
    func step(
        taking cost: Int64, key: @autoclosure () -> [UInt8], drift: DriftBound, answer: DecisionAnswer,
        by invocation: Invocation? = nil, note: CallNote? = nil
    ) -> Step {
        let call = Call(taking: cost, from: answer.bucket, key: []).made(by: invocation, note: note)
        // The request is admitted at this instant, so the clock must be read after the request has arrived.
        switch path.submit(call, key: key(), drift: drift, now: path.clock()) {
        case .answered(let given): return .decided(given.decision, answer)
        case .pending(let request): return .undecided(request, answer)
        }
    }

    /// Checks one permit. All permits are checked first, so that a request that can never pass takes no tokens.
    func part(_ request: borrowing AcquireBody, priority: Priority, in bytes: Span<UInt8>) throws(Problem)
        -> ResolvedCall.Part
    {
        let (bucket, _, answer) = try resolve(request, priority: priority, in: bytes)
        return ResolvedCall.Part(
            permit: .init(bucket: bucket, key: request.key.bytes(in: bytes), cost: request.cost), answer: answer)
    }

    /// Finds the bucket of a request. Throws if the request is invalid.
    private func resolve(
        _ request: borrowing AcquireBody, priority: Priority, in bytes: Span<UInt8>
    ) throws(Problem) -> (RequestedBucket, RuleDirectory, DecisionAnswer) {
        guard (1...Rule.maximumKeyBytes).contains(request.key.byteCount) else {
            throw .malformed(
                "the key is \(request.key.byteCount) bytes long",
                remedy: "use a key of 1 to \(Rule.maximumKeyBytes) bytes")
        }
        if let limitedToken { try Caller(token: limitedToken).need(.decide(prefix: request.rule.string(in: bytes))) }
        guard let directory = path.directory else {
            throw Acquirer.problem(.starting)
        }
        guard var bucket = Acquirer.bucket(request, in: bytes, directory)?.with(priority) else {
            let name = request.rule.string(in: bytes)
            throw .unknownRule(name, near: suggestsRules ? near(name, in: directory) : [])
        }
        if directory.hasOnlySlots(bucket), !findsOnlyRepeats { throw .onlySlots(request.rule.string(in: bytes)) }
        bucket.isForRepeats = findsOnlyRepeats
        if let plan = request.plan {
            let name: String = plan.string(in: bytes)
            guard let named = directory.bucket(bucket, plan: name) ?? (findsOnlyRepeats ? bucket : nil) else {
                throw .unknownPlan(name, of: directory.rule(of: bucket))
            }
            bucket = named
        }
        bucket.listsLimits = true
        guard !bucket.rejects(request.cost) else {
            throw .neverPasses(
                bucket.isAccount
                    ? "a cost of \(request.cost) is above the \(bucket.terms.tolerance) tokens that the rule "
                        + "admits at a time"
                    : "a cost of \(request.cost) is above the burst of \(bucket.burst) tokens"
                        + (bucket.isPartlyClosed ? " for requests of normal priority" : ""),
                raise: bucket.isAccount ? "the rule's limits" : "the rule's burst")
        }
        let answer = DecisionAnswer(
            rule: directory.ruleName(of: bucket) ?? RuleDirectory.adHocName, bucket: bucket,
            hasLegacyHeaders: hasLegacyHeaders, hasDetails: request.wantsDetails)
        return (bucket, directory, answer)
    }

    private static func bucket(
        _ request: borrowing AcquireBody, in bytes: Span<UInt8>, _ directory: RuleDirectory
    ) -> RequestedBucket? {
        // Most requests have no escapes. Their bytes are hashed without a copy.
        if request.rule.unescaped == nil, request.key.unescaped == nil {
            return directory.bucket(
                rule: bytes.extracting(request.rule.range).bytes, key: bytes.extracting(request.key.range).bytes)
        }
        let rule = request.rule.bytes(in: bytes)
        let key = request.key.bytes(in: bytes)
        return directory.bucket(rule: rule.span.bytes, key: key.span.bytes)
    }

    /// Waits if the request is admitted but its turn has not come. Returns what it is told then.
    private func waitForTurn(_ decision: Decision, client channel: any Channel) async throws -> Decision {
        guard decision.isAllowed, decision.dueIn > 0 else { return decision }
        guard let turn else { throw leaveTurn(of: decision) }
        switch await turn.wait(for: decision, on: path, client: channel) {
        case .come: return decision.atItsTurn
        case .clientGone: throw CancellationError()
        case .serverStopping:
            throw Problem.unavailable("the node is stopping", remedy: "send the request to another node")
        }
    }

    /// Gives up the turn that a repeat in a batch has got from its first call. Returns the problem that says so.
    func leaveTurn(of decision: Decision) -> Problem {
        path.abandon(turn: decision.turnNumber)
        return Patience.needsWait(decision.dueIn, since: Patience.inBatch)
    }

    // MARK: Problems

    static func problem(_ error: ScanError) -> Problem {
        .malformed(
            "body, byte \(error.offset): \(error.message)",
            remedy: "send JSON such as {\"rule\":\"api\",\"key\":\"user:42\",\"cost\":1}")
    }

    static func problem(_ cause: Decision.Cause) -> Problem {
        switch cause {
        case .isolated:
            .unavailable(
                "this node cannot reach the owner of the key or a majority of the nodes",
                remedy: "send the request to another node, or try again; GET /v1/cluster shows who is reachable")
        case .paused: .unavailable(Shortage.pause.detail, remedy: Shortage.pause.remedy)
        case .timeout:
            .unavailable("the cluster did not answer in time, and the tokens may have been spent", remedy: "try again")
        case .overloaded: .overloaded()
        case .journalFull: .full(.journal, name: "journal-full", title: "The journal's outbox is full")
        case .idsFull: .full(.ids, name: "ids-full", title: "The memory for idempotency keys is full")
        case .notUpgraded:
            .unavailable(
                "some nodes run an older version, which cannot do this", remedy: "upgrade all nodes, or ask another way"
            )
        case .starting:
            .unavailable(
                "this node does not know the rules yet: it has just started, or no majority of the nodes is running",
                remedy: "wait until GET /readyz answers 200, or ask another node")
        }
    }

    /// The names of rules that are similar to an unknown one. The number of comparisons is limited, because anybody can
    /// send unknown names.
    private func near(_ name: String, in directory: RuleDirectory) -> [String] {
        let names = directory.rules.lazy.map(\.rule.name).filter((limitedToken?.decides ?? .all).includes(_:))
        let first = name.utf8.first
        let candidates =
            directory.rules.count <= Acquirer.maximumNearCandidates
            ? Array(names) : Array(names.filter { $0.utf8.first == first }.prefix(Acquirer.maximumNearCandidates))
        return NearestName.near(name, among: candidates, limit: 5)
    }
}
