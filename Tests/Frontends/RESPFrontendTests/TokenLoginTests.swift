import MillraceAccessTokens
import MillraceRESPFrontend
import Testing

@Suite struct TokenLoginTests {
    private static let web = AccessToken(name: "web", secret: "w3b", scopes: [.decide])
    private static let reader = AccessToken(name: "reader", secret: "r", scopes: [.read])

    private static func list(_ tokens: AccessToken...) throws -> TokenList {
        try TokenList(tokens.map(TokenList.line(of:)).joined(separator: "\n"))
    }

    private static func conversation(_ tokens: ValidTokens) throws -> Conversation {
        var options = RESPServer.Options()
        options.access = PortAccess(tokens: tokens, password: "shared", setting: "--resp-password")
        return Conversation(try TestNode(), options)
    }

    @Test(
        "Clients log in with a token, with or without its name",
        arguments: [
            ("AUTH web w3b", "+OK"), ("AUTH w3b", "+OK"), ("AUTH default w3b", "+OK"), ("AUTH shared", "+OK"),
            ("AUTH default shared", "+OK"), ("AUTH web shared", "-WRONGPASS"), ("AUTH reader w3b", "-WRONGPASS"),
            ("AUTH web x", "-WRONGPASS"),
            ("AUTH reader r", "-NOPERM the token 'reader' does not have the scope 'decide'"),
            ("HELLO 3 AUTH web w3b", "%7"), ("HELLO 3 AUTH web x", "-WRONGPASS"),
        ])
    func logins(command: String, answer: String) throws {
        var conversation = try Self.conversation(ValidTokens(Self.list(Self.web, Self.reader)))
        #expect(conversation.send("PING") == "-NOAUTH Authentication required.")
        #expect(conversation.send(command).hasPrefix(answer))
        let isIn = !answer.hasPrefix("-")
        #expect(conversation.send("PING") == (isIn ? "+PONG" : "-NOAUTH Authentication required."))
    }

    @Test("A client is logged out when its token is removed, and the others are not")
    func removedToken() throws {
        let tokens = ValidTokens(try Self.list(Self.web, Self.reader))
        var web = try Self.conversation(tokens)
        var shared = try Self.conversation(tokens)
        #expect(web.send("AUTH web w3b\nPING") == "+OK|+PONG")
        #expect(shared.send("AUTH shared\nPING") == "+OK|+PONG")
        tokens.replace(with: try Self.list(Self.web))
        #expect(web.send("PING") == "+PONG")
        tokens.replace(with: try Self.list(Self.reader))
        #expect(web.send("PING") == "-NOAUTH Authentication required.")
        #expect(shared.send("PING") == "+PONG")
    }
}
