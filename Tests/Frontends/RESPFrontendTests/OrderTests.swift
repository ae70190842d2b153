import FrontendTestSupport
import MillraceBasics
import MillraceLimiterCore
import MillraceRESPFrontend
import TestSupport
import Testing

@Suite struct OrderTests {
    @Test func aDelayedReplyCountsItsTimesFromItsTurn() throws {
        let node = try TestNode()
        node.limiter.isHolding = true
        var conversation = Conversation(node)
        _ = conversation.send("MR.ACQUIRE slow k")
        let place = conversation.place(conversation.session.requests[0])
        let decision = Decision.admitted(limit: 1, resetAfter: 9_000_000_000, dueIn: 6_000_000_000)
        _ = conversation.session.decided(place, decision)
        conversation.session.due(place)
        #expect(conversation.take() == "*5|:0|:1|:0|:-1|:3")
    }

    @Test func repliesWaitForTheirTurn() throws {
        let node = try TestNode()
        node.limiter.isHolding = true
        node.lend(key: "lent", limit: try Limit(tokens: 100, per: 1_000_000_000, burst: 100), tokens: 10)
        var conversation = Conversation(node)
        let answer = conversation.send(
            "PING 0\nCL.THROTTLE a 0 1 1\nPING 1\nCL.THROTTLE lent 99 100 1\nCL.THROTTLE b 1 1 1\nNOPE\n"
                + "CL.THROTTLE c 2 1 1"
        )
        #expect(answer == "$1|0", "replies before the first one that waits are sent")
        let requests = conversation.session.requests
        #expect(requests.map(\.bucket.burst) == [1, 2, 3])
        for i in [2, 1] {
            _ = conversation.session.decided(conversation.place(requests[i]), node.limiter.decide(requests[i]))
            #expect(conversation.take() == "")
        }
        _ = conversation.session.decided(conversation.place(requests[0]), node.limiter.decide(requests[0]))
        #expect(
            conversation.take() == "*5|:0|:1|:0|:-1|:1|$1|1|*5|:0|:100|:99|:-1|:1|*5|:0|:2|:1|:-1|:1"
                + "|-ERR unknown command 'NOPE'; Millrace limits rates and is no cache, and COMMAND LIST shows its "
                + "commands|*5|:0|:3|:2|:-1|:1")
        #expect(conversation.send("PING") == "+PONG", "the queue is empty again")
    }

    @Test(
        "A request waits for an earlier one to its key that has another cost or limit",
        arguments: ["99 10 86400 0", "99 10 86400 50", "199 10 86400 60"], [false, true])
    func differentRequestsKeepTheirOrder(second: String, isTransaction: Bool) throws {
        let node = try TestNode()
        node.limiter.isHolding = true
        var conversation = Conversation(node)
        let commands: String = ["k 99 10 86400 60", "k 99 10 86400 60", "other \(second)", "k \(second)"]
            .map { "CL.THROTTLE \($0)\n" }.joined()
        _ = conversation.send(isTransaction ? "MULTI\n\(commands)EXEC" : commands)
        let first = conversation.takeRequests()
        try #require(first.count == 3, "equal requests and other keys do not wait")
        var later: [PendingRequest] = []
        for (i, request) in first.enumerated() {
            _ = conversation.session.decided(conversation.place(request), node.limiter.decide(request))
            conversation.feed([])
            later += conversation.takeRequests()
            #expect(later.count == min(i, 1))
        }
        let last = try #require(later.first)
        _ = conversation.session.decided(conversation.place(last), node.limiter.decide(last))
        let replies: Int = conversation.take().count { $0 == "*" }
        #expect(replies == 4)
        #expect(conversation.session.isSettled == true)
    }

    @Test func anAdmissionIsAnsweredWhenItIsDue() throws {
        let node = try TestNode()
        node.limiter.isHolding = true
        var conversation = Conversation(node)
        #expect(conversation.send("MR.ACQUIRE slow k\nMR.ACQUIRE slow k\nPING") == "")
        let requests = conversation.session.requests
        #expect(requests.map(\.maximumWait) == [1_000_000_000, 1_000_000_000])
        #expect(conversation.session.decided(conversation.place(requests[0]), node.limiter.decide(requests[0])) == 0)
        #expect(conversation.take() == "*5|:0|:1|:0|:-1|:1")
        #expect(
            conversation.session.decided(conversation.place(requests[1]), node.limiter.decide(requests[1]))
                == 50_000_000)
        #expect(conversation.take() == "")
        conversation.session.due(conversation.place(requests[1]))
        #expect(conversation.take() == "*5|:0|:1|:0|:-1|:1|+PONG")
    }

    /// A client that loses its memory may wait for as many replies as it can.
    @Test(arguments: 0...3)
    func anEvictionNeedsNoRoomForItsError(waiting: Int) throws {
        let node = try TestNode()
        node.limiter.isHolding = true
        var options = RESPServer.Options()
        options.maximumWaiting = 3
        var conversation = Conversation(node, options)
        let answer = conversation.send(
            Array(repeating: "CL.THROTTLE a 0 1 1", count: waiting).joined(separator: "\n"))
        #expect(answer == "")
        conversation.session.requests = []
        conversation.session.evict()
        #expect(conversation.session.isEnding == true)
        #expect(conversation.take().hasPrefix("-ERR this node is short of memory") == (waiting == 0))
    }

    @Test(arguments: 0..<20)
    func anyOrderOfDecisionsGivesTheOrderOfCommands(seed: UInt64) throws {
        var random = SplitMix64(seed: seed)
        let node = try TestNode()
        node.limiter.isHolding = true
        var options = RESPServer.Options()
        options.maximumWaiting = 1 + random.below(20)
        var conversation = Conversation(node, options)
        var commands = ""
        var expected: [String] = []
        for i in 0..<200 {
            if random.below(2) == 0 {
                commands += "PING \(i)\r\n"
                expected.append("$\("\(i)".count)|\(i)")
            } else {
                commands += "CL.THROTTLE k\(i) \(i) 1000 1\r\n"
                expected.append("*5|:0|:\(i + 1)|:\(i)|:-1|:1")
            }
        }
        conversation.feed(Array(commands.utf8))
        var answers: [String] = []
        var open: [PendingRequest] = []
        var steps = 0
        while steps < 10_000, conversation.unreadCount > 0 || !conversation.session.isSettled || !open.isEmpty {
            steps += 1
            open += conversation.session.requests
            conversation.session.requests = []
            #expect(open.count <= options.maximumWaiting)
            if !open.isEmpty {
                let request = open.remove(at: random.below(open.count))
                _ = conversation.session.decided(conversation.place(request), node.limiter.decide(request))
            }
            let answer = conversation.take()
            if !answer.isEmpty { answers.append(answer) }
            conversation.feed([])
        }
        answers.append(conversation.take())
        #expect(
            answers.filter { !$0.isEmpty }.joined(separator: "|") == expected.joined(separator: "|"), "seed \(seed)")
    }

    // MARK: Limits

    @Test func commandsAreNotReadWhileTooManyRepliesWait() throws {
        let node = try TestNode()
        node.limiter.isHolding = true
        var options = RESPServer.Options()
        options.maximumWaiting = 3
        var conversation = Conversation(node, options)
        #expect(conversation.send("CL.THROTTLE a 0 1 1\nPING\nCL.THROTTLE b 0 1 1") == "")
        #expect(conversation.session.isBlocked == true)
        #expect(conversation.unreadCount == 0)
        #expect(conversation.send("PING last") == "")
        #expect(conversation.unreadCount == 11, "one more command is not consumed")
        let requests = conversation.session.requests
        _ = conversation.session.decided(conversation.place(requests[0]), node.limiter.decide(requests[0]))
        #expect(conversation.take() == "*5|:0|:1|:0|:-1|:1|+PONG")
        conversation.feed([])
        #expect(conversation.unreadCount == 0)
        _ = conversation.session.decided(conversation.place(requests[1]), node.limiter.decide(requests[1]))
        #expect(conversation.take() == "*5|:0|:1|:0|:-1|:1|$4|last")
    }

    @Test func commandsAreNotReadWhileTooManyBytesWait() throws {
        var options = RESPServer.Options()
        options.maximumOutput = 14
        var conversation = Conversation(try TestNode(), options)
        conversation.feed(Array("PING\r\nPING\r\nPING\r\n".utf8))
        #expect(conversation.unreadCount == 6)
        #expect(conversation.take() == "+PONG|+PONG")
        conversation.feed([])
        #expect(conversation.take() == "+PONG")
    }

    @Test func repliesThatWaitCountAsOutput() throws {
        let node = try TestNode()
        node.limiter.isHolding = true
        var options = RESPServer.Options()
        options.maximumOutput = 14
        var conversation = Conversation(node, options)
        conversation.feed(Array("CL.THROTTLE a 0 1 1\r\nPING\r\nPING\r\nPING\r\n".utf8))
        #expect(conversation.unreadCount == 6)
        let request = try #require(conversation.session.requests.first)
        _ = conversation.session.decided(conversation.place(request), node.limiter.decide(request))
        #expect(conversation.take() == "*5|:0|:1|:0|:-1|:1|+PONG|+PONG")
    }

    // MARK: Ending

    @Test func quitIsAnsweredLast() throws {
        let node = try TestNode()
        node.limiter.isHolding = true
        var conversation = Conversation(node)
        #expect(conversation.send("CL.THROTTLE a 0 1 1\nQUIT\nPING") == "")
        #expect(conversation.session.isEnding == true)
        let requests = conversation.session.requests
        conversation.session.requests = []
        #expect(conversation.session.isSettled == false)
        _ = conversation.session.decided(conversation.place(requests[0]), node.limiter.decide(requests[0]))
        #expect(conversation.take() == "*5|:0|:1|:0|:-1|:1|+OK")
        #expect(conversation.session.isSettled == true)
    }

    @Test func malformedInputGetsOneErrorAndEndsTheSession() throws {
        var conversation = Conversation(try TestNode())
        #expect(conversation.send("PING\n*1\n$-5\nPING\n*x") == "+PONG|-ERR Protocol error: invalid bulk length")
        #expect(conversation.session.isEnding == true)
        #expect(conversation.session.counts[.protocolErrors] == 1)
    }
}
