import HTTPTypes
import HummingbirdCore
import MillraceLimiterCore
import NIOCore

/// Answers `POST /v1/batch`: many independent calls in one request.
///
/// Its calls go to the runtime together, so that they share a commit. One that its rule rejects may still repeat an
/// earlier call, so it runs beside them in the code that answers its own request.
struct BatchRoute: Sendable {
    /// What is known of a call before anything is awaited. An answer is nil if the runtime gives it.
    private enum Begun {
        case wrong(Problem)
        /// An acquire for one key.
        case one(DecisionAnswer, Decision?)
        case other(CheckedCall.Wording, Call.Answer?)
        case apart
    }

    private var route: CallRoute

    private var acquirer: Acquirer { route.acquirer }

    init(acquirer: Acquirer, client channel: any Channel) {
        var hasty: Acquirer = acquirer
        hasty.turn = nil
        route = CallRoute(acquirer: hasty, client: channel)
    }

    func respond(to head: HTTPRequest, _ body: ByteBuffer) async throws -> Response {
        // Its caller would think that the batch is safe to repeat.
        for field in [HTTPField.Name.idempotencyKey, .call] where head.headerFields.contains(field) {
            throw Problem.malformed(
                "a batch takes no '\(field)'", remedy: "give each call its own 'idempotencyKey' or 'automaticId'")
        }
        let acceptsProblem: Bool = head.acceptsProblem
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
                    guard error.status == .unprocessableContent else { return .wrong(error) }
                }
                apart.append(call)
                return .apart
            }
        }
        let (decided, responses): ([Call.Answer], [CollectedResponse]) = try await finish(asked, apart)
        let text: ByteBuffer = text(of: calls, decided[...], responses[...], acceptsProblem: acceptsProblem)
        return AdminRoutes.ok(text, type: "application/json")
    }

    /// Nil if the call is a charge that is too large, or may wait. Nothing has been spent then, or if it throws.
    private func begin(_ call: JoinedCall, asking asked: inout [PendingRequest]) throws(Problem) -> Begun? {
        guard call.kind == .acquire else {
            guard let checked = try route.check(call.kind, of: call.reservation, call, call.body) else { return nil }
            return .other(checked.wording, answer(to: try acquirer.begin(checked), asking: &asked))
        }
        switch try acquirer.step(call.body, by: call.invocation(isUndoable: true)) {
        case .decided(let decision, let answer): return .one(answer, decision)
        case .undecided(let request, let answer):
            guard request.maximumWait == 0 else { return nil }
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
        guard !apart.isEmpty else { return (await acquirer.pending.decide(all: asked, by: acquirer.handler), []) }
        return try await withThrowingTaskGroup(of: (place: Int, response: CollectedResponse).self) { group in
            for (place, call) in apart.enumerated() { group.addTask { (place, try await response(to: call)) } }
            let decided: [Call.Answer] = await acquirer.pending.decide(all: asked, by: acquirer.handler)
            var responses: [(place: Int, response: CollectedResponse)] = []
            for try await next in group { responses.append(next) }
            return (decided, responses.sorted { $0.place < $1.place }.map(\.response))
        }
    }

    private func response(to call: JoinedCall) async throws -> CollectedResponse {
        do {
            return try await CollectedResponse(route.respond(call.kind, of: call.reservation, call, call.body))
        } catch let problem as Problem {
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
            case .wrong(let problem): answers.add(CollectedResponse(problem))
            case .apart: answers.add(responses.removeFirst())
            case .one(let answer, let known):
                let decision: Decision = known ?? decided.removeFirst().decision
                if let problem = problem(of: decision) {
                    answers.add(CollectedResponse(problem))
                } else {
                    answer.add(decision, acceptsProblem: acceptsProblem, to: &answers)
                }
            case .other(let wording, let known):
                let reply: Reply
                do { reply = try wording(known ?? decided.removeFirst()) } catch { reply = .problem(error) }
                reply.add(acceptsProblem: acceptsProblem, to: &answers)
            }
        }
        return answers.end()
    }

    /// Nil if an acquire is decided. The repeat of an earlier call may have a turn.
    private func problem(of decision: Decision) -> Problem? {
        if let cause = decision.cause { return Acquirer.problem(cause) }
        return decision.isAllowed && decision.dueIn > 0 ? acquirer.leaveTurn(of: decision) : nil
    }
}
