import HTTPTypes
import HummingbirdCore
import MillraceAccessTokens
import MillraceLimiterCore
import NIOCore

/// Answers `POST /v1/batch`: many independent calls in one request.
///
/// It waits at the ``BatchDoor``. Then its calls go to the runtime together, so that they share a commit.
struct BatchRoute: Sendable {
    /// What is known of a call before anything is awaited. An answer is nil if the runtime gives it.
    private enum Begun {
        case wrong(Problem)
        /// An acquire for one key.
        case one(DecisionAnswer, Decision?)
        case other(CheckedCall.Wording, Call.Answer?)
        /// It gets the problem unless it turns out to be a repeat.
        indirect case recalled(Begun, otherwise: Problem)
        /// A charge that is too large. Saying by how much takes several steps, in a task of its own.
        case apart
    }

    private var route: CallRoute
    private let loop: any EventLoop
    private let rejections: RejectionCounter

    private var acquirer: Acquirer { route.acquirer }

    init(acquirer: Acquirer, rejections: RejectionCounter) {
        self.rejections = rejections
        let channel: any Channel = rejections.channel
        var hasty: Acquirer = acquirer
        hasty.turn = nil
        (route, loop) = (CallRoute(acquirer: hasty, client: channel), channel.eventLoop)
    }

    /// `body` reads the body of the request.
    func respond(to head: HTTPRequest, body: () async throws -> ByteBuffer) async throws -> Response {
        // Its caller would think that the batch is safe to repeat.
        for field in [HTTPField.Name.idempotencyKey, .call] where head.headerFields.contains(field) {
            throw Problem.malformed(
                "a batch takes no '\(field)'", remedy: "give each call its own 'idempotencyKey' or 'automaticId'")
        }
        if let response = try await passDoor(with: body(), acceptsProblem: head.acceptsProblem) { return response }
        // Its body is freed by now. It waits like the others, or its caller could send the next one at once.
        try await Task.sleep(for: .nanoseconds(BatchDoor.timeout / 2))
        throw Problem.overloaded()
    }

    /// Answers a batch when it is its turn. Returns nil if it cannot even wait for that.
    private func passDoor(with body: ByteBuffer, acceptsProblem: Bool) async throws -> Response? {
        RequestMemory.current?.handOverToDoor()
        let line = BatchLine(of: body, in: acquirer.path.directory, within: acquirer.limitedToken?.decides ?? .all)
        let weight: Int = BatchDoor.weight(of: body)
        let entry: BatchDoor.Entry = await acquirer.batches.enter(weight, in: line.number, on: loop)
        switch entry {
        case .entersAtOnce, .entersLate:
            defer { acquirer.batches.leave(weight, on: loop) }
            if entry == .entersLate, line.asksForTokens, RequestLoop.hangUp?.hasHappened == true {
                throw Problem.overloaded()
            }
            return try await answer(body, acceptsProblem: acceptsProblem)
        case .hasWaitedInVain, .findsNoPlace:
            acquirer.path.overloads.add(1, to: line.rule, in: acquirer.path.directory)
            guard entry == .findsNoPlace else { throw Problem.overloaded() }
            return nil
        }
    }

    private func answer(_ body: ByteBuffer, acceptsProblem: Bool) async throws -> Response {
        var (asked, apart): ([PendingRequest], [JoinedCall]) = ([], [])
        let scanned: BatchScanner.Batch = try BatchScanner.scan(body, acceptsProblem: acceptsProblem)
        if !scanned.released.isEmpty { acquirer.path.release(scanned.released) }
        asked.reserveCapacity(scanned.calls.count)
        var batch: BatchRoute = self
        let calls: [Begun] = scanned.calls.map { call in
            switch call {
            case .failure(let problem): return .wrong(problem)
            case .success(let call):
                do throws(Problem) {
                    if let begun = try batch.begin(call, asking: &asked) { return begun }
                } catch {
                    // A mistyped rule is usually in all calls of a batch.
                    if error.name == "unknown-rule" { batch.route.acquirer.suggestsRules = false }
                    return batch.recall(call, rejectedWith: error, asking: &asked)
                }
                apart.append(call)
                return .apart
            }
        }
        let (decided, responses): ([Call.Answer], [CollectedResponse]) = try await finish(asked, apart)
        let text: ByteBuffer = text(of: calls, decided[...], responses[...], acceptsProblem: acceptsProblem)
        return AdminRoutes.ok(text, type: "application/json")
    }

    /// Asks whether a call that its rule rejects repeats one that an earlier version has let pass.
    private func recall(_ call: JoinedCall, rejectedWith problem: Problem, asking asked: inout [PendingRequest])
        -> Begun
    {
        guard (try? call.mayRepeat(despite: problem)) == true else { return .wrong(problem) }
        var recalling: BatchRoute = self
        recalling.route.acquirer.findsOnlyRepeats = true
        guard let begun = try? recalling.begin(call, asking: &asked) else { return .wrong(problem) }
        return .recalled(begun, otherwise: problem)
    }

    /// Nil if the call is a charge that is too large. Nothing has been spent then, or if it throws.
    private func begin(_ call: JoinedCall, asking asked: inout [PendingRequest]) throws(Problem) -> Begun? {
        guard call.kind == .acquire else {
            guard let checked = try route.check(call.kind, of: call.reservation, call, call.body) else { return nil }
            return .other(checked.wording, answer(to: try acquirer.begin(checked), asking: &asked))
        }
        switch try acquirer.step(call.body, by: call.invocation(isUndoable: true)) {
        case .decided(let decision, let answer): return .one(answer, decision)
        case .undecided(let request, let answer):
            guard request.maximumWait == 0 else {
                throw Patience.needsWait(request.maximumWait, since: Patience.inBatch)
            }
            asked.append(request)
            return .one(answer, nil)
        case .permits(let resolved):
            let wording: CheckedCall.Wording = { answer in
                problem(of: answer.decision).map(Reply.problem) ?? resolved.reply(to: answer)
            }
            return .other(wording, answer(to: try acquirer.begin(resolved), asking: &asked))
        }
    }

    private func answer(to submission: Submission, asking asked: inout [PendingRequest]) -> Call.Answer? {
        switch submission {
        case .answered(let answer): return answer
        case .pending(let request):
            asked.append(request)
            return nil
        }
    }

    private func finish(_ asked: [PendingRequest], _ apart: [JoinedCall]) async throws -> (
        [Call.Answer], [CollectedResponse]
    ) {
        guard !apart.isEmpty else { return (await acquirer.decide(all: asked), []) }
        return try await withThrowingTaskGroup(of: (place: Int, response: CollectedResponse).self) { group in
            for (place, call) in apart.enumerated() { group.addTask { (place, try await response(to: call)) } }
            let decided: [Call.Answer] = await acquirer.decide(all: asked)
            var responses: [(place: Int, response: CollectedResponse)] = []
            for try await next in group { responses.append(next) }
            return (decided, responses.sorted { $0.place < $1.place }.map(\.response))
        }
    }

    private func response(to call: JoinedCall) async throws -> CollectedResponse {
        do {
            return try await CollectedResponse(route.respond(call.kind, of: call.reservation, call, call.body))
        } catch let problem as Problem {
            rejections.note(problem)
            return CollectedResponse(problem)
        }
    }

    private func text(
        of calls: [Begun], _ decided: ArraySlice<Call.Answer>, _ responses: ArraySlice<CollectedResponse>,
        acceptsProblem: Bool
    ) -> ByteBuffer {
        var (decided, responses): (ArraySlice<Call.Answer>, ArraySlice<CollectedResponse>) = (decided, responses)
        var answers = BatchAnswers(count: calls.count)
        for call in calls {
            switch call {
            case .wrong(let problem):
                rejections.note(problem)
                answers.add(CollectedResponse(problem))
            case .apart: answers.add(responses.removeFirst())
            case .one(let answer, let known):
                let decision: Decision = known ?? decided.removeFirst().decision
                if let problem = problem(of: decision) {
                    answers.add(CollectedResponse(problem))
                } else {
                    answer.add(decision, acceptsProblem: acceptsProblem, to: &answers)
                }
            case .other, .recalled:
                let reply: Reply = reply(to: call, &decided)
                if case .problem(let problem) = reply { rejections.note(problem) }
                reply.add(acceptsProblem: acceptsProblem, to: &answers)
            }
        }
        return answers.end()
    }

    /// Takes a call's answer off `decided` if the runtime has given it.
    private func reply(to call: Begun, _ decided: inout ArraySlice<Call.Answer>) -> Reply {
        switch call {
        case .one(let answer, let known):
            let decision: Decision = known ?? decided.removeFirst().decision
            return problem(of: decision).map(Reply.problem) ?? .decision(answer, decision, nil)
        case .other(let wording, let known):
            do { return try wording(known ?? decided.removeFirst()) } catch { return .problem(error) }
        case .recalled(let begun, let problem):
            let reply: Reply = reply(to: begun, &decided)
            return reply.tellsOfRepeat ? reply : .problem(problem)
        case .wrong, .apart: preconditionFailure("a call that was not submitted has no reply")
        }
    }

    /// Nil if an acquire is decided. The repeat of an earlier call may have a turn.
    private func problem(of decision: Decision) -> Problem? {
        if let cause = decision.cause { return Acquirer.problem(cause) }
        return decision.isAllowed && decision.dueIn > 0 ? acquirer.leaveTurn(of: decision) : nil
    }
}
