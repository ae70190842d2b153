import FrontendTestSupport
import MillraceLimiterCore
import MillraceRESPFrontend
import Testing

/// `INCREX`, `GET`, `TTL` and `PTTL`. Unless a test says otherwise, Redis 8.8.0 gives the same replies.
@Suite struct IncrementTests {
    private static let limiter: String = "INCREX k UBOUND 5 EX 60 ENX"

    @Test func aWindowAdmitsItsLimitAndThenEnds() throws {
        let node = try TestNode()
        var conversation = Conversation(node)
        #expect(conversation.send("GET k\nTTL k\nPTTL k") == "$-1|:-2|:-2")
        #expect(conversation.send("INCREX k BYINT 4 UBOUND 5 EX 60 ENX") == "*2|:4|:4")
        node.clock.advance(seconds: 10.500_1)
        #expect(conversation.send("\(Self.limiter)\n\(Self.limiter)") == "*2|:5|:1|*2|:5|:0")
        #expect(conversation.send("GET k\nTTL k\nPTTL k") == "$1|5|:50|:49500")
        node.clock.advance(seconds: 0.001)
        #expect(conversation.send("TTL k") == ":49")
        node.clock.advance(seconds: 50)
        #expect(conversation.send("GET k\n\(Self.limiter)") == "$-1|*2|:1|:1")
    }

    /// Each command is for a key that has used 3 tokens, and expires in 60 seconds. The test's clock shows 1000.
    @Test(arguments: [
        ("ubound 5 ex 90", "4|:1|:90"), ("enx Px 90000 uBound 5", "4|:1|:60"), ("UBOUND 5 EXAT 1020", "4|:1|:20"),
        ("UBOUND 5 PXAT 1020000", "4|:1|:20"), ("UBOUND 5 EXAT 1", "4|:1|:-2"), ("UBOUND 3 EX 90", "3|:0|:60"),
        ("BYINT 9 UBOUND 5 SATURATE EX 90", "5|:2|:90"), ("UBOUND 1 SATURATE EX 90 ENX", "1|:-2|:60"),
        ("BYINT 0", "3|:0|:60"), ("BYINT 0 EX 90", "3|:0|:90"), ("BYINT -2", "1|:-2|:60"),
        ("BYINT -4 LBOUND 0", "3|:0|:60"), ("BYINT -4 LBOUND 0 SATURATE", "0|:-3|:60"),
        ("BYINT 9223372036854775807 UBOUND 1152921504606846976 EX 90", "3|:0|:60"),
        ("BYINT 9223372036854775807 UBOUND 5 EX 90 SATURATE", "5|:2|:90"),
        ("BYINT -9223372036854775808 LBOUND 0 EX 90", "3|:0|:60"),
        ("BYINT -9223372036854775808 LBOUND 0 SATURATE", "0|:-3|:60"),
    ])
    func optionsChangeTheCounterAndItsExpiry(options: String, replies: String) throws {
        var conversation = Conversation(try TestNode())
        _ = conversation.send("INCREX k BYINT 3 UBOUND 5 EX 60")
        #expect(conversation.send("INCREX k \(options)\nTTL k") == "*2|:\(replies)")
    }

    @Test(arguments: [
        ("NX", "syntax error"), ("BYINT", "syntax error"), ("BYINT 1 BYFLOAT 1", "syntax error"),
        ("UBOUND 1 UBOUND 1", "syntax error"), ("SATURATE SATURATE", "syntax error"), ("EX 1 PX 1", "syntax error"),
        ("ENX PERSIST", "syntax error"), ("PERSIST EX 1", "syntax error"), ("EX 0 UBOUND x NX", "syntax error"),
        ("BYINT +1", "Increment is not an integer or out of range"),
        ("BYINT 01 NX", "Increment is not an integer or out of range"),
        ("UBOUND -0 EX 0", "UBOUND is not an integer or out of range"),
        ("UBOUND x LBOUND -", "LBOUND is not an integer or out of range"),
        ("ENX LBOUND 5 UBOUND 2", "LBOUND can't be greater than UBOUND"), ("ENX", "ENX flag requires an expiration"),
        ("EX 1.5", "value is not an integer or out of range"), ("PXAT 0", "invalid expire time in 'increx' command"),
        ("EXAT 9223372036854776", "invalid expire time in 'increx' command"),
        ("PX 9223372036854775807", "invalid expire time in 'increx' command"),
    ])
    func wrongOptionsGetTheErrorsOfRedis(options: String, error: String) throws {
        var conversation = Conversation(try TestNode())
        #expect(conversation.send("INCREX k \(options)") == "-ERR \(error)")
    }

    /// Redis accepts these.
    @Test(arguments: [
        ("", "no UBOUND; write INCREX key UBOUND limit EX seconds ENX"), ("UBOUND 5", "no expiry; write INCREX"),
        ("UBOUND 5 PERSIST", "PERSIST keeps"), ("LBOUND 1 UBOUND 5 EX 1", "LBOUND cannot"),
        ("BYFLOAT 0.5 UBOUND 5 EX 1", "write BYINT"), ("UBOUND -1 EX 1", "0 to 1152921504606846976 tokens"),
        ("UBOUND 1152921504606846977 EX 1", "change UBOUND"), ("UBOUND 5 EX 2000000000", "36 years"),
        ("UBOUND 5 PXAT 9223372036854775807", "2116"),
    ])
    func formsThatAreNoLimiterAreToldWhatToWrite(options: String, advice: String) throws {
        var conversation = Conversation(try TestNode())
        let answer: String = conversation.send("INCREX k \(options)")
        #expect(answer.hasPrefix("-ERR ") && answer.contains(advice), "\(answer)")
        #expect(conversation.session.counts[.submitted] == 0)
    }

    @Test func aBusyKeyIsDecidedFromItsAllowance() throws {
        let node = try TestNode()
        var conversation = Conversation(node)
        try lend(2, to: &conversation, node: node)
        #expect(conversation.send("\(Self.limiter)\n\(Self.limiter)\n\(Self.limiter)") == "*2|:4|:1|*2|:5|:1|*2|:5|:0")
        #expect(conversation.session.counts[.decidedHere] == 3)
    }

    @Test func anAllowanceDoesNotOvertakeAnEarlierRequest() throws {
        let node = try TestNode()
        var conversation = Conversation(node)
        try lend(2, to: &conversation, node: node)
        node.limiter.isHolding = true
        #expect(conversation.send("GET k\n\(Self.limiter)") == "")
        #expect(conversation.session.requests.isEmpty)
        node.limiter.isHolding = false
        #expect(conversation.send("") == "$1|3|*2|:4|:1")
        _ = conversation.send(Self.limiter)
        #expect(conversation.session.counts[.decidedHere] == 1, "nothing is left to overtake")
    }

    @Test func aKeyWithoutRoomLooksUsedUp() throws {
        let node = try TestNode()
        node.limiter.isHolding = true
        var conversation = Conversation(node)
        _ = conversation.send(Self.limiter)
        var decision = Decision.refused(by: .room, wait: .forever, limit: 5)
        decision.account = AccountDetails(limits: [.init(kind: .quota, limit: 5, used: 0, resetAfter: 0, window: 1)])
        _ = conversation.session.decided(conversation.place(conversation.session.requests[0]), decision)
        #expect(conversation.take() == "*2|:5|:0")
    }

    @Test func aReplyHasTheProtocolVersionOfItsCommand() throws {
        var conversation = Conversation(try TestNode())
        let answer: String = conversation.send("GET k\nHELLO 3\nGET k\nRESET")
        #expect(answer.hasPrefix("$-1|%7|") && answer.hasSuffix("|_|+RESET"), "\(answer)")
    }

    @Test func itWorksInTransactionsScriptsAndDatabases() throws {
        var conversation = Conversation(try TestNode())
        let script: String =
            "return redis.call('INCREX', KEYS[1], 'BYINT', ARGV[1], 'LBOUND', 0, 'UBOUND', 5, 'SATURATE', 'EX', 9, 'ENX')"
        #expect(conversation.send(words: ["EVAL", script, "1", "k", "2"]) == "*2|:2|:2")
        #expect(
            conversation.send("MULTI\nSELECT 1\n\(Self.limiter)\nSELECT 0\nGET k\nDEL k\nGET k\nEXEC")
                .hasSuffix("|*6|+OK|*2|:1|:1|+OK|$1|2|:1|$-1"))
        #expect(conversation.send("SELECT 1\nGET k\nDEL k\nGET k") == "+OK|$1|1|:1|$-1")
    }

    @Test(arguments: [
        ("increx", ":-2|*2|+write|+fast|:1|:1|:1"), ("pttl", ":2|*2|+readonly|+fast|:1|:1|:1"),
        ("del", ":-2|*2|+write|+fast|:1|:-1|:1"),
    ])
    func clientsCanFindTheKeys(command: String, description: String) throws {
        var conversation = Conversation(try TestNode())
        #expect(conversation.send("COMMAND INFO \(command)").contains("|\(command)|\(description)|"))
    }

    /// Lets the key `k` use 3 tokens, and puts an allowance for more into the node's table.
    private func lend(_ tokens: Int64, to conversation: inout Conversation, node: TestNode) throws {
        conversation.feed(Array("INCREX k BYINT 3 UBOUND 5 EX 60 ENX\r\n".utf8))
        var account: RequestedBucket = try #require(conversation.session.requests.first).bucket
        account.listsLimits = false
        #expect(conversation.send("") == "*2|:3|:3")
        var answer = AccountAnswer()
        answer.windows = [.init(limit: 5, used: 3, previousUsed: 0, end: 60_000_000_000, length: 1, unit: nil)]
        let view = AccountView(
            of: account, rate: nil, tier: nil, answer: answer, heardAt: node.clock.now)
        node.path.withTable(for: account.id) {
            _ = $0.accounts.replace(.init(view: view, until: ClockTime(ns: .max), tokens: tokens, spent: 0))
        }
    }
}
