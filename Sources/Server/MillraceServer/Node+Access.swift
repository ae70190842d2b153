import MillraceAccessTokens

/// Who may use the node's ports.
extension Node {
    /// The access to a port that also accepts `password`, from the setting with this name.
    func access(password: String?, setting: String) -> PortAccess {
        PortAccess(tokens: files.tokens?.tokens, password: password, setting: setting)
    }

    /// Who may connect as an embedded client.
    var clientAccess: PortAccess { access(password: options.token, setting: "--token") }

    /// Says why an embedded client with a token is refused. Nil if clients need none.
    var clientRefusal: (@Sendable (String) -> String?)? {
        let access: PortAccess = clientAccess
        guard !access.isOpen else { return nil }
        return { secret in
            guard let token = access.token(secret.utf8) else {
                return
                    "the client's token is missing, or the node does not know it: give the client a token from the nodes' "
                    + "token file, or their --token"
            }
            return token.allows(.decide) ? nil : "the token '\(token.name)' does not have the scope 'decide'"
        }
    }
}
