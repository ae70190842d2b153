import MillraceAccessTokens
import MillraceRESPFrontend
import Testing

@Suite struct ClearingTests {
    @Test func onlyThePrefixInThisDatabaseIsDropped() throws {
        var conversation = Conversation(try TestNode())
        _ = conversation.send("SELECT 1\nINCR a:1\nSELECT 0\nINCR a:1\nSET a:2:3 7 EX 60\nINCR ab:1\nINCR a")
        #expect(conversation.send("MR.CLEAR a:*\nEXISTS a:1 a:2:3\nEXISTS ab:1 a\nmr.clear a:*") == ":2|:0|:2|:0")
        #expect(conversation.send("SELECT 1\nMR.CLEAR a:*") == "+OK|:1")
    }

    @Test(arguments: ["*", "a", "a:", "a*", "a:2:*", "a?:*", "*:*", "\"\""])
    func anotherPatternDropsNothing(pattern: String) throws {
        var conversation = Conversation(try TestNode())
        #expect(
            conversation.send("INCR a:2:3\nMR.CLEAR \(pattern)\nEXISTS a:2:3")
                == ":1|-ERR Millrace can clear only PREFIX:*, with no colon in the prefix|:1")
    }

    @Test func aTransactionClearsOnePrefix() throws {
        var conversation = Conversation(try TestNode())
        let replies: String = conversation.send("INCR a:1\nMULTI\nMR.CLEAR a:*\nMR.CLEAR b:*\nEXEC")
        #expect(replies.hasSuffix("*2|:1|-ERR a transaction can clear only one prefix"))
    }

    @Test func itNeedsALogin() throws {
        var options = RESPServer.Options()
        options.access = PortAccess(
            tokens: ValidTokens(
                try TokenList(TokenList.line(of: AccessToken(name: "r", secret: "r", scopes: [.read])))),
            password: "pw", setting: "--resp-password")
        var conversation = Conversation(try TestNode(), options)
        #expect(conversation.send("AUTH r\nMR.CLEAR a:*").hasSuffix("|-NOAUTH Authentication required."))
        #expect(conversation.send("AUTH pw\nMR.CLEAR a:*") == "+OK|:0")
    }
}
