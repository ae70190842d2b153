import MillraceAccessTokens
import MillraceConnections
import MillraceEnvoyRateLimit
import NIOCore

/// Checks the tokens of one connection's calls. Clients send the same one with each call, so the last valid one is
/// remembered.
struct CallerCheck {
    private let access: PortAccess
    private let rejected: RejectedCalls
    private var valid: (authorization: String?, generation: Int, caller: Caller)?

    private static let scheme = "bearer "

    init(_ access: PortAccess, rejected: RejectedCalls) { (self.access, self.rejected) = (access, rejected) }

    /// Throws, and counts the call as rejected, unless the header field `authorization` has a token that may call the
    /// method.
    mutating func caller(of method: Method, with authorization: String?, at address: @autoclosure () -> SocketAddress?)
        throws(CallFailure) -> Caller
    {
        let known: Caller? = identify(authorization, at: address)
        do throws(CallFailure) {
            guard let known else {
                throw CallFailure(
                    .unauthenticated,
                    "the metadata 'authorization: Bearer …' is missing, or the node does not know its token")
            }
            try known.authorize(method)
            return known
        } catch {
            (known ?? Caller(token: nil, address: address(), rejected: rejected)).note(error)
            throw error
        }
    }

    private mutating func identify(_ authorization: String?, at address: () -> SocketAddress?) -> Caller? {
        let generation = access.generation
        if let valid, access.isOpen || valid.generation == generation && valid.authorization == authorization {
            return valid.caller
        }
        valid = nil
        let token: AccessToken? = authorization.flatMap { text in
            guard text.prefix(CallerCheck.scheme.count).lowercased() == CallerCheck.scheme else { return nil }
            return access.token(text.utf8.dropFirst(CallerCheck.scheme.utf8.count))
        }
        guard token != nil || access.isOpen else { return nil }
        let caller = Caller(token: token, address: address(), rejected: rejected)
        valid = (token == nil ? nil : authorization, generation, caller)
        return caller
    }
}
