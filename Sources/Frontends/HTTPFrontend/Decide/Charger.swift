import HTTPTypes
import HummingbirdCore
import MillraceLimiterCore
import NIOCore

/// Answers `POST /v1/charge`: a bucket pays for tokens that were used without asking.
struct Charger: Sendable {
    let acquirer: Acquirer

    func charge(_ body: ByteBuffer, for head: HTTPRequest) async throws -> Response {
        let (resolved, request) = try resolve(body)
        let call = Call(charging: request.cost, to: resolved.permit.bucket, key: resolved.permit.key)
        let decision: Decision = await acquirer.submit(call.idempotent(by: try IdempotencyKey(of: head))).decision
        if decision.outcome == .unavailable { throw Acquirer.problem(decision.cause) }
        // The debt would be too large, or the idempotency key is taken.
        guard decision.isAllowed else { return resolved.answer.response(decision, to: head) }
        var json = JSONText()
        json.object { json in
            json.field("charged", request.cost)
            json.field("limit", decision.limit)
            json.field("remaining", decision.remaining)
            json.field("debtMs", DecisionAnswer.ceiling(decision.debt, 1_000_000))
            json.field("resetAfterMs", DecisionAnswer.ceiling(decision.resetAfter, 1_000_000))
        }
        return AdminRoutes.ok(json).marked(replayed: decision.isReplayed)
    }

    /// Checks the body of a charge, and finds its bucket.
    func resolve(_ body: ByteBuffer) throws(Problem) -> (Acquirer.ResolvedRequest, AcquireBody) {
        let bytes = body.readableBytesUInt8Span
        let request: AcquireBody
        do { request = try AcquireScanner.scan(bytes) } catch { throw Acquirer.problem(error) }
        guard request.permits.isEmpty, request.waitMs == nil, request.ttlMs == nil, request.priority == .normal,
            !request.wantsDetails
        else {
            throw .malformed("a charge has a rule, a key, a cost and a plan", remedy: "omit the other fields")
        }
        guard request.cost > 0 else {
            throw .malformed("a charge of 0 tokens changes nothing", remedy: "charge at least 1")
        }
        // The cost may be above the burst: the bucket goes into debt.
        var look = request
        look.cost = 0
        let resolved = try acquirer.resolve(look, priority: .critical, in: bytes)
        guard !resolved.permit.bucket.rejects(charge: request.cost) else {
            throw Problem(
                status: .unprocessableContent, name: "charge-too-large", title: "The charge is too large",
                detail: resolved.permit.bucket.isAccount
                    ? "no plan of the rule can owe \(request.cost) tokens"
                    : "a bucket can owe at most one hour of refill, or its burst of \(resolved.permit.bucket.burst) tokens",
                remedy: "charge less, or raise the rule's rate")
        }
        return (resolved, request)
    }
}
