import MillraceBasics
import MillracePeerTransport
import MillraceWire
import NIOCore
import NIOEmbedded
import TestSupport
import Testing

@Suite("Connections that fall silent", .inRealTime)
struct SilenceTests {
    /// Nodes 1, 2 and 3 that notice silence; 3 reaches 2 through a wire, and 2 cannot dial 3.
    private func startCluster() async throws -> ([TestNode], Wire) {
        let nodes = (1...3).map {
            TestNode(UInt32($0)) {
                $0.pulseInterval = .milliseconds(10)
                // Long enough that a busy machine does not look like a dead wire.
                $0.silenceLimit = .seconds(1)
            }
        }
        var addresses: [Address] = []
        for node in nodes { addresses.append(try await node.start()) }
        let (wire, wired) = try await Wire.laid(to: addresses[1])
        for (i, node) in nodes.enumerated() {
            for (j, other) in nodes.enumerated() where i != j {
                let nowhere = Address(host: "127.0.0.1", port: 1)
                try await node.knows(other, at: (i, j) == (2, 1) ? wired : (i, j) == (1, 2) ? nowhere : addresses[j])
            }
        }
        try await settle(nodes)
        return (nodes, wire)
    }

    @Test(
        "if one way of a connection dies, both ends notice, use the relay, and connect anew", arguments: [true, false])
    func oneWay(fromDialler: Bool) async throws {
        let (nodes, wire) = try await startCluster()
        let connects = try await nodes[1].on { $0.transport.statistics.peers[NodeID(3)]!.connects }
        try await wire.hold(true, fromDialler: fromDialler)
        let fate = try await nodes[fromDialler ? 2 : 1].send("old", to: NodeID(fromDialler ? 2 : 3))
        // On a busy machine, both may have noticed a silence before. Then the message may be on a newer connection.
        let isFirstSilence = try await testLoop.submit {
            (nodes[1].events + nodes[2].events).allSatisfy { $0.hasPrefix("+") }
        }.get()
        for (node, other) in [(nodes[1], NodeID(3)), (nodes[2], NodeID(2))] {
            try await node.until("it has noticed") { $0.events.contains("-\(other)") }
        }
        // The old connection still stands; the new one replaces it.
        try await nodes[1].until("there is a new connection") {
            $0.transport.statistics.peers[NodeID(3)]!.connects > connects && $0.transport.isConnected(NodeID(3))
        }
        try await nodes[2].until("it knows the new connection") { $0.transport.isConnected(NodeID(2)) }
        // What the old connection held back arrives late, and nobody reads it any more.
        try await wire.hold(false, fromDialler: fromDialler)
        for (from, to) in [(nodes[1], nodes[2]), (nodes[2], nodes[1])] {
            let target = to.id
            try await to.until("it hears") { _ in
                _ = from.transport.send(Array("new".utf8), to: target)
                from.transport.flush()
                return to.received.contains { $0.bytes == Array("new".utf8) }
            }
            // If the silence was noticed before the message was sent, it was relayed.
            if fate == .queued, isFirstSilence { #expect(try await Set(to.texts()) == ["\(from.id):new"]) }
        }
        try await stopAll(nodes)
        try await wire.close()
    }

    @Test("while nobody can dial, the relay carries everything; when the old connection revives, it is used again")
    func revival() async throws {
        let (nodes, wire) = try await startCluster()
        try await nodes[2].knows(nodes[1], at: Address(host: "127.0.0.1", port: 1))
        try await wire.hold(true, fromDialler: true)
        for (node, other) in [(nodes[1], NodeID(3)), (nodes[2], NodeID(2))] {
            try await node.until("it has noticed") { !$0.transport.isConnected(other) }
        }
        #expect(try await nodes[1].send("around", to: NodeID(3)) == .relayed)
        #expect(try await nodes[2].send("and back", to: NodeID(2)) == .relayed)
        try await nodes[2].until("it hears") { $0.received.count == 1 }
        try await nodes[1].until("it hears") { $0.received.count == 1 }
        try await wire.hold(false, fromDialler: true)
        for (node, other) in [(nodes[1], NodeID(3)), (nodes[2], NodeID(2))] {
            try await node.until("the old connection is good again") { $0.transport.isConnected(other) }
            #expect(try await node.on { $0.events.suffix(2) } == ["-\(other)", "+\(other)"])
        }
        #expect(try await nodes[1].send("directly", to: NodeID(3)) == .queued)
        try await nodes[2].until("it hears") { $0.received.count == 2 }
        #expect(try await nodes[2].texts() == ["2:around", "2:directly"])
        try await stopAll(nodes)
        try await wire.close()
    }

    @Test("a pulse is left out only if messages were sent instead, and it has no news")
    func needlessPulses() throws {
        let loop = EmbeddedEventLoop()
        let node = TestNode(2, loop: loop)
        let channel = try node.accept(expecting: 3, on: loop)
        try channel.writeInbound(ByteBuffer(bytes: hello(3, to: 2) + frame(.probe, [])))
        func sendsPulse(afterMessage: Bool) throws -> Bool {
            if afterMessage { node.transport.send([1], to: NodeID(3)) }
            node.transport.flush()
            while try channel.readOutbound(as: ByteBuffer.self) != nil {}
            node.transport.pulse()
            return try channel.readOutbound(as: ByteBuffer.self) != nil
        }
        #expect(try [true, true, false, false].map(sendsPulse) == [true, false, true, true])
        // A new cluster is news. The peer first says that it has none, so that the connection stays open.
        try channel.writeInbound(ByteBuffer(bytes: frame(.pulse, Pulse(hearsReceiver: true, reaches: []).encoded())))
        node.transport.join(cluster: 8)
        #expect(try [true, true].map(sendsPulse) == [true, false])
        _ = try channel.finish()
    }

    @Test("a client that says nothing is cut off after the limit, one that shows that it lives is not")
    func silentClient() throws {
        let loop = EmbeddedEventLoop()
        let node = TestNode(1, loop: loop) { $0.clientSilenceLimit = .seconds(30) }
        let clients = try (0..<2).map { _ in
            let channel = EmbeddedChannel(loop: loop)
            try node.transport.initialise(accepted: channel, from: .clients).wait()
            try channel.connect(to: SocketAddress(ipAddress: "127.0.0.1", port: 9)).wait()
            try channel.writeInbound(
                ByteBuffer(bytes: frame(.clientHello, ClientHello(name: "c", token: "").encoded())))
            return channel
        }
        for _ in 0..<6 {
            #expect(clients.map(\.isActive) == [true, true])
            loop.advanceTime(by: .seconds(5))
            try clients[1].writeInbound(ByteBuffer(bytes: frame(.probe, [])))
            node.transport.pulse()
        }
        #expect(clients.map(\.isActive) == [false, true])
        #expect(node.transport.statistics.clients == 1)
        _ = try clients[1].finish()
    }
}
