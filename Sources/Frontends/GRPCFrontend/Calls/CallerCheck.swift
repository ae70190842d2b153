import MillraceAccessTokens
import MillraceEnvoyRateLimit

/// Checks the tokens of one connection's calls. Clients send the same one with each call, so the last valid one is
/// remembered.
struct CallerCheck {
    private let access: PortAccess
    private var valid: (authorization: String, generation: Int)?

    private static let scheme = "bearer "

    init(_ access: PortAccess) { self.access = access }

    /// Throws unless the header field `authorization` has a token that may ask for decisions.
    mutating func check(_ authorization: String?) throws(CallFailure) {
        guard !access.isOpen else { return }
        let generation = access.generation
        if let valid, valid.generation == generation, valid.authorization == authorization { return }
        valid = nil
        guard let authorization, authorization.prefix(CallerCheck.scheme.count).lowercased() == CallerCheck.scheme,
            let token = access.token(authorization.utf8.dropFirst(CallerCheck.scheme.utf8.count))
        else {
            throw CallFailure(
                .unauthenticated,
                "the metadata 'authorization: Bearer …' is missing, or the node does not know its token")
        }
        guard token.allows(.decide) else {
            throw CallFailure(.permissionDenied, "the token '\(token.name)' does not have the scope 'decide'")
        }
        valid = (authorization, generation)
    }
}
