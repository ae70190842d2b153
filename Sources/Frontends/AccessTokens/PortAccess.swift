import MillraceBasics

/// Who may use a port: holders of a token from the token file, those who know the port's own password, or everybody.
public struct PortAccess: Sendable {
    private let tokens: ValidTokens?
    /// `--token` or `--resp-password`, which all applications share. It has only the scope `decide`.
    private let shared: AccessToken?

    /// Lets everybody in, and lets them do everything.
    public static let open = PortAccess(tokens: nil)

    /// Checks the tokens of a file, if there is one.
    public init(tokens: ValidTokens?) {
        self.tokens = tokens
        shared = nil
    }

    /// Also accepts the password that this setting of the node names, if it has one.
    public init(tokens: ValidTokens? = nil, password: String?, setting: String) {
        self.tokens = tokens
        shared = password.map { AccessToken(name: setting, secret: $0, scopes: [.decide]) }
    }

    /// The same access, unless it lets everybody in. Then it asks for another port's password, if there is one: an
    /// operator who has set a password does not expect a way around it.
    public func ifOpen(password: String?, setting: String) -> PortAccess {
        isOpen ? PortAccess(password: password, setting: setting) : self
    }

    /// Whether callers need no token.
    public var isOpen: Bool { tokens == nil && shared == nil }

    /// See ``ValidTokens/generation``.
    public var generation: Int { tokens?.generation ?? 0 }

    /// The token with this secret; nil if there is none. If the caller gives a name, it must be the token's.
    public func token(_ secret: some Collection<UInt8>, name: String? = nil) -> AccessToken? {
        let hash = AccessToken.hash(secret)
        if let shared, name == nil, hash.isSameSecret(as: shared.hash) { return shared }
        return tokens?.current.token(hash: hash, name: name)
    }

    /// Whether a token that was accepted earlier is still valid, with the same scopes.
    public func isValid(_ token: AccessToken) -> Bool {
        token == shared || tokens?.current.contains(token) == true
    }
}
