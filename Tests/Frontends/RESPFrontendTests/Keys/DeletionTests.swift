import FrontendTestSupport
import MillraceLimiterCore
import MillraceRESPFrontend
import Testing

@Suite struct DeletionTests {
    @Test(arguments: ["DEL", "UNLINK"])
    func itResetsKeysAndCountsThoseThatExisted(command: String) throws {
        var conversation = Conversation(try TestNode())
        let taking: String =
            "CL.THROTTLE a 0 1 60\nGCRA b 0 1 60\nINCREX b UBOUND 1 EX 60 ENX\nINCREX c UBOUND 1 EX 60 ENX"
        let first: String = conversation.send(taking)
        #expect(conversation.send("\(command) a b none a c") == ":3")
        #expect(conversation.send("\(command) a b c") == ":0")
        #expect(conversation.send(taking) == first)
        #expect(conversation.session.counts[.strayDecisions] == 0)
    }

    @Test func itLeavesTheKeysOfRules() throws {
        var conversation = Conversation(try TestNode())
        #expect(conversation.send("MR.ACQUIRE vip k\nDEL k\nMR.ACQUIRE vip k").hasSuffix("|:0|*5|:1|:1|:0|:1|:1"))
    }

    @Test func itWaitsForEarlierRequestsAndHoldsBackLaterOnes() throws {
        let node = try TestNode()
        node.limiter.isHolding = true
        var conversation = Conversation(node)
        #expect(conversation.send("CL.THROTTLE k 0 1 60\nDEL k\nCL.THROTTLE k 0 1 60") == "")
        for expected: [Purpose] in [[.take], [.reset], [.take]] {
            #expect(conversation.executePlainCommands() == (expected == [.reset]))
            let requests: [PendingRequest] = conversation.takeRequests()
            #expect(requests.map(\.purpose) == expected)
            for request in requests.reversed() {
                #expect(conversation.session.requests.isEmpty)
                _ = conversation.session.decided(conversation.place(request), node.limiter.decide(request))
                conversation.feed([])
            }
        }
        #expect(conversation.take() == "*5|:0|:1|:0|:-1|:60|:1|*5|:0|:1|:0|:-1|:60")
    }

    @Test func itNeedsOnlyOnePlaceForReplies() throws {
        var options = RESPServer.Options()
        options.maximumWaiting = 1
        var conversation = Conversation(try TestNode(), options)
        let keys: String = (1...63).map(String.init).joined(separator: " ")
        #expect(conversation.send("INCREX 63 UBOUND 1 EX 60\nDEL \(keys)\nPING") == "*2|:1|:1|:1|+PONG")
    }

    @Test func aResetThatIsNotConfirmedIsAnError() throws {
        let node = try TestNode()
        node.limiter.isHolding = true
        var conversation = Conversation(node)
        #expect(conversation.send("DEL k j") == "")
        _ = conversation.executePlainCommands()
        let places: [UInt32] = conversation.takeRequests().map { conversation.place($0) }
        for _ in 0..<2 { _ = conversation.session.decided(places[1], .unavailable(.timeout, limit: 1)) }
        #expect(conversation.take() == "", "a repeated decision does not stand for the other reset")
        _ = conversation.session.decided(places[0], Decision.admitted(limit: 1, resetAfter: 1))
        #expect(conversation.take().hasPrefix("-CLUSTERDOWN "))
        #expect(conversation.send("PING") == "+PONG")
    }

    @Test func aKeyThatIsTooLongResetsNothing() throws {
        var conversation = Conversation(try TestNode())
        let long = String(repeating: "k", count: Rule.maximumKeyBytes + 1)
        #expect(conversation.send(words: ["DEL", "a", long]).hasPrefix("-ERR the key is"))
        #expect(conversation.session.counts[.submitted] == 0)
    }
}
