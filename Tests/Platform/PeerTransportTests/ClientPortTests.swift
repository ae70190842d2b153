import MillraceBasics
import MillraceConnections
import MillracePeerTransport
import MillraceWire
import NIOCore
import TestSupport
import Testing

@Suite("Embedded clients have a port of their own", .inRealTime)
struct ClientPortTests {
    private static let clientHello = frame(.clientHello, ClientHello(name: "c", token: "t").encoded())

    /// A node that knows node 3 and listens for clients.
    private func node(_ change: (inout PeerTransport.Configuration) -> Void = { _ in }) async throws
        -> (TestNode, peers: Address, clients: Address)
    {
        let node = TestNode(2) {
            $0.clientListen = Address(host: "127.0.0.1", port: 0)
            $0.clientRefusal = { $0 == "t" ? nil : "wrong token" }
            change(&$0)
        }
        let peers = try await node.start()
        try await node.knows(TestNode(3), at: Address(host: "127.0.0.1", port: 1))
        return (node, peers, try #require(try await node.on { $0.transport.boundClientAddress }))
    }

    @Test("a client is welcome there, and it is told where to go at the other port")
    func ports() async throws {
        let (node, peers, clients) = try await node()
        let client = try await RawPeer.dial(clients)
        try await client.write(Self.clientHello)
        try await client.until { $0.frames.map(\.kind) == [.clientWelcome] }
        let lost = try await RawPeer.dial(peers)
        try await lost.write(Self.clientHello)
        let refusal = try await lost.refusal()
        #expect(refusal?.reason == .wrongPort)
        #expect(refusal?.text.contains("port \(clients.port)") == true)
        #expect(try await node.on { $0.transport.statistics.clients } == 1)
        try await client.close()
        try await node.stop()
    }

    @Test(
        "a client of another protocol is told what to do",
        arguments: [(1, "build the program again"), (5, "build the program again"), (7, "upgrade the nodes")])
    func otherProtocol(version: UInt8, remedy: String) async throws {
        let (node, _, clients) = try await node()
        var hello: [UInt8] = ClientHello(name: "c", token: "t").encoded()
        hello[Hello.magic.count] = version
        let client = try await RawPeer.dial(clients)
        try await client.write(frame(.clientHello, hello))
        let refusal = try await client.refusal()
        #expect(refusal?.reason == .otherVersion && refusal?.text.contains(remedy) == true)
        try await node.stop()
    }

    @Test("one address cannot take all places: it loses its newest client to another address")
    func greedyAddress() async throws {
        let (node, _, address) = try await node { $0.maximumClients = 3 }
        func client(from own: String) async throws -> RawPeer {
            let client = try await RawPeer.dial(address, from: own)
            try await client.write(Self.clientHello)
            try await client.until { !$0.frames.isEmpty }
            return client
        }
        var greedy: [RawPeer] = []
        for _ in 1...4 { greedy.append(try await client(from: "127.0.0.66")) }
        #expect(try await greedy[3].refusal()?.reason == .tooManyClients)
        let other = try await client(from: "127.0.0.7")
        #expect(try await other.on { $0.frames.map(\.kind) } == [.clientWelcome])
        #expect(try await greedy[2].refusal()?.reason == .tooManyClients)
        #expect(try await node.on { $0.transport.statistics.clients } == 3)
        // A client that leaves frees its place.
        try await other.close()
        while try await node.on({ $0.transport.statistics.clients }) == 3 {
            try await Task.sleep(for: .milliseconds(5))
        }
        greedy.append(try await client(from: "127.0.0.66"))
        #expect(try await greedy[4].on { $0.frames.map(\.kind) } == [.clientWelcome])
        try await node.stop()
    }

    @Test("half a message may be long only while there is memory for it")
    func halfMessages() async throws {
        let (node, _, address) = try await node { $0.clientBudget = BufferBudget(maximumBytes: 100_000) }
        /// A client that has sent the first bytes of a long message.
        func client(sending count: Int) async throws -> RawPeer {
            let client = try await RawPeer.dial(address)
            let begun = frame(.message, [UInt8](repeating: 0, count: 1_000_000)).prefix(count)
            try await client.write(Self.clientHello + begun)
            try await client.until { !$0.frames.isEmpty }
            return client
        }
        let small = try await client(sending: 8_000)
        let large = try await client(sending: 90_000)
        let medium = try await client(sending: 60_000)
        let refusal = try await large.refusal()
        #expect(refusal?.reason == .tooSlow && refusal?.text.contains("short of memory") == true)
        let larger = try await client(sending: 150_000)
        #expect(try await larger.refusal()?.reason == .tooSlow)
        #expect(try await node.on { $0.transport.statistics.clients } == 2)
        for raw in [small, large, medium, larger] { try await raw.close() }
        try await node.stop()
    }

    /// A node with `count` clients, and the raw connections to it.
    private func node(
        clients count: Int, _ change: @escaping (inout PeerTransport.Configuration) -> Void
    ) async throws -> (TestNode, [RawPeer]) {
        let (node, _, address) = try await node(change)
        var clients: [RawPeer] = []
        for _ in 0..<count {
            let client = try await RawPeer.dial(address)
            try await client.write(Self.clientHello)
            try await client.until { !$0.frames.isEmpty }
            clients.append(client)
        }
        return (node, clients)
    }

    /// The refusal of each client that is disconnected when the node sends these messages at once.
    private func refusals(
        _ node: TestNode, _ clients: [RawPeer], _ sizes: [[Int]]
    ) async throws -> [Refusal?] {
        try await node.on { node in
            for (client, sizes) in zip(node.transport.clientIDs, sizes) {
                for size in sizes { node.transport.send([UInt8](repeating: 0, count: size), toClient: client) }
            }
        }
        // Until here, nobody can have read anything.
        try await node.on { $0.transport.flush() }
        for (client, sizes) in zip(clients, sizes) {
            try await client.until { $0.isClosed || $0.frames.count == 1 + sizes.count }
        }
        var refusals: [Refusal?] = []
        for client in clients {
            refusals.append(try await client.on { $0.isClosed } ? try await client.refusal() : nil)
        }
        return refusals
    }

    @Test("unread messages share a budget, and the client with the most loses its connection")
    func unreadMessages() async throws {
        let free = BufferBudget.freeBytes
        for (excess, losers) in [(0, [false, false]), (1, [true, false])] {
            let (node, clients) = try await node(clients: 2) {
                $0.clientBudget = BufferBudget(maximumBytes: 100_000)
            }
            // Each frame has five more bytes.
            let sizes = [[60_000 + free - 5], [30_000 + free - 5, 10_000 - 5 + excess]]
            let refusals = try await refusals(node, clients, sizes)
            #expect(refusals.map { $0 != nil } == losers)
            #expect(refusals[0]?.text.contains("short of memory") != false)
            for raw in clients { try await raw.close() }
            try await node.stop()
        }
    }

    @Test("one client may have as many unread bytes as allowed, and not one more")
    func unreadMessagesOfOne() async throws {
        for (excess, isRefused) in [(0, false), (1, true)] {
            let (node, clients) = try await node(clients: 1) { $0.maximumBufferedBytesPerClient = 10_000 }
            let refusals = try await refusals(node, clients, [[6_000 - 5, 4_000 - 5 + excess]])
            #expect(refusals.map { $0 != nil } == [isRefused])
            #expect(refusals[0]?.text.contains("more than 10000 bytes") != false)
            try await clients[0].close()
            try await node.stop()
        }
    }

    @Test("what all clients get needs the memory of one copy")
    func sharedMessages() async throws {
        let (node, clients) = try await node(clients: 8) { $0.clientBudget = BufferBudget(maximumBytes: 100_000) }
        for client in clients { try await client.setReading(false) }
        let rules = (1...8).flatMap { [UInt8](repeating: $0, count: 150_000) }
        try await node.on { node in
            let rules = ByteBuffer(bytes: rules)
            for client in node.transport.clientIDs {
                node.transport.send([UInt8(client)], sharing: rules, toClient: client)
                node.transport.send([1, 2, 3], toClient: client)
            }
            node.transport.flush()
        }
        #expect(try await node.on { $0.transport.statistics.clientsTooSlow } == 0)
        for (i, client) in clients.enumerated() {
            try await client.setReading(true)
            try await client.until { $0.frames.count == 3 }
            let isComplete = try await client.on { client in
                Array(client.frames[1].body) == [UInt8(i + 1)] + rules && Array(client.frames[2].body) == [1, 2, 3]
            }
            #expect(isComplete, "client \(i)")
        }
        for raw in clients { try await raw.close() }
        try await node.stop()
    }

    @Test("however long the rules are, a client can have two unread copies of them, and not a third one")
    func longSharedMessages() async throws {
        let (node, clients) = try await node(clients: 1) { $0.maximumBufferedBytesPerClient = 10_000 }
        let part = ByteBuffer(repeating: 1, count: 50_000)
        let tooSlow = try await node.on { node in
            (0..<5).map { _ in
                node.transport.send([1], sharing: part, of: 100_000, toClient: node.transport.clientIDs[0])
                return node.transport.statistics.clientsTooSlow
            }
        }
        #expect(tooSlow == [0, 0, 0, 0, 1])
        #expect(try await clients[0].refusal()?.text.contains("connect again") == true)
        try await clients[0].close()
        try await node.stop()
    }

    @Test("a node with TLS and without a port for clients tells them what is missing")
    func noPort() async throws {
        let node = TestNode(2) { $0.prepareClientConnection = { _ in } }
        let client = try await RawPeer.dial(try await node.start())
        try await client.write(Self.clientHello)
        #expect(try await client.refusal()?.text.contains("--clients") == true)
        try await node.stop()
    }

    @Test("a node is refused there, and both logs name the setting to correct")
    func nodeAtClientsPort() async throws {
        let (node, _, clients) = try await node()
        let third = TestNode(3)
        try await third.start()
        try await third.knows(node, at: clients)
        try await third.until("it has tried") { $0.transport.statistics.peers[NodeID(2)]!.failedDials > 2 }
        #expect(third.log.count(containing: "correct its address in --cluster") == 1)
        #expect(node.log.count(containing: "correct its address in --cluster") == 1)
        #expect(try await node.on { $0.events.isEmpty })
        try await stopAll([node, third])
    }

    @Test("clients that say nothing do not take the places of nodes")
    func separatePlaces() async throws {
        let (node, peers, clients) = try await node { $0.maximumHandshakes = 1 }
        let peer = try await RawPeer.dial(peers)
        try await node.until("it is accepted") { $0.transport.openConnections >= 1 }
        let silent = [try await RawPeer.dial(clients), try await RawPeer.dial(clients)]
        try await silent[0].until { $0.isClosed }
        try await peer.write(hello(3, to: 2) + frame(.probe, []))
        try await node.until("the peer is connected") { $0.transport.isConnected(NodeID(3)) }
        for raw in silent + [peer] { try await raw.close() }
        try await node.stop()
    }
}
