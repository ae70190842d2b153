import MillraceGRPCMessages
import MillraceLimiterCore
import SwiftProtobuf

/// `Reservations/Reserve`: a ``RateLimitCheck`` that holds its tokens instead of spending them.
struct ReserveExchange: Exchange {
    private var check: RateLimitCheck
    private let id: UInt64
    private var isAbandoned: Bool = false
    private var isCancelled: Bool = false

    /// The identifier of all reservations that match no limit. They hold nothing, so the cluster does not know them.
    static let emptyID: String = "unlimited"

    init(_ message: [UInt8], from address: String, by caller: (any DomainCaller)?, in directory: RuleDirectory)
        throws(CallFailure)
    {
        let call = try ReserveRequest(message: message)
        guard call.amount > 0, !call.descriptors.contains(where: { $0.hasHitsAddend || $0.isNegativeHits }) else {
            throw CallFailure(
                .invalidArgument,
                "reserve an 'amount' of at least 1, and do not set 'hits_addend' or 'is_negative_hits'")
        }
        let asked = (Amount(call.ttl.seconds) * 1_000 + Int64(call.ttl.nanos / 1_000_000)).value
        let ttl = call.hasTtl ? asked : Call.defaultTTL
        guard (1...Call.maximumTTL).contains(ttl) else {
            throw CallFailure(.invalidArgument, "'ttl' is \(ttl) ms: use 1 ms to an hour")
        }
        guard ["", "progress", "all"].contains(call.onExpiry) else {
            throw CallFailure(.invalidArgument, "'on_expiry' is not valid: use progress or all")
        }
        var request = RateLimitRequest()
        (request.domain, request.descriptors) = (call.domain, call.descriptors)
        for i in request.descriptors.indices { request.descriptors[i].hitsAddend.value = call.amount }
        id = .random(in: 1 ... .max)
        let use: RateLimitCheck.Use = .reserve(
            id: id, life: ttl * 1_000_000, address: address, billsProgress: call.onExpiry != "all")
        check = try RateLimitCheck(request, use, by: caller, in: directory)
    }

    private var isOpen: Bool { check.jointDecision?.isAllowed == true && !isCancelled }

    mutating func proceed(on path: SharedAllowances) -> [PendingRequest] {
        guard isAbandoned, isOpen else { return check.proceed(on: path) }
        // Nobody will learn its identifier.
        isCancelled = true
        return [Call(ending: id, actual: 0).request]
    }

    mutating func take(_ answer: Call.Answer, to number: UInt64) { if !isCancelled { check.take(answer, to: number) } }

    mutating func abandon() {
        isAbandoned = true
        check.abandon()
    }

    func reply() throws(CallFailure) -> [UInt8] {
        guard check.jointDecision?.cause != .overloaded else {
            throw CallFailure(
                .resourceExhausted,
                "too many reservations are open, or too many requests are waiting: commit some, or try again later")
        }
        let decided: RateLimitResponse = try check.response()
        var response = ReserveResponse()
        (response.code, response.statuses) = (decided.overallCode, decided.statuses)
        if response.code == .ok { response.reservationID = isOpen ? String(id, radix: 16) : ReserveExchange.emptyID }
        return response.encoded
    }
}
