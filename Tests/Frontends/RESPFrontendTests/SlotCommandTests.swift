import FrontendTestSupport
import MillraceSlots
import TestSupport
import Testing

/// `MR.ENTER`, `MR.RENEW` and `MR.LEAVE`. The rule `render` has two slots.
@Suite(.inRealTime, .timeLimit(.minutes(2))) struct SlotCommandTests {
    /// Takes a slot and returns its identifier.
    private func enter(_ client: TestClient) async throws -> String {
        try await client.send("MR.ENTER render gpu\r\n")
        return try await grant(to: client)
    }

    /// The lease is 30 s, give or take the time that the node has spent.
    private func grant(to client: TestClient) async throws -> String {
        var reply: String = ""
        while reply.utf8.count(where: { $0 == 10 }) < 6, case let next = await client.receive(1), !next.isEmpty {
            reply += next
        }
        return String(
            try #require(
                reply.firstMatch(of: #/\A\*4\r\n\$32\r\n([0-9a-f]{32})\r\n:\d\r\n:\d+\r\n:(?:299\d\d|30000)\r\n\z/#)
            ).1)
    }

    private func ask(_ client: TestClient, _ command: String, _ reply: String) async throws {
        try await client.send(command + "\r\n")
        #expect(await client.receive(reply + "\r\n") == reply + "\r\n", "\(command)")
    }

    @Test("A client takes a slot, renews it and gives it back, and the second time there is nothing to give back")
    func life() async throws {
        let server = try await RunningServer(try TestNode())
        let client = try await TestClient(server.address)
        let id = try await enter(client)
        _ = try await enter(client)
        try await ask(client, "MR.ENTER render gpu CLIENT ann", "$-1")
        try await ask(client, "MR.RENEW \(id)", ":29999")
        try await ask(client, "MR.LEAVE \(id)", ":1")
        try await ask(client, "MR.LEAVE \(id)", ":0")
        try await ask(client, "MR.RENEW \(id)", ":0")
        _ = try await enter(client)
        await server.stop()
    }

    @Test("A client waits until another has finished, and the replies after it wait too")
    func waiting() async throws {
        let node = try TestNode()
        let server = try await RunningServer(node)
        let (first, second) = (try await TestClient(server.address), try await TestClient(server.address))
        let id = try await enter(first)
        _ = try await enter(first)
        try await second.send("MR.ENTER render gpu WAIT 60000\r\nPING\r\n")
        try await ServerTests.wait { node.slots.waitingCount == 1 }
        try await ask(first, "MR.LEAVE \(id)", ":1")
        #expect(try await grant(to: second) != id)
        #expect(await second.receive("+PONG\r\n") == "+PONG\r\n")
        await server.stop()
    }

    @Test("When the cluster has too many callers, that is an error, and not a lack of slots")
    func tooManyCallers() async throws {
        let node = try TestNode()
        node.slots.fail(.refused(.tooMany))
        let server = try await RunningServer(node)
        let client = try await TestClient(server.address)
        try await client.send("MR.ENTER render gpu\r\nQUIT\r\n")
        let reply = await client.receiveToEnd()
        #expect(reply.hasPrefix("-ERR ") && reply.contains("when some have given theirs back"), "\(reply)")
        await server.stop()
    }

    @Test("A client that disconnects no longer waits")
    func disconnected() async throws {
        let node = try TestNode()
        let server = try await RunningServer(node)
        let (first, second) = (try await TestClient(server.address), try await TestClient(server.address))
        let id = try await enter(first)
        _ = try await enter(first)
        try await second.send("MR.ENTER render gpu WAIT 60000\r\n")
        try await ServerTests.wait { node.slots.waitingCount == 1 }
        await second.close()
        try await ServerTests.wait { node.slots.waitingCount == 0 }
        try await ask(first, "MR.LEAVE \(id)", ":1")
        _ = try await enter(first)
        await server.stop()
    }

    @Test("Slots that a client never heard of are free when its connection has ended")
    func unheardOf() async throws {
        let node = try TestNode()
        node.limiter.isHolding = true
        let server = try await RunningServer(node)
        let client = try await TestClient(server.address)
        // The second reply waits for the first one. The third request waits for a slot.
        try await client.send(
            "MR.ACQUIRE api k\r\nMR.ENTER render gpu\r\nMR.ENTER render gpu\r\nMR.ENTER render gpu WAIT 60000\r\n")
        try await ServerTests.wait { node.slots.count == 3 && node.slots.waitingCount == 1 }
        try await client.reset()
        try await ServerTests.wait { node.slots.count == 0 }
        await server.stop()
    }

    @Test(
        "Bad commands get an error that says what to do",
        arguments: [
            ("MR.ENTER nothing k", "give the rule a field 'concurrency'"), ("MR.ENTER render ''", "use 1 to"),
            ("MR.ACQUIRE render k", "take one with MR.ENTER"),
            ("MR.ENTER render k WAIT", "only CLIENT name and WAIT"), ("MR.ENTER render k SOON 1", "only CLIENT name"),
            ("MR.ENTER render k WAIT -1", "0 or more"), ("MR.ENTER render k WAIT x", "integer"),
            ("MR.ENTER render k CLIENT \(String(repeating: "c", count: 257))", "the maximum is 256"),
            ("MR.LEAVE 12", "32 hexadecimal digits"), ("MR.RENEW", "wrong number of arguments"),
        ])
    func badCommands(command: String, part: String) async throws {
        let server = try await RunningServer(try TestNode())
        let client = try await TestClient(server.address)
        try await client.send(command + "\r\nQUIT\r\n")
        let reply = await client.receiveToEnd()
        #expect(reply.hasPrefix("-ERR ") && reply.contains(part), "\(reply)")
        await server.stop()
    }

    @Test("A slot that the node has kept comes with its own id")
    func keptSlot() async throws {
        let node = try TestNode()
        let kept = SlotID(high: 1, low: 2)
        node.slots.fail(.granted(slot: 0, generation: 1_024, lease: 30_000_000_000, id: kept))
        let server = try await RunningServer(node)
        let id = try await enter(try await TestClient(server.address))
        #expect(id == kept.description)
        await server.stop()
    }
}
