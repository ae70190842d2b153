import MillraceAccessTokens

/// The boundaries of a node's embedded clients. A client whose token may ask under all rules has none.
struct ClientBoundaries {
    private var byClient: [UInt64: ClientBoundary] = [:]

    subscript(client: UInt64) -> ClientBoundary? { byClient.isEmpty ? nil : byClient[client] }

    /// Gives a client the rules of its token as it is now. Returns whether they have changed.
    @discardableResult
    mutating func set(_ client: UInt64, token secret: String, access: PortAccess) -> Bool {
        let reach: RuleReach = access.isOpen ? .all : access.token(secret.utf8)?.decides ?? RuleReach(prefixes: [])
        guard reach != byClient[client]?.reach ?? .all else { return false }
        byClient[client] = reach.isAll ? nil : byClient.values.first { $0.reach == reach } ?? ClientBoundary(reach)
        return true
    }

    mutating func remove(_ client: UInt64) { byClient[client] = nil }
}
