import MillraceAccessTokens
import MillraceLimiterCore

/// Whether an embedded client may make a request about keys.
enum ClientAuthority: Equatable {
    /// It may, and the history names this author.
    case granted(author: String)
    case refused(reason: String)

    /// Judges by the tokens that are valid now, since the file may have changed after the client's hello.
    init(for request: KeyRequest, by client: (name: String, token: String), access: PortAccess) {
        if access.isOpen {
            self = .granted(author: "client:\(client.name)")
            return
        }
        guard let token: AccessToken = access.token(client.token.utf8) else {
            self = .refused(reason: "the node no longer knows the client's token: give the client a valid one")
            return
        }
        let forbidden: KeyRequest? = request.parts.first { part in
            !(part.isReadOnly ? token.allowsShowingKeys(ofRule: part.rule) : token.allows(.keys(prefix: part.rule)))
        }
        guard let scope = forbidden.map({ Scope.keys(prefix: $0.rule) }) else {
            self = .granted(author: token.name)
            return
        }
        self = .refused(reason: "the token '\(token.name)' does not have the scope '\(scope)': use one that has it")
    }
}
