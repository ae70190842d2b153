import MillraceAccessTokens
import MillraceConnections
import MillraceDescriptors
import MillraceEnvoyRateLimit
import MillraceGubernator
import NIOCore

/// The sender of a call: what its token allows, and where its rejected calls are counted.
final class Caller: DomainCaller, Sendable {
    /// Nil if the node needs no token, or the call has no valid one.
    private let token: AccessToken?
    private let address: SocketAddress?
    private let rejected: RejectedCalls

    init(token: AccessToken?, address: SocketAddress?, rejected: RejectedCalls) {
        (self.token, self.address, self.rejected) = (token, address, rejected)
    }

    /// The name shown in the rule history.
    var name: String { token?.name ?? "" }

    /// Throws unless it may call the method for some rules. Gubernator's keys belong to no rule.
    func authorize(_ method: Method) throws(CallFailure) {
        guard let token, method == .getRateLimits ? !token.decides.isAll : token.decides.isEmpty else { return }
        throw CallFailure(.permissionDenied, token.refusal(lacking: .decide))
    }

    func authorize(domain: String) throws(CallFailure) {
        guard let token, !token.decides.isAll, case let rules = Domain.ruleNamePrefix(of: domain),
            !token.decides.includes(rules)
        else { return }
        throw CallFailure(.permissionDenied, token.refusal(lacking: .decide(prefix: rules)))
    }

    func noteUnknown(_ error: String) { note(.unknownRule, error) }

    /// Counts a failed call if the caller is to blame.
    func note(_ failure: CallFailure) {
        switch failure.code {
        case .unauthenticated, .permissionDenied: note(.accessToken, failure.message)
        case .invalidArgument, .outOfRange, .unimplemented: note(.invalidInput, failure.message)
        case .deadlineExceeded, .notFound, .resourceExhausted, .unavailable: break
        }
    }

    /// Counts the invalid requests of a call.
    func note(_ answers: [GubernatorAnswer]) {
        for answer in answers where answer.isInvalid { note(.invalidInput, answer.error) }
    }

    private func note(_ reason: RejectedCalls.Reason, _ error: String) {
        rejected.add(reason, at: .grpc, .init(error: error, token: token?.name, address: address?.ipAddress))
    }
}
