import FrontendTestSupport
import MillraceAccounts
import MillraceBasics
import MillraceLimiterCore
import MillraceLimiterModel
import MillraceRESPFrontend
import TestSupport
import Testing

@Suite struct PlainCommandTests {
    @Test(arguments: Tier.sample(UInt64(1)...200, first: 3))
    func randomPipelinesFollowTheModel(seed: UInt64) throws {
        let node = try TestNode()
        var conversation = Conversation(node)
        var (model, commands, random) = (CounterModel(), CounterCommands(seed: seed), SplitMix64(seed: seed))
        for _ in 0..<200 {
            // An odd millisecond each time keeps the clock off the moments at which keys end.
            let seconds: Int64 = random.chance(oneIn: 10) ? random.within(1...CounterCommands.longestLife / 2) : 2
            node.clock.advance(seconds * 1_000_000_000 + 3_000_000)
            let now: Int64 = node.clock.now.ns / 1_000_000
            let all: [[String]] = (0...random.below(8)).map { _ in commands.next(now: now / 1_000) }
            var lines: [String] = all.map { $0.joined(separator: " ") }
            var expected: [String] = all.map { model.reply(to: $0, at: now) }
            if random.chance(oneIn: 4) {
                lines = ["MULTI"] + lines + ["EXEC"]
                expected = ["+OK"] + all.map { _ in "+QUEUED" } + ["*\(all.count)"] + expected
            }
            let replies: String = conversation.send(lines.joined(separator: "\n"))
            try #require(replies == expected.joined(separator: "|"), "\(lines)")
        }
    }

    @Test func aKeyLivesThroughItsLastMillisecond() throws {
        var conversation = Conversation(try TestNode())
        #expect(conversation.send("SET k 1 PX 100") == "+OK")
        conversation.node.clock.advance(seconds: 0.1)
        #expect(conversation.send("INCR k\nPTTL k") == ":2|:0")
        conversation.node.clock.advance(seconds: 0.001)
        #expect(conversation.send("INCR k\nPTTL k") == ":1|:-1")
    }

    @Test(arguments: ["SET k a", "SETEX k 5 1.5", "SETNX k 01"])
    func otherValuesAreRefused(command: String) throws {
        var conversation = Conversation(try TestNode())
        let replies: String = conversation.send("SET k 7\n\(command)\nGET k")
        #expect(replies.hasPrefix("+OK|-ERR Millrace is no cache") && replies.hasSuffix("|$1|7"))
    }

    @Test func databasesAndProtocolsApplyFromTheirPlaceOn() throws {
        var conversation = Conversation(try TestNode())
        let replies: String = conversation.send("INCR k\nSELECT 1\nGET k\nHELLO 3\nGET k\nSELECT 0\nINCR k")
        #expect(replies.hasPrefix(":1|+OK|$-1|%7|") && replies.hasSuffix("|_|+OK|:2"))
    }

    @Test(arguments: [0, 1])
    func aTransactionIsOneListUpToItsLimit(excess: Int) throws {
        var options = RESPServer.Options()
        options.maximumWaiting = 1
        var conversation = Conversation(try TestNode(), options)
        let count: Int = Transaction.maximumKeys - 4 + excess
        _ = conversation.send(
            "MULTI\nINCREX k UBOUND 1 EX 9\nDEL k\nSET k x\nPING\n" + String(repeating: "INCR k\n", count: count))
        conversation.feed(Array("EXEC\r\n".utf8))
        let commands: [PlainCommand]? = conversation.session.takePlainCommands()
        #expect(commands?.count == (excess == 0 ? count + 2 : nil))
        if let commands { conversation.session.answered(conversation.node.limiter.execute(commands)) }
        #expect(conversation.send("").hasSuffix(excess == 0 ? "|:\(count)" : "keys at most; split it"))
    }

    @Test func aConnectionHasOneListUnderWay() throws {
        var conversation = Conversation(try TestNode())
        conversation.feed(Array(String(repeating: "INCR k\r\n", count: 1_025).utf8))
        #expect(conversation.session.takePlainCommands()?.count == 1_024)
        conversation.feed([])
        #expect(conversation.session.takePlainCommands() == nil)
        conversation.session.answered(.unavailable(.timeout))
        let replies: String = conversation.send("")
        #expect(replies.ranges(of: "-CLUSTERDOWN").count == 1_024 && replies.hasSuffix("|:1"))
    }
}
