import HTTPTypes
import MillraceAccessTokens

/// The sender of a request, with its permissions.
struct Caller: Sendable {
    /// Nil if the node needs no tokens. Then every caller may do everything.
    let token: AccessToken?
    /// The name shown in the rule history. Without a token, it is unverified.
    let name: String

    /// The header field in which `millrace` sends the user's name.
    static let userField = HTTPField.Name("Millrace-User")!

    init(token: AccessToken) {
        self.token = token
        name = token.name
    }

    /// The caller of a node that needs no tokens.
    init(of head: HTTPRequest) { self.init(user: head.headerFields[Caller.userField]) }

    /// The same by the value of its ``userField``.
    init(user: String?) {
        token = nil
        name = user.map { "user:" + $0.filter { $0.isASCII && !$0.isWhitespace } } ?? ""
    }

    /// Throws unless the caller has this scope.
    func need(_ scope: Scope) throws(Problem) {
        guard let token, !token.allows(scope) else { return }
        throw Caller.refusal(of: token, needed: scope)
    }

    /// Throws unless the caller has this scope for some rules. Which ones it needs is only known later.
    func needSome(_ scope: Scope) throws(Problem) {
        if token?.reach(of: scope).isEmpty == true { try need(scope) }
    }

    /// The rules whose traffic, events and metrics the caller may see.
    var reads: RuleReach { token?.reach(of: .read) ?? .all }

    /// The rules that the caller may list, read and try, and whose history it may see.
    var seesRules: RuleReach { token?.reach(of: .read, .rules(prefix: "")) ?? .all }

    /// The rules whose names an error may suggest.
    var knownRules: RuleReach { token?.knownRules ?? .all }

    /// Throws unless ``seesRules`` has the rules whose names begin so.
    func needToSee(rule: String) throws(Problem) {
        if !seesRules.includes(rule) { try need(.read(prefix: rule)) }
    }

    /// Throws unless ``seesRules`` has any.
    func needToSeeSomeRules() throws(Problem) {
        if seesRules.isEmpty { try need(.read) }
    }

    /// Throws unless the caller may see the state of a rule's keys.
    func needToSeeKeys(ofRule rule: String) throws(Problem) {
        if token?.allowsShowingKeys(ofRule: rule) == false { try need(.read(prefix: rule)) }
    }

    /// Whether the caller may list the keys of a rule, and see who has changed them.
    func seesKeyChanges(ofRule rule: String) -> Bool {
        token.map { $0.allows(.read(prefix: rule)) || $0.allows(.keys(prefix: rule)) } ?? true
    }

    /// Throws unless that is so for this rule.
    func needToListKeys(ofRule rule: String) throws(Problem) {
        if !seesKeyChanges(ofRule: rule) { try need(.read(prefix: rule)) }
    }

    /// Throws unless the caller may change the keys of some rules. Which ones is only known from the request's body.
    func needSomeKeys() throws(Problem) { try needSome(.keys(prefix: "")) }

    /// Throws unless the caller may list the keys of some rules.
    func needSomeKeyChanges() throws(Problem) {
        if token?.reach(of: .read, .keys(prefix: "")).isEmpty == true { try need(.read) }
    }

    private static func refusal(of token: AccessToken, needed: Scope) -> Problem {
        let scope: Scope = needed.nameable
        let scopes = token.scopes.map(\.description).joined(separator: " ")
        // A team that has mistyped a name must not be told to ask for the rights to all rules.
        let remedy: String =
            token.reach(of: needed).isEmpty
            ? "make another token with 'millrace token new NAME --scope \(scope)', and add its line to the file that "
                + "the nodes' setting --tokens names"
            : "stay within the token's prefixes: check the names of the rules, and give a rollback its prefix"
        return Problem(
            status: .forbidden, name: "missing-scope", title: "The token does not allow this",
            detail: "this needs the scope '\(scope)', and the token '\(token.name)' has only '\(scopes)'",
            remedy: remedy, members: [("scope", "\"\(scope)\"")],
            headers: [
                HTTPField(
                    name: .wwwAuthenticate,
                    value: "Bearer realm=\"millrace\", error=\"insufficient_scope\", scope=\"\(scope)\"")
            ])
    }
}
