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
        guard let scope = request.parts.lazy.compactMap({ ClientAuthority.missingScope(of: token, for: $0) }).first
        else {
            self = .granted(author: token.name)
            return
        }
        self = .refused(reason: token.refusal(lacking: scope) + ": use one that has it")
    }

    private static func missingScope(of token: AccessToken, for part: KeyRequest) -> Scope? {
        if part.isReadOnly { return token.allowsShowingKeys(ofRule: part.rule) ? nil : .keys(prefix: part.rule) }
        let scope: Scope =
            part.items.allSatisfy { $0.action == .reset } ? .reset(prefix: part.rule) : .keys(prefix: part.rule)
        return token.allows(scope) ? nil : scope
    }
}
