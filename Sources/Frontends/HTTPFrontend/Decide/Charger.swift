import HTTPTypes
import HummingbirdCore
import MillraceLimiterCore
import NIOCore

/// Answers `POST /v1/charge`: a bucket pays for tokens that were used without asking.
struct Charger: Sendable {
    let acquirer: Acquirer

    func charge(_ body: ByteBuffer, for head: HTTPRequest) async throws -> Response {
        let (resolved, request) = try resolve(body)
        let (bucket, key): (RequestedBucket, [UInt8]) = (resolved.permit.bucket, resolved.permit.key)
        // A charge of 0 only looks at the key. So does one that no plan can owe, to learn the bound of the key's plan.
        let isRejected: Bool = bucket.rejects(charge: request.cost)
        let call: Call =
            request.cost == 0 || isRejected
            ? Call(taking: 0, from: bucket, key: key) : Call(charging: request.cost, to: bucket, key: key)
        var decision: Decision = try await acquirer.submit(call.idempotent(by: IdempotencyKey(of: head))).decision
        if decision.outcome == .unavailable { throw Acquirer.problem(decision.cause) }
        let largest: Int64 = min(decision.account?.largestCharge ?? .max, bucket.terms.largestCharge)
        // `Acquirer.answer` asks whether a call that throws is a repeat. The log has said so already for any other.
        if isRejected { throw Charger.problem(request.cost, above: largest) }
        if request.cost > largest, !decision.isAllowed, !decision.isConflict {
            return Charger.problem(request.cost, above: largest).response
        }
        if request.cost == 0 { decision.dueIn = Charger.debtOfRate(by: decision, at: bucket) }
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
        // The cost may be above the burst: the bucket goes into debt.
        var look = request
        look.cost = 0
        let resolved = try acquirer.resolve(look, priority: .critical, in: bytes)
        let bucket: RequestedBucket = resolved.permit.bucket
        if !bucket.isAccount, bucket.rejects(charge: request.cost) {
            throw Charger.problem(request.cost, above: bucket.terms.largestCharge)
        }
        return (resolved, request)
    }

    /// How long the key's rate is in debt, in nanoseconds.
    private static func debtOfRate(by look: Decision, at bucket: RequestedBucket) -> Int64 {
        let rate: LimitStanding? =
            bucket.isAccount ? look.account?.limits.first { $0.kind == .rate } : LimitStanding(rate: bucket, look)
        return rate.map { max(0, $0.usage - $0.window) } ?? 0
    }

    private static func problem(_ cost: Int64, above largest: Int64) -> Problem {
        Problem(
            status: .unprocessableContent, name: "charge-too-large", title: "The charge is too large",
            detail: "a charge of \(cost) is above the \(largest) tokens that this key can pay and owe together",
            remedy: "charge less, or raise the key's rate: it can owe an hour of refill, or its burst if that is more")
    }
}
