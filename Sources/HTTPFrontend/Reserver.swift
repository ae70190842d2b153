import HTTPTypes
import HummingbirdCore
import LimiterCore
import NIOCore
import Synchronization

/// Makes, commits and cancels reservations. The node holds the tokens until it learns how many were used.
final class Reserver: Sendable {
    private struct State {
        var open: [UInt64: Reservation] = [:]
        /// The identifiers of open reservations, by the second in which their time ends.
        var ending: [Int64: Set<UInt64>] = [:]
        /// No open reservation ends before this second.
        var nextSecond: Int64 = 0
        var generator = SystemRandomNumberGenerator()

        private static func second(of time: ClockTime) -> Int64 { time.ns / 1_000_000_000 }

        /// Returns the identifier of a new reservation; nil if there are too many.
        mutating func add(_ reservation: Reservation) -> UInt64? {
            guard open.count < Reserver.maximumOpen else { return nil }
            var id = generator.next()
            while open[id] != nil { id = generator.next() }
            open[id] = reservation
            let second = State.second(of: reservation.deadline)
            ending[second, default: []].insert(id)
            nextSecond = open.count == 1 ? second : min(nextSecond, second)
            return id
        }

        mutating func take(_ id: UInt64) -> Reservation? {
            guard let reservation = open.removeValue(forKey: id) else { return nil }
            let second = State.second(of: reservation.deadline)
            ending[second]?.remove(id)
            if ending[second]?.isEmpty == true { ending[second] = nil }
            return reservation
        }

        /// Takes all reservations whose time ended before the current second.
        mutating func takeExpired(now: ClockTime) -> [Reservation] {
            var expired: [Reservation] = []
            while !open.isEmpty, nextSecond < State.second(of: now) {
                expired += (ending.removeValue(forKey: nextSecond) ?? []).compactMap { open.removeValue(forKey: $0) }
                nextSecond += 1
            }
            return expired
        }
    }

    private let acquirer: Acquirer
    private let state = Mutex(State())

    /// The maximum number of open reservations.
    static let maximumOpen = 65_536
    /// The maximum for `ttlMs`, in milliseconds: an hour.
    static let maximumTTL: Int64 = 3_600_000
    /// The time limit of requests without `ttlMs`, in milliseconds.
    static let defaultTTL: Int64 = 60_000

    init(acquirer: Acquirer) { self.acquirer = acquirer }

    /// The number of open reservations.
    var count: Int { state.withLock { $0.open.count } }

    // MARK: Reserving

    /// Makes a reservation. Throws `Problem`.
    func reserve(_ body: ByteBuffer, for head: HTTPRequest) async throws -> Response {
        let (wish, ttl) = try wish(body)
        let path = acquirer.path
        expire(now: path.clock())
        let gathering = await acquirer.gather([wish.permit], drift: wish.drift)
        let now = path.clock()
        let (decision, reservation) = gathering.reserve(until: now + ttl * 1_000_000, on: path, now: now)
        if decision.outcome == .unavailable { throw Acquirer.problem(decision.cause) }
        guard let reservation else { return wish.answer.response(decision, to: head) }
        let id = state.withLock { $0.add(reservation) }
        guard let id else {
            _ = reservation.end(actual: 0, on: path, now: path.clock())
            throw Problem.unavailable(
                "\(Reserver.maximumOpen) reservations are open at this node",
                remedy: "commit or cancel some, or send the request to another node")
        }
        return wish.answer.response(decision, to: head, reservation: String(id, radix: 16))
    }

    private func wish(_ body: ByteBuffer) throws(Problem) -> (Acquirer.Wish, ttl: Int64) {
        let bytes = body.readableBytesUInt8Span
        let request: AcquireBody
        do { request = try AcquireScanner.scan(bytes) } catch { throw Acquirer.problem(error) }
        guard request.permits.isEmpty, request.waitMs == nil else {
            throw .malformed(
                "a reservation has a rule, a key, a cost and a ttlMs", remedy: "omit 'permits' and 'waitMs'")
        }
        guard request.cost > 0 else {
            throw .malformed("a reservation of 0 tokens holds nothing", remedy: "reserve at least 1")
        }
        let ttl = request.ttlMs ?? Reserver.defaultTTL
        guard (1...Reserver.maximumTTL).contains(ttl) else {
            throw .malformed("'ttlMs' is \(ttl)", remedy: "use 1 to \(Reserver.maximumTTL) milliseconds")
        }
        return (try acquirer.wish(request, priority: request.priority, in: bytes), ttl)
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
        expire(now: path.clock())
        let reservation = UInt64(id, radix: 16).flatMap { number in
            state.withLock { $0.take(number) }
        }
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

    /// Ends expired reservations, within a second after their time. All their tokens count as used.
    private func expire(now: ClockTime) {
        let expired = state.withLock { $0.takeExpired(now: now) }
        for reservation in expired { reservation.expire(on: acquirer.path, now: now) }
    }
}
