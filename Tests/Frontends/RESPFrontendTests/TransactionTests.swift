import MillraceAccessTokens
import MillraceRESPFrontend
import TestSupport
import Testing

@Suite struct TransactionTests {
    private static let aborted = "-EXECABORT Transaction discarded because of previous errors."
    /// The reply to the first request for a key of one token.
    private static let admitted = "*5|:0|:1|:0|:-1|:60"

    @Test func execReturnsAllRepliesInOrder() throws {
        var conversation = Conversation(try TestNode())
        #expect(
            conversation.send("MULTI\nCL.THROTTLE k 0 1 60\nPING\nCL.THROTTLE k 0 1 60\nCL.THROTTLE k x 1 60")
                == "+OK|+QUEUED|+QUEUED|+QUEUED|+QUEUED")
        #expect(conversation.session.counts[.submitted] == 0)
        #expect(
            conversation.send("EXEC\nPING")
                == "*4|\(Self.admitted)|+PONG|*5|:1|:1|:0|:60|:60|-ERR Couldn't parse as integer: x|+PONG")
        #expect(conversation.session.heldBytes == 0)
    }

    @Test(arguments: [
        ("DISCARD", "+OK"), ("RESET", "+RESET"), ("LPUSH k v\nPING\nEXEC", "+QUEUED|" + aborted),
        ("CL.THROTTLE k\nEXEC", aborted), ("SUBSCRIBE a\nEXEC", aborted), ("WATCH k\nEXEC", aborted),
    ])
    func aTransactionThatIsNotExecutedTakesNothing(ending: String, answer: String) throws {
        var conversation = Conversation(try TestNode())
        #expect(conversation.send("MULTI\nCL.THROTTLE k 0 1 60\n\(ending)").hasSuffix(answer))
        #expect(conversation.send("CL.THROTTLE k 0 1 60") == Self.admitted)
    }

    @Test(arguments: [
        ("EXEC", "-ERR EXEC without MULTI"), ("DISCARD", "-ERR DISCARD without MULTI"), ("MULTI\nEXEC", "+OK|*0"),
        ("MULTI\nMULTI\nPING\nEXEC", "+OK|-ERR MULTI calls can not be nested|+QUEUED|*1|+PONG"),
        ("MULTI\nQUIT\nEXEC", "+OK|+OK"), ("MULTI\nPOST / HTTP/1.1\nPING\nEXEC", "+OK"),
        ("CL.THROTTLE k 0 1 60\nMULTI\nPING\nEXEC", admitted + "|+OK|+QUEUED|*1|+PONG"),
    ])
    func answers(commands: String, answer: String) throws {
        var conversation = Conversation(try TestNode())
        #expect(conversation.send(commands) == answer)
    }

    @Test("A transaction may be longer than the queue of replies, and is completed when the node stops")
    func longTransaction() throws {
        var options = RESPServer.Options()
        options.maximumWaiting = 4
        let node = try TestNode()
        var conversation = Conversation(node, options)
        _ = conversation.send("MULTI\n" + (0..<50).map { "CL.THROTTLE k\($0) 0 1 60" }.joined(separator: "\n"))
        conversation.feed(Array("EXEC\r\nPING\r\n".utf8))
        #expect(conversation.session.requests.count == 4)
        conversation.session.end()
        #expect(conversation.send("") == "*50" + String(repeating: "|" + Self.admitted, count: 50))
        #expect(conversation.session.isSettled == true)
    }

    @Test(arguments: [false, true])
    func aTransactionHasAMaximumLength(isAbove: Bool) throws {
        var conversation = Conversation(try TestNode())
        let command = "CLIENT SETNAME n".padded(to: 8_190)
        #expect(conversation.send("MULTI") == "+OK")
        for _ in 0..<Transaction.maximumBytes / 8_192 { #expect(conversation.send(command) == "+QUEUED") }
        #expect(conversation.session.heldBytes == Transaction.maximumBytes, "the node's budget sees it")
        if isAbove {
            #expect(conversation.send("PING").hasPrefix("-ERR a transaction may have at most 1048576 bytes"))
            #expect(conversation.session.heldBytes == 0)
        }
        #expect(conversation.send("EXEC").hasPrefix(isAbove ? Self.aborted : "*128|+OK|"))
    }

    @Test(arguments: ["MULTI", "SUBSCRIBE +switch-master"])
    func aRevokedTokenEndsAConnectionThatCannotLogIn(command: String) throws {
        func list(_ name: String) throws -> TokenList {
            try TokenList(TokenList.line(of: AccessToken(name: name, secret: name, scopes: [.decide])))
        }
        let tokens = ValidTokens(try list("web"))
        var options = RESPServer.Options()
        options.access = PortAccess(tokens: tokens, password: nil, setting: "--resp-password")
        var conversation = Conversation(try TestNode(), options)
        #expect(!conversation.send("AUTH web\n\(command)").contains("|-"))
        tokens.replace(with: try list("other"))
        #expect(conversation.send("PING") == "")
        #expect(conversation.session.isEnding == true)
    }

    @Test("A long transaction is answered over a socket", .inRealTime)
    func overASocket() async throws {
        let server = try await RunningServer(try TestNode()) { $0.maximumWaiting = 16 }
        let client = try await TestClient(server.address)
        try await client.send("MULTI\r\n" + (0..<500).map { "CL.THROTTLE k\($0) 0 1 60\r\n" }.joined() + "EXEC\r\n")
        try await client.closeOutput()
        #expect(
            await client.receiveToEnd() == "+OK\r\n" + String(repeating: "+QUEUED\r\n", count: 500) + "*500\r\n"
                + String(repeating: "*5\r\n:0\r\n:1\r\n:0\r\n:-1\r\n:60\r\n", count: 500))
        await server.stop()
    }
}

extension String {
    fileprivate func padded(to length: Int) -> String { self + String(repeating: " ", count: length - count) }
}
