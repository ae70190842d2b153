import FrontendTestSupport
import MillraceConnections
import MillraceLimiterCore
import MillraceRESPFrontend
import NIOCore
import TestSupport
import Testing

/// Tests with real sockets.
@Suite(.inRealTime) struct ServerTests {
    /// Waits until the condition is true.
    static func wait(_ isSo: () -> Bool) async throws {
        while !isSo() { try await Task.sleep(for: .milliseconds(1)) }
    }

    @Test func answersInOrderWhenBytesArriveOneByOne() async throws {
        let node = try TestNode()
        let server = try await RunningServer(node)
        let client = try await TestClient(server.address)
        let expected = "+PONG\r\n*5\r\n:0\r\n:5\r\n:4\r\n:-1\r\n:1\r\n$1\r\nx\r\n"
        let commands = "PING\r\n*5\r\n$11\r\nCL.THROTTLE\r\n$1\r\na\r\n$1\r\n4\r\n$1\r\n1\r\n$1\r\n1\r\nECHO x\r\n"
        try await client.send(commands)
        #expect(await client.receive(expected) == expected)
        node.clock.advance(seconds: 10)
        for byte in commands { try await client.send(String(byte)) }
        #expect(await client.receive(expected) == expected)
        await client.close()
        await server.stop()
        #expect(server.statistics[.commands] == 6)
        #expect(server.statistics[.allowed] == 2)
        #expect(server.statistics[.openConnections] == 0)
    }

    @Test func repliesHaveTheOrderOfTheCommands() async throws {
        let node = try TestNode()
        node.limiter.isHolding = true
        let server = try await RunningServer(node)
        let client = try await TestClient(server.address)
        try await client.send((0..<10).map { "CL.THROTTLE k\($0) \($0) 1000 1\r\nPING \($0)\r\n" }.joined())
        try await Self.wait { node.limiter.heldCount == 10 }
        #expect(node.limiter.sinks.count <= 2, "the requests of one read are one batch")
        node.limiter.release { Array((0..<$0).reversed()) }
        let expected = (0..<10).map { "*5\r\n:0\r\n:\($0 + 1)\r\n:\($0)\r\n:-1\r\n:1\r\n$1\r\n\($0)\r\n" }.joined()
        #expect(await client.receive(expected) == expected)
        await server.stop()
    }

    @Test func aDelayedReplyDelaysTheFollowingOnes() async throws {
        let server = try await RunningServer(try TestNode())
        let client = try await TestClient(server.address)
        try await client.send("MR.ACQUIRE slow k\r\nMR.ACQUIRE slow k\r\nPING\r\n")
        let expected = "*5\r\n:0\r\n:1\r\n:0\r\n:-1\r\n:1\r\n*5\r\n:0\r\n:1\r\n:0\r\n:-1\r\n:1\r\n+PONG\r\n"
        #expect(await client.receive(expected) == expected)
        await server.stop()
    }

    @Test func repliesBehindADelayedOneCountAgainstTheBudget() async throws {
        let server = try await RunningServer(try TestNode()) { $0.budget = BufferBudget(maximumBytes: 20 << 10) }
        let (modest, greedy) = (try await TestClient(server.address), try await TestClient(server.address))
        try await modest.send(String(repeating: "MR.ACQUIRE slow a\r\n", count: 8) + "QUIT\r\n")
        try await greedy.send(String(repeating: "MR.ACQUIRE slow b\r\n", count: 1_000))
        _ = await greedy.receiveToEnd()
        #expect(await modest.receiveToEnd().ranges(of: "*5\r\n:0\r\n").count == 8)
        await server.stop()
        #expect(server.statistics[.evictedConnections] == 1)
    }

    @Test func anAddressInUseIsReported() async throws {
        let node = try TestNode()
        let server = try await RunningServer(node)
        let port = try #require(server.address.port)
        do {
            _ = try await RunningServer(node) { $0.port = port }
            Issue.record("two servers on one port")
        } catch let error as RESPServerError {
            #expect(error.code == .addressInUse)
            #expect("\(error)".contains("127.0.0.1:\(port)"))
            #expect("\(error)".contains("--resp"))
        }
        await server.stop()
    }

    // MARK: Limits

    @Test func connectionsUpToTheLimit() async throws {
        let server = try await RunningServer(try TestNode()) { $0.budget = BufferBudget(maximumConnections: 2) }
        let clients = [try await TestClient(server.address), try await TestClient(server.address)]
        for client in clients {
            try await client.send("PING\r\n")
            #expect(await client.receive("+PONG\r\n") == "+PONG\r\n")
        }
        let third = try await TestClient(server.address)
        #expect(await third.receiveToEnd() == "-ERR max number of clients reached\r\n")
        #expect(server.statistics[.refusedConnections] == 1)
        await clients[0].close()
        await third.close()
        try await Self.wait { server.statistics[.openConnections] == 1 }
        let fourth = try await TestClient(server.address)
        try await fourth.send("PING\r\n")
        #expect(await fourth.receive("+PONG\r\n") == "+PONG\r\n", "a closed connection makes room")
        await server.stop()
    }

    @Test func silentConnectionsGiveWayToNewOnes() async throws {
        let server = try await RunningServer(try TestNode()) { $0.budget = BufferBudget(maximumConnections: 18) }
        var clients: [TestClient] = []
        for count in 1...18 {
            clients.append(try await TestClient(server.address))
            try await Self.wait { server.budget.connectionCount == count }
        }
        func ping(_ client: TestClient) async throws {
            try await client.send("PING\r\n")
            #expect(await client.receive("+PONG\r\n") == "+PONG\r\n")
        }
        try await ping(clients[0])
        try await ping(try await TestClient(server.address))
        #expect(await clients[1].receiveToEnd() == "-ERR max number of clients reached\r\n")
        try await ping(clients[0])
        await server.stop()
    }

    /// A client sends most of a large command and stops. When others need the memory, it is disconnected.
    @Test func theLargestUnfinishedCommandLosesItsMemory() async throws {
        let server = try await RunningServer(try TestNode()) { $0.budget = BufferBudget(maximumBytes: 20 << 10) }
        func begin(_ kilobytes: Int) async throws -> TestClient {
            let client = try await TestClient(server.address)
            let string = String(repeating: "x", count: 1022)
            try await client.send("*50\r\n" + (0..<kilobytes).map { _ in "$1022\r\n\(string)\r\n" }.joined())
            return client
        }
        let greedy = try await begin(27)
        try await Self.wait { server.budget.heldBytes > 19 << 10 }
        let second = try await begin(12)
        #expect(await greedy.receiveToEnd().hasPrefix("-ERR this node is short of memory for unfinished commands"))
        let third = try await begin(40)
        #expect(
            await third.receiveToEnd().hasPrefix("-ERR this node is short of memory"),
            "it asked for more than the whole budget")
        try await Self.wait { (4 << 10...5 << 10).contains(server.budget.heldBytes) }
        try await second.closeOutput()
        #expect(await second.receiveToEnd() == "")
        await server.stop()
        #expect(server.statistics[.evictedConnections] == 2)
        #expect(server.budget.heldBytes == 0)
        #expect(server.budget.connectionCount == 0)
    }

    @Test func aClientThatNeverReadsIsDisconnected() async throws {
        let server = try await RunningServer(try TestNode()) { $0.budget = BufferBudget(maximumBytes: 10 << 10) }
        let client = try await TestClient(server.address)
        try await client.setReading(false)
        client.sendSoon(String(repeating: "INFO\r\n", count: 100_000))
        try await Self.wait { server.statistics[.evictedConnections] == 1 && server.statistics[.openConnections] == 0 }
        await server.stop()
    }

    @Test func manyRequestsAreReadBitByBit() async throws {
        let node = try TestNode()
        node.limiter.isHolding = true
        let server = try await RunningServer(node) { $0.maximumWaiting = 16 }
        let client = try await TestClient(server.address)
        client.sendSoon((0..<20_000).map { "CL.THROTTLE k\($0) 9 1000 1\r\n" }.joined())
        let reply = "*5\r\n:0\r\n:10\r\n:9\r\n:-1\r\n:1\r\n"
        var answered = 0
        while answered < 20_000 {
            try await Self.wait { node.limiter.heldCount > 0 }
            let held = node.limiter.takeHeld()
            #expect(held.count <= 16)
            for (request, sink) in held { sink.deliver([(request.number, node.limiter.decide(request))]) }
            answered += held.count
        }
        let answers = await client.receive(reply.utf8.count * 20_000)
        #expect(answers == String(repeating: reply, count: 20_000))
        await server.stop()
    }

    @Test func commandsAreNotReadWhileTheClientDoesNotReadReplies() async throws {
        let server = try await RunningServer(try TestNode())
        let client = try await TestClient(server.address)
        try await client.setReading(false)
        let count = 20_000
        client.sendSoon(String(repeating: "ECHO \(String(repeating: "x", count: 1000))\r\n", count: count))
        // Wait until nothing changes. If the server had read everything, it would hold all the replies.
        var seen = -1
        while seen != server.statistics[.commands] {
            seen = server.statistics[.commands]
            try await Task.sleep(for: .milliseconds(200))
        }
        #expect(server.statistics[.commands] < count)
        #expect(!client.isSent, "the server must not read all commands")
        try await client.setReading(true)
        let reply = "$1000\r\n\(String(repeating: "x", count: 1000))\r\n"
        let answers = await client.receive(reply.utf8.count * count)
        #expect(answers == String(repeating: reply, count: count))
        await server.stop()
    }

    @Test func idleConnectionsAreClosed() async throws {
        let server = try await RunningServer(try TestNode()) { $0.idleTimeout = .milliseconds(20) }
        let client = try await TestClient(server.address)
        #expect(await client.receiveToEnd() == "")
        try await Self.wait { server.statistics[.idleConnections] == 1 }
        await server.stop()
    }

    // MARK: Ending

    @Test func quitAndMalformedInputCloseTheConnection() async throws {
        let server = try await RunningServer(try TestNode())
        let polite = try await TestClient(server.address)
        try await polite.send("PING\r\nQUIT\r\nPING\r\n")
        #expect(await polite.receiveToEnd() == "+PONG\r\n+OK\r\n")
        let rude = try await TestClient(server.address)
        try await rude.send("*1\r\n$-5\r\n")
        #expect(await rude.receiveToEnd() == "-ERR Protocol error: invalid bulk length\r\n")
        await server.stop()
        #expect(server.statistics[.protocolErrors] == 1)
    }

    @Test func aHalfClosedConnectionIsStillAnswered() async throws {
        let node = try TestNode()
        node.limiter.isHolding = true
        let server = try await RunningServer(node)
        let client = try await TestClient(server.address)
        try await client.send("CL.THROTTLE a 4 1 1\r\n")
        try await client.closeOutput()
        try await Self.wait { node.limiter.heldCount == 1 }
        node.limiter.release()
        #expect(await client.receiveToEnd() == "*5\r\n:0\r\n:5\r\n:4\r\n:-1\r\n:1\r\n")
        await server.stop()
    }

    @Test func onlyAClientThatHasGoneLosesItsTurn() async throws {
        let (node, second) = (try TestNode(), Int64(1_000_000_000))
        try node.limiter.put([
            Rule(name: "q", limit: Limit(tokens: 10, per: second, burst: 500), onLimit: .delay(60 * second))
        ])
        let server = try await RunningServer(node) { $0.shutdownTime = .seconds(60) }
        var clients: [TestClient] = []
        for (key, cost) in [("soon", 15), ("late", 500), ("gone", 500)] {
            let client = try await TestClient(server.address)
            try await client.send("MR.ACQUIRE q \(key) 500\r\nMR.ACQUIRE q \(key) \(cost)\r\nPING\r\n")
            #expect(await client.receive("*5\r\n:0\r\n:500\r\n:0\r\n:-1\r\n:50\r\n").hasSuffix(":50\r\n"))
            if key == "gone" { await client.close() } else { try await client.closeOutput() }
            clients.append(client)
        }
        let served = await clients[0].receiveToEnd()
        #expect(served.hasPrefix("*5\r\n:0\r\n") && served.hasSuffix("+PONG\r\n"))
        try await Self.wait { server.statistics[.openConnections] == 1 }
        #expect(node.path.takeAbandonedTurns().count == 1)
        await server.stop()
        #expect(
            await clients[1].receiveToEnd() == "*1\r\n-CLUSTERDOWN this node is stopping; ask another node\r\n+PONG\r\n"
        )
    }

    @Test func decisionsForClientsThatLeftAreDropped() async throws {
        let node = try TestNode()
        node.limiter.isHolding = true
        let server = try await RunningServer(node) { $0.shutdownTime = .milliseconds(1) }
        let client = try await TestClient(server.address)
        try await client.send("CL.THROTTLE a 4 1 1\r\n")
        try await Self.wait { node.limiter.heldCount == 1 }
        await client.close()
        await server.stop()
        node.limiter.release()
        #expect(server.statistics[.openConnections] == 0)
    }

    @Test func stoppingAnswersEarlierCommands() async throws {
        let node = try TestNode()
        node.limiter.isHolding = true
        let server = try await RunningServer(node) { $0.shutdownTime = .seconds(60) }
        let client = try await TestClient(server.address)
        let idle = try await TestClient(server.address)
        try await client.send("CL.THROTTLE a 4 1 1\r\n")
        try await Self.wait { node.limiter.heldCount == 1 }
        async let stopped: Void = server.stop()
        #expect(await idle.receiveToEnd() == "", "an idle connection is closed at once")
        node.limiter.release()
        #expect(await client.receiveToEnd() == "*5\r\n:0\r\n:5\r\n:4\r\n:-1\r\n:1\r\n")
        await stopped
        await #expect(throws: (any Error).self) { try await TestClient(server.address) }
    }

    @Test func stoppingAnswersTheTurnsThatComeSoonAndGivesUpTheOthers() async throws {
        let (node, second) = (try TestNode(), Int64(1_000_000_000))
        try node.limiter.put([
            Rule(name: "q", limit: Limit(tokens: 10, per: second, burst: 500), onLimit: .delay(60 * second))
        ])
        node.limiter.isHolding = true
        let server = try await RunningServer(node) { $0.shutdownTime = .seconds(60) }
        let (soon, late) = (try await TestClient(server.address), try await TestClient(server.address))
        try await soon.send("MR.ACQUIRE q a 500\r\nMR.ACQUIRE q a 2\r\n")
        try await late.send("MR.ACQUIRE q b 500\r\nMR.ACQUIRE q b 500\r\nPING\r\n")
        try await Self.wait { node.limiter.heldCount == 3 }
        node.limiter.release()
        await server.stop()
        #expect(await soon.receiveToEnd().ranges(of: "*5\r\n:0\r\n").count == 2)
        #expect(
            await late.receiveToEnd().hasSuffix("-CLUSTERDOWN this node is stopping; ask another node\r\n+PONG\r\n"))
    }

    @Test func aTurnThatIsGivenUpIsAnsweredBeforeTheServerStops() async throws {
        let (node, second) = (try TestNode(), Int64(1_000_000_000))
        try node.limiter.put([
            Rule(name: "q", limit: Limit(tokens: 1, per: 900 * second, burst: 1), onLimit: .delay(3_600 * second))
        ])
        let server = try await RunningServer(node)
        let client = try await TestClient(server.address)
        try await client.send("MR.ACQUIRE q k 1\r\nMR.ACQUIRE q k 1\r\n")
        #expect(await client.receive("*5\r\n:0\r\n:1\r\n:0\r\n:-1\r\n:900\r\n").hasSuffix(":900\r\n"))
        node.path.endTurns()
        let ticks = Task {
            while (try? await Task.sleep(for: .milliseconds(10))) != nil { node.path.wakeGivenUpTurns() }
        }
        defer { ticks.cancel() }
        let error = "-CLUSTERDOWN this node is stopping; ask another node\r\n"
        #expect(await client.receive(error) == error)
        await server.stop()
    }

    @Test func stoppingHasATimeLimit() async throws {
        let node = try TestNode()
        node.limiter.isHolding = true
        let server = try await RunningServer(node) { $0.shutdownTime = .milliseconds(10) }
        let client = try await TestClient(server.address)
        try await client.send("CL.THROTTLE a 4 1 1\r\n")
        try await Self.wait { node.limiter.heldCount == 1 }
        await server.stop()
        #expect(await client.receiveToEnd() == "")
        node.limiter.release()
    }
}
