import MillraceAccessTokens
import MillraceConnections

/// Who may use the node's ports.
extension Node {
    /// Who may use the ports for HTTP and gRPC, and connect as an embedded client.
    var clientAccess: PortAccess {
        PortAccess(tokens: files.tokens?.tokens, password: options.token, setting: "--token").ifOpen(
            password: options.respPassword, setting: "--resp-password")
    }

    /// Who may use the port for Redis clients.
    var respAccess: PortAccess {
        PortAccess(tokens: files.tokens?.tokens, password: options.respPassword, setting: "--resp-password").ifOpen(
            password: options.token, setting: "--token")
    }

    /// Says why an embedded client with a token is refused. Nil if clients need none.
    var clientRefusal: (@Sendable (String) -> String?)? {
        let access: PortAccess = clientAccess
        guard !access.isOpen else { return nil }
        return { [rejectedCalls] secret in
            let token: AccessToken? = access.token(secret.utf8)
            guard token?.decides.isEmpty != false else { return nil }
            let reason: String =
                token?.refusal(lacking: .decide)
                ?? "the client's token is missing, or the node does not know it: give the client a token from the nodes' "
                + "token file, or their --token"
            rejectedCalls.add(.accessToken, at: .clients, .init(error: reason, token: token?.name, address: nil))
            return reason
        }
    }
}
