import MillraceBasics
import MillracePeerTransport
import MillraceWire
import TestSupport
import Testing

@Suite("A node learns to which cluster it belongs", .inRealTime)
struct ClusterTests {
    /// Nodes that know each other's addresses and belong to these clusters.
    private func start(clusters: [UInt64]) async throws -> [TestNode] {
        let nodes = clusters.enumerated().map { TestNode(UInt32($0.offset + 1), cluster: $0.element) }
        var addresses: [Address] = []
        for node in nodes { addresses.append(try await node.start()) }
        for node in nodes {
            for (other, address) in zip(nodes, addresses) where other !== node {
                try await node.knows(other, at: address)
            }
        }
        return nodes
    }

    @Test("It talks to all nodes before, and afterwards only to those of its cluster")
    func join() async throws {
        let nodes = try await start(clusters: [0, 0, 0])
        try await settle(nodes)
        try await nodes[0].on { $0.transport.join(cluster: 0xA) }
        try await nodes[1].on { $0.transport.join(cluster: 0xB) }
        try await nodes[0].until("it has left node 2") { !$0.transport.isConnected(NodeID(2)) }
        for node in nodes.prefix(2) {
            try await node.until("it is still connected to node 3") { $0.transport.isConnected(NodeID(3)) }
        }
        let logs = nodes.flatMap(\.log.lines).joined(separator: "\n")
        #expect(logs.contains("belong to different clusters"))
        #expect(logs.contains("(here: a, there: b)") || logs.contains("(here: b, there: a)"))
        try await stopAll(nodes)
    }

    @Test("A connection to a node whose cluster is known to be another one ends at once")
    func knownOther() async throws {
        let nodes = try await start(clusters: [0, 0xB])
        try await settle(nodes)
        try await nodes[0].on { $0.transport.join(cluster: 0xA) }
        try await nodes[0].until("it is told") { $0.events.last == "-2" }
        try await nodes[1].until("it is told") { !$0.fatals.isEmpty }
        #expect(try await nodes[1].on { $0.fatals.map(\.code) } == [.otherCluster])
        try await stopAll(nodes)
    }

    @Test("A node that knows only an address finds the cluster there, once the cluster knows it")
    func seeds() async throws {
        let nodes = try await startCluster(2)
        let address = try await nodes[0].on { $0.transport.boundAddress! }
        let new = TestNode(3, cluster: 0) { $0.seeds = [Address(host: "127.0.0.1", port: 1), address] }
        try await new.start()
        try await nodes[0].until("it has refused the stranger") { $0.transport.statistics.refusedHandshakes > 1 }
        #expect(new.log.count(containing: "refuses us: node 3 is not a member") == 1)
        #expect(new.log.count(containing: "add it with 'millrace member add'") == 1)

        // Node 2 knows the new one's address, and node 1 does not.
        let its = try await new.on { $0.transport.boundAddress! }
        try await nodes[0].knows(new, at: Address(host: "127.0.0.1", port: 1))
        try await nodes[1].knows(new, at: its)
        for node in nodes { try await node.isConnected(new) }
        for node in nodes { try await new.isConnected(node) }
        #expect(try await nodes[0].send("hello", to: new.id) == .queued)
        try await new.until("the message is there") { !$0.received.isEmpty }
        try await stopAll(nodes + [new])
    }

    @Test("Nodes that are to form a cluster find each other at a few addresses, which may lead to themselves")
    func expected() async throws {
        let ports = (0..<3).map { _ in lastingPort() }
        let nodes = (1...3).map { id in
            TestNode(UInt32(id), cluster: 0, port: ports[id - 1]) { configuration in
                configuration.expected = (1...3).filter { $0 != id }.map { NodeID(UInt32($0)) }
                configuration.seeds = ports.map { Address(host: "127.0.0.1", port: $0) }
            }
        }
        for node in nodes { try await node.start() }
        try await settle(nodes)

        // A fourth one is not among them.
        let other = TestNode(4, cluster: 0) { $0.seeds = [Address(host: "127.0.0.1", port: ports[0])] }
        try await other.start()
        try await other.until("it is refused") { $0.log.count(containing: "refuses us: node 4 is not a member") == 1 }
        #expect(try await nodes[0].on { $0.transport.connectedPeers } == [NodeID(2), NodeID(3)])

        #expect(try await !nodes[0].on { $0.transport.needsSeeds })

        // Node 1 has heard where node 3 is. Node 2 can only look for it again.
        try await nodes[0].knows(nodes[2], at: Address(host: "127.0.0.1", port: ports[2]))
        try await nodes[2].stop()
        for node in nodes.prefix(2) {
            try await node.until("node 3 is gone") { !$0.transport.isConnected(NodeID(3)) }
        }
        #expect(try await !nodes[0].on { $0.transport.needsSeeds })
        #expect(try await nodes[1].on { $0.transport.needsSeeds })
        try await stopAll([nodes[0], nodes[1], other])
    }

    @Test("A node without a cluster learns who has one, also from nodes that refuse it or that it does not look for")
    func survey() async throws {
        let others = [TestNode(2, cluster: 0), TestNode(3), TestNode(1, incarnation: 5)]
        var seeds = [Address(host: "127.0.0.1", port: 1)]
        for other in others { seeds.append(try await other.start()) }
        let (node, caller) = (TestNode(1, cluster: 0), TestNode(4))
        let own = try await node.start()
        try await caller.start()
        try await caller.knows(node, at: own)
        try await node.isConnected(caller)
        try await node.on { [seeds] in
            $0.transport.surveysSeeds = true
            $0.transport.setSeeds(seeds + [own])
        }
        try await node.until("all that run have answered") { $0.transport.answersOfSeeds.count == 4 }
        let answers = try await node.on { $0.transport.answersOfSeeds }
        #expect(answers == [seeds[1]: false, seeds[2]: true, seeds[3]: true, own: false])
        try await caller.stop()
        try await node.until("node 4 is gone") { !$0.transport.isConnected(NodeID(4)) }
        #expect(try await node.on { $0.transport.peersWithCluster } == [NodeID(4)])
        try await stopAll(others + [node])
    }

    @Test("A node without a cluster has room for so many unknown nodes, and those that are gone make room")
    func strangers() async throws {
        let node = TestNode(1, cluster: 0)
        let address = try await node.start()
        var raws: [RawPeer] = []
        for id in 0..<UInt32(PeerTransport.maximumStrangers) {
            let raw = try await RawPeer.dial(address)
            try await raw.write(hello(id + 2, to: 1) + frame(.probe, []))
            try await node.until("node \(id + 2) is connected") { $0.transport.isConnected(NodeID(id + 2)) }
            raws.append(raw)
        }
        let tooMany = try await RawPeer.dial(address)
        try await tooMany.write(hello(99, to: 1) + frame(.probe, []))
        try await tooMany.until { $0.isClosed }
        try await raws[0].close()
        try await node.until("the first one is gone") { !$0.transport.isConnected(NodeID(2)) }
        let next = try await RawPeer.dial(address)
        try await next.write(hello(99, to: 1) + frame(.probe, []))
        try await node.until("there is room") { $0.transport.isConnected(NodeID(99)) }
        for raw in raws.dropFirst() + [next] { try await raw.close() }
        try await node.stop()
    }
}
