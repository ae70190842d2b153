import MillraceGRPCMessages
import MillraceLimiterCore
import SwiftProtobuf

/// `Reservations/Commit`.
struct CommitExchange: Exchange {
    private var unsent: Call?
    /// It has no end unless that is confirmed.
    private var answer = JointAnswer()

    init(_ message: [UInt8]) throws(CallFailure) {
        let request = try CommitRequest(message: message)
        if let id = UInt64(request.reservationID, radix: 16), id != 0 {
            unsent = Call(ending: id, actual: Int64(clamping: request.actualAmount))
        } else {
            let isEmpty: Bool = request.reservationID.utf8.elementsEqual(ReserveExchange.emptyID.utf8)
            answer.end = isEmpty ? .returned(0) : .notOpen
        }
    }

    mutating func proceed(on path: SharedAllowances) -> [PendingRequest] { unsent.take().map { [$0.request] } ?? [] }

    mutating func take(_ answer: Call.Answer, to number: UInt64) { self.answer = answer.joint ?? JointAnswer() }

    /// The reservation ends all the same.
    func abandon() {}

    func reply() throws(CallFailure) -> [UInt8] {
        switch answer.end {
        case .returned(let tokens):
            var response = CommitResponse()
            (response.returned, response.afterFinalBill) = (UInt64(clamping: tokens), answer.isAfterFinalBill)
            return response.encoded
        case .exceeded:
            throw CallFailure(
                .invalidArgument, "more was used than was reserved: all reserved tokens count as used; charge the rest")
        case .notOpen:
            throw CallFailure(
                .notFound, "there is no such open reservation: commit it once, within an hour of its expiry")
        case .wrongLength, .tooManyLabels:
            throw CallFailure(.invalidArgument, "the reservation needs one amount for all its limits")
        case nil: throw CallFailure(.unavailable, "the cluster has not confirmed the commit: try again, at any node")
        }
    }
}
