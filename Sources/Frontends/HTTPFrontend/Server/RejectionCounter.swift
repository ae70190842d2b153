import HTTPTypes
import MillraceConnections
import NIOCore

/// Counts the rejected calls of one request.
struct RejectionCounter: Sendable {
    let calls: RejectedCalls
    /// The name of the request's token; nil if it has no valid one.
    let token: String?
    let channel: any Channel

    /// Counts the call if its caller is to blame.
    func note(_ problem: Problem) {
        if let reason = problem.reasonOfRejection { note(reason, problem.detail) }
    }

    func note(_ reason: RejectedCalls.Reason, _ error: String) {
        calls.add(reason, at: .http, .init(error: error, token: token, address: channel.remoteAddress?.ipAddress))
    }
}

extension Problem {
    /// Nil for a verdict, for what a proxy's visitor can cause, and for the node's own trouble.
    fileprivate var reasonOfRejection: RejectedCalls.Reason? {
        switch name {
        case "unknown-rule": .unknownRule
        case "unauthorized", "missing-scope": .accessToken
        // A proxy gets status 500 for these.
        case "invalid-chain", "only-slots": .invalidInput
        // The commit has counted.
        case "actual-above-reserved": nil
        default:
            [.badRequest, .methodNotAllowed, .contentTooLarge, .unprocessableContent].contains(status)
                ? .invalidInput : nil
        }
    }
}
