import HTTPTypes
import MillraceLimiterCore
import NIOCore

/// Answers `POST /v1/undo`: a caller takes back its own acquire or reservation.
struct Undoer: Sendable {
    let acquirer: Acquirer

    func undo(_ body: ByteBuffer, for head: some CallHead) throws(Problem) -> CheckedCall {
        let invocation: Invocation? = try head.invocation(isUndoable: true)
        guard let invocation, let attempt = invocation.attempt else {
            throw .malformed(
                "the undo lacks '\(invocation == nil ? HTTPField.Name.idempotencyKey : .attempt)'",
                remedy: "send 'Idempotency-Key' and 'Millrace-Attempt' with the call, and the same two with its undo, "
                    + "or else 'Millrace-Call' with both")
        }
        var resolved: ResolvedCall = try resolve(body)
        try resolved.identify(as: invocation, in: acquirer.path.directory)
        // Its call has not used the id either.
        guard let used = resolved.invocation else {
            return CheckedCall(nil) { _ in .json(ByteBuffer(string: Undoer.json(.unknown)), isReplayed: false) }
        }
        let call = Call(undoing: resolved.permits, key: used.key, attempt: attempt)
        return CheckedCall(resolved.named(call, in: acquirer.path.directory)) { answer throws(Problem) in
            if answer.decision.isConflict { throw .reusedKey }
            guard let outcome = answer.joint?.undo else { throw .unconfirmed("the undo", cause: answer.decision.cause) }
            return .json(ByteBuffer(string: Undoer.json(outcome)), isReplayed: false)
        }
    }

    /// Finds the buckets of a call. Its rule may have changed since, so any plan and cost will do.
    private func resolve(_ body: ByteBuffer) throws(Problem) -> ResolvedCall {
        let bytes = body.readableBytesUInt8Span
        let request: AcquireBody
        do { request = try AcquireScanner.scan(bytes) } catch { throw Acquirer.problem(error) }
        let isReservation: Bool = request.ttlMs != nil || request.onExpiry != nil
        if isReservation { _ = try Reserver.checkedTTL(of: request) }
        let resolved = try ResolvedCall(request, in: bytes) { permit throws(Problem) in
            if isReservation, permit.cost == 0 { throw Reserver.holdsNothing }
            var look: AcquireBody = permit
            (look.cost, look.plan) = (0, nil)
            var part: ResolvedCall.Part = try acquirer.part(look, priority: request.priority, in: bytes)
            part.permit.cost = permit.cost
            return part
        }
        guard resolved.permits.contains(where: { $0.cost > 0 }) else {
            throw .malformed("a cost of 0 counts nothing", remedy: "send the body of the call that you take back")
        }
        return resolved
    }

    private static func json(_ outcome: UndoOutcome) -> String {
        func kept(_ reason: String) -> String { #"{"outcome":"kept","reason":"\#(reason)"}"# }
        return switch outcome {
        case .undone: #"{"outcome":"undone"}"#
        case .unknown: #"{"outcome":"unknown"}"#
        case .replayed: kept("replayed")
        case .committed: kept("committed")
        case .reset: kept("reset")
        case .final: kept("final")
        case .tooLate: kept("too-late")
        }
    }
}
