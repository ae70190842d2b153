import HTTPTypes
import HummingbirdCore
import MillraceLimiterCore
import NIOCore

/// Makes, commits and cancels reservations. The cluster holds the tokens until it learns how many were used.
struct Reserver: Sendable {
    let acquirer: Acquirer

    // MARK: Reserving

    /// Makes a reservation. Throws `Problem`.
    func reserve(_ body: ByteBuffer, for head: HTTPRequest, from address: String) async throws -> Response {
        let (resolved, ttl) = try resolve(body)
        let id: UInt64 = .random(in: 1 ... .max)
        let call = Call(reserving: [resolved.permit], id: id, life: ttl * 1_000_000, from: address)
        let answer: Call.Answer = try await acquirer.submit(call.idempotent(by: IdempotencyKey(of: head)))
        let decision: Decision = answer.decision
        if decision.cause == .overloaded {
            throw Problem.unavailable(
                "too many reservations are open, too many requests are waiting at this node, or the memory for "
                    + "idempotency keys is full",
                remedy: "commit or cancel some, or try again later")
        }
        if decision.outcome == .unavailable { throw Acquirer.problem(decision.cause) }
        return resolved.answer.response(
            decision, to: head,
            reservation: decision.isAllowed ? String(answer.joint?.reservation ?? id, radix: 16) : nil)
    }

    /// Checks the body of a reservation, and finds its bucket.
    func resolve(_ body: ByteBuffer) throws(Problem) -> (Acquirer.ResolvedRequest, ttl: Int64) {
        let bytes = body.readableBytesUInt8Span
        let request: AcquireBody
        do { request = try AcquireScanner.scan(bytes) } catch { throw Acquirer.problem(error) }
        guard request.permits.isEmpty, request.waitMs == nil else {
            throw .malformed(
                "a reservation has a rule, a key, a cost, a plan and a ttlMs", remedy: "omit 'permits' and 'waitMs'")
        }
        guard request.cost > 0 else {
            throw .malformed("a reservation of 0 tokens holds nothing", remedy: "reserve at least 1")
        }
        let ttl = request.ttlMs ?? Call.defaultTTL
        guard (1...Call.maximumTTL).contains(ttl) else {
            throw .malformed("'ttlMs' is \(ttl)", remedy: "use 1 to \(Call.maximumTTL) milliseconds")
        }
        return (try acquirer.resolve(request, priority: request.priority, in: bytes), ttl)
    }

    // MARK: Settling

    /// Ends a reservation of which `actual` tokens were used. The others go back.
    func commit(_ id: String, _ body: ByteBuffer, for head: HTTPRequest) async throws(Problem) -> Response {
        let actual: Int64
        do { actual = try AcquireScanner.scanActual(body.readableBytesUInt8Span) } catch {
            throw Acquirer.problem(error)
        }
        return try await settle(id, actual: actual, for: head)
    }

    func cancel(_ id: String, for head: HTTPRequest) async throws(Problem) -> Response {
        try await settle(id, actual: 0, for: head)
    }

    private func end(_ id: String, actual: Int64, once key: IdempotencyKey?) async throws(Problem) -> (
        JointAnswer?, isReplayed: Bool
    ) {
        guard let number = UInt64(id, radix: 16), number != 0 else { return (JointAnswer(end: .notOpen), false) }
        let answer: Call.Answer = try await acquirer.submit(Call(ending: number, actual: actual).idempotent(by: key))
        if answer.decision.isConflict { throw .reusedKey }
        return (answer.joint, answer.decision.isReplayed)
    }

    private func settle(_ id: String, actual: Int64, for head: HTTPRequest) async throws(Problem) -> Response {
        let returned: Int64
        let (answer, isReplayed) = try await end(id, actual: actual, once: IdempotencyKey(of: head))
        switch answer?.end {
        case .returned(let tokens): returned = tokens
        case .exceeded(let cost):
            throw Problem(
                status: .unprocessableContent, name: "actual-above-reserved", title: "More was used than was reserved",
                detail: "\(actual) tokens were used of \(cost) reserved; all \(cost) count as used",
                remedy:
                    "POST the rest to \(Route.charge.rawValue), and reserve the most that the work can cost: what is "
                    + "not used goes back",
                headers: isReplayed ? [HTTPField(name: IdempotencyKey.replayedName, value: "true")] : [])
        case .notOpen:
            throw Problem(
                status: .notFound, name: "no-open-reservation", title: "There is no such open reservation",
                detail: "'\(String(id.prefix(40)))' has been settled, has expired, or was never made",
                remedy: "settle a reservation once, and in time; an expired one counts as used")
        case nil:
            throw .unavailable(
                "the cluster has not confirmed the end of the reservation",
                remedy: "try again, at any node: a reservation ends only once")
        }
        var json = JSONText()
        json.object { json in
            json.field("committed", actual)
            json.field("returned", returned)
            if answer?.isAfterFinalBill == true { json.field("afterFinalBill", true) }
        }
        return AdminRoutes.ok(json).marked(replayed: isReplayed)
    }
}
