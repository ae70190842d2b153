import FrontendBudget
package import GRPCMessages
package import LimiterCore
import SwiftProtobuf

/// `millrace.v1.Reservations`. A reservation is a ``RateLimitCheck`` that holds its tokens instead of spending them.
package struct ReservationService: Sendable {
    private let path: DecisionPath
    private let open: OpenReservations

    package init(path: DecisionPath) {
        self.path = path
        open = OpenReservations(path: path)
    }

    /// The check for a call of `Reserve`.
    func check(_ message: [UInt8], from address: String, in directory: RuleDirectory) throws(CallFailure)
        -> RateLimitCheck
    {
        let call = try ReserveRequest(message: message)
        guard call.amount > 0, !call.descriptors.contains(where: { $0.hasHitsAddend || $0.isNegativeHits }) else {
            throw CallFailure(
                .invalidArgument,
                "reserve an 'amount' of at least 1, and do not set 'hits_addend' or 'is_negative_hits'")
        }
        let asked = (Amount(call.ttl.seconds) * 1_000 + Int64(call.ttl.nanos / 1_000_000)).value
        let ttl = call.hasTtl ? asked : OpenReservations.defaultTTL
        guard (1...OpenReservations.maximumTTL).contains(ttl) else {
            throw CallFailure(.invalidArgument, "'ttl' is \(ttl) ms: use 1 ms to an hour")
        }
        var request = RateLimitRequest()
        (request.domain, request.descriptors) = (call.domain, call.descriptors)
        for i in request.descriptors.indices { request.descriptors[i].hitsAddend.value = call.amount }
        var check = try RateLimitCheck(request, in: directory)
        check.reserving = (self, address, ttl * 1_000_000)
        return check
    }

    /// Keeps what an admitted check has gathered, and answers its call.
    func answer(
        _ decided: RateLimitResponse, keeping gathering: Gathering?, from address: String, until deadline: ClockTime
    )
        throws(CallFailure) -> ReserveResponse
    {
        var response = ReserveResponse()
        (response.code, response.statuses) = (decided.overallCode, decided.statuses)
        guard decided.overallCode == .ok else { return response }
        guard let id = open.add(gathering?.reserveAll(until: deadline) ?? [], from: address, until: deadline) else {
            throw CallFailure(
                .resourceExhausted,
                "too many reservations are open at this node: commit some, or ask another node")
        }
        response.reservationID = id
        return response
    }

    /// Answers a call of `Commit`.
    package func commit(_ message: [UInt8]) throws(CallFailure) -> CommitResponse {
        let request = try CommitRequest(message: message)
        let (actual, now) = (Int64(clamping: request.actualAmount), path.clock())
        let ends = open.take(request.reservationID)?.map { $0.end(actual: actual, on: path, now: now) }
        guard let ends, !ends.contains(.expired) else {
            throw CallFailure(
                .notFound, "there is no such open reservation: commit it once, in time, and at the node that made it")
        }
        guard !ends.contains(.exceeded) else {
            throw CallFailure(
                .invalidArgument, "more was used than was reserved: all reserved tokens count as used; charge the rest")
        }
        var response = CommitResponse()
        for case .returned(let tokens) in ends { response.returned = max(response.returned, UInt64(tokens)) }
        return response
    }
}
