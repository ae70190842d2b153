import MillraceAccessTokens
import Testing

@Suite struct PortAccessTests {
    @Test("The password that all applications share is only for deciding, and has no name")
    func sharedPassword() throws {
        let access = PortAccess(password: "s3cret", setting: "--token")
        let token = try #require(access.token("s3cret".utf8))
        #expect(token.scopes == [.decide])
        #expect(access.token("s3cret".utf8, name: "--token") == nil)
        #expect(access.token("s3cre".utf8) == nil)
        #expect(access.isValid(token))
        #expect(!PortAccess(password: "other", setting: "--token").isValid(token))
    }

    @Test("Without tokens and without a password the port is open")
    func open() {
        #expect(PortAccess.open.isOpen)
        #expect(PortAccess(password: nil, setting: "--token").isOpen)
    }

    @Test func anotherPortsPasswordCountsOnlyWhereNothingElseDoes() throws {
        func accepts(_ access: PortAccess) -> Bool {
            access.ifOpen(password: "other", setting: "--resp-password").token("other".utf8) != nil
        }
        #expect(accepts(.open) && PortAccess.open.ifOpen(password: nil, setting: "--resp-password").isOpen)
        #expect(!accepts(PortAccess(password: "own", setting: "--token")))
        #expect(!accepts(PortAccess(tokens: ValidTokens(try TokenList("")))))
        #expect(PortAccess.open.token("x".utf8) == nil)
    }

    @Test("A token that is removed, or loses a scope, is not valid any more")
    func replaced() throws {
        let token = AccessToken(name: "web", secret: "x", scopes: [.decide, .read])
        let line = TokenList.line(of: token)
        let tokens = ValidTokens(try TokenList(line))
        let access = PortAccess(tokens: tokens)
        #expect(access.isValid(token) && access.generation == 0)
        tokens.replace(with: try TokenList(line.replacing(" read", with: "")))
        #expect(access.generation == 1 && !access.isValid(token))
        #expect(access.token("x".utf8)?.scopes == [.decide])
        tokens.replace(with: try TokenList(""))
        #expect(access.token("x".utf8) == nil && !access.isOpen)
    }
}
