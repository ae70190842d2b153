import MillraceEnvoyRateLimit
import MillraceGRPCMessages
import MillraceGubernator
import SwiftProtobuf

// The messages of `pb.gubernator.V1`, and what they mean.

extension [GubernatorRequest] {
    /// The requests in the message of `GetRateLimits`.
    init(message: [UInt8]) throws(CallFailure) {
        // An empty request has two bytes, and needs far more memory once it is decoded.
        guard message[...].fields(numbered: 1...1).count <= GubernatorService.maximumRequests,
            case let call = try GubernatorGetRateLimitsReq(message: message),
            call.requests.count <= GubernatorService.maximumRequests
        else { throw CallFailure(.outOfRange, GubernatorService.tooManyRequests) }
        self = call.requests.map { item in
            var request = GubernatorRequest()
            (request.name, request.uniqueKey) = ([UInt8](item.name.utf8), [UInt8](item.uniqueKey.utf8))
            (request.hits, request.limit, request.burst) = (item.hits, item.limit, item.burst)
            request.duration = item.duration
            request.algorithm.rawValue = Int64(item.algorithm.rawValue)
            request.behavior.rawValue = Int64(item.behavior.rawValue)
            return request
        }
    }
}

extension GubernatorGetRateLimitsResp {
    init(_ answers: [GubernatorAnswer]) {
        self.init()
        responses = answers.map { answer in
            var item = GubernatorRateLimitResp()
            item.status = answer.isOverLimit ? .overLimit : .underLimit
            (item.limit, item.remaining, item.resetTime) = (answer.limit, answer.remaining, answer.resetTime)
            item.error = answer.error
            if answer.hasNoRoom { item.metadata = ["noRoom": "true"] }
            return item
        }
    }
}

extension GubernatorHealthCheckResp {
    /// The answer of a node that can decide.
    init(healthyAmong members: Int) {
        self.init()
        (status, peerCount) = ("healthy", Int32(clamping: members))
    }
}
