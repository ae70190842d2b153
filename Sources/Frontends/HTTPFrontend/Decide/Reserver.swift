import FrontendBudget
import HTTPTypes
import HummingbirdCore
import LimiterCore
import NIOCore

/// Makes, commits and cancels reservations. The node holds the tokens until it learns how many were used.
final class Reserver: Sendable {
    private let acquirer: Acquirer
    private let open: OpenReservations

    init(acquirer: Acquirer) {
        self.acquirer = acquirer
        open = OpenReservations(path: acquirer.path)
    }

    /// The number of open reservations.
    var count: Int { open.count }

    // MARK: Reserving

    /// Makes a reservation. Throws `Problem`.
    func reserve(_ body: ByteBuffer, for head: HTTPRequest, from address: String) async throws -> Response {
        let (resolved, ttl) = try resolve(body)
        let path = acquirer.path
        let gathering = await acquirer.gather([resolved.permit.forReservation], drift: resolved.drift)
        let now = path.clock()
        let (decision, reservation) = gathering.reserve(until: now + ttl * 1_000_000, on: path, now: now)
        if decision.outcome == .unavailable { throw Acquirer.problem(decision.cause) }
        guard let reservation else { return resolved.answer.response(decision, to: head) }
        guard let id = open.add([reservation], from: address, until: reservation.deadline) else {
            throw Problem.unavailable(
                "too many reservations are open at this node",
                remedy: "commit or cancel some, or send the request to another node")
        }
        return resolved.answer.response(decision, to: head, reservation: id)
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
        let ttl = request.ttlMs ?? OpenReservations.defaultTTL
        guard (1...OpenReservations.maximumTTL).contains(ttl) else {
            throw .malformed("'ttlMs' is \(ttl)", remedy: "use 1 to \(OpenReservations.maximumTTL) milliseconds")
        }
        return (try acquirer.resolve(request, priority: request.priority, in: bytes), ttl)
    }

    // MARK: Settling

    /// Ends a reservation of which `actual` tokens were used. The others return to this node's allowances.
    func commit(_ id: String, _ body: ByteBuffer) throws(Problem) -> Response {
        let actual: Int64
        do { actual = try AcquireScanner.scanActual(body.readableBytesUInt8Span) } catch {
            throw Acquirer.problem(error)
        }
        return try settle(id, actual: actual)
    }

    func cancel(_ id: String) throws(Problem) -> Response { try settle(id, actual: 0) }

    private func settle(_ id: String, actual: Int64) throws(Problem) -> Response {
        let path = acquirer.path
        let reservation = open.take(id)?.first
        let returned: Int64
        switch reservation?.end(actual: actual, on: path, now: path.clock()) {
        case .returned(let tokens): returned = tokens
        case .exceeded:
            let cost = reservation?.cost ?? 0
            throw Problem(
                status: .unprocessableContent, name: "actual-above-reserved", title: "More was used than was reserved",
                detail: "\(actual) tokens were used of \(cost) reserved; all \(cost) count as used",
                remedy:
                    "POST the rest to \(Route.charge.rawValue), and reserve the most that the work can cost: what is "
                    + "not used goes back")
        case .expired, nil:
            throw Problem(
                status: .notFound, name: "no-open-reservation", title: "There is no such open reservation",
                detail: "'\(String(id.prefix(40)))' has been settled, has expired, or was made at another node",
                remedy:
                    "settle a reservation once, in time, and at the node that made it; an expired one counts as used")
        }
        var json = JSONText()
        json.object { json in
            json.field("committed", actual)
            json.field("returned", returned)
        }
        var fields = HTTPFields()
        fields.append(HTTPField(name: .contentType, value: "application/json"))
        return Response(status: .ok, headers: fields, body: ResponseBody(byteBuffer: json.buffer))
    }
}
