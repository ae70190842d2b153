import MillraceBasics
import MillracePeerTransport
import TestSupport
import Testing

@Suite("Processes that end", .inRealTime)
struct EndingTests {
    @Test("all nodes notice that a process has ended, and that its successor is there")
    func ending() async throws {
        let nodes = try await startCluster(3)
        let address = try await nodes[2].on { $0.transport.boundAddress! }
        try await nodes[2].stop()
        for node in nodes.prefix(2) { try await node.until("it knows") { $0.ended == [NodeID(3)] } }
        let successor = TestNode(3, incarnation: 3_001, port: address.port)
        try await successor.start()
        for node in nodes.prefix(2) { try await successor.knows(node, at: node.on { $0.transport.boundAddress! }) }
        for node in nodes.prefix(2) { try await node.isConnected(successor) }
        try await successor.stop()
        for node in nodes.prefix(2) { try await node.until("it knows") { $0.ended == [NodeID(3), NodeID(3)] } }
        try await stopAll(Array(nodes.prefix(2)))
    }

    @Test("a node that refuses connections has not ended while another one reaches it")
    func firewall() async throws {
        let nodes = (1...3).map { TestNode(UInt32($0)) { $0.pulseInterval = .milliseconds(10) } }
        let nowhere = Address(host: "127.0.0.1", port: 1)
        var addresses: [Address] = []
        for node in nodes { addresses.append(try await node.start()) }
        let (wire, wired) = try await Wire.laid(to: addresses[0])
        // Node 3 reaches node 1 through the wire, and node 1 cannot dial it.
        for (from, to, address) in [
            (0, 1, addresses[1]), (0, 2, nowhere), (1, 0, addresses[0]), (1, 2, addresses[2]), (2, 0, wired),
            (2, 1, addresses[1]),
        ] {
            try await nodes[from].knows(nodes[to], at: address)
        }
        try await settle(nodes)
        try await nodes[0].until("node 2 has said whom it reaches") { $0.transport.othersReach(NodeID(3)) }
        let failed = try await nodes[0].on { $0.transport.statistics.peers[NodeID(3)]!.failedDials }
        try await wire.close()
        try await wire.cut()
        try await nodes[0].until("it was refused") {
            $0.transport.statistics.peers[NodeID(3)]!.failedDials > failed
        }
        for node in nodes { #expect(try await node.on { $0.ended }.isEmpty) }
        // Without node 2, node 1 knows no better.
        try await nodes[1].stop()
        try await nodes[0].until("it hears nobody") { Set($0.ended) == [NodeID(2), NodeID(3)] }
        try await nodes[0].stop()
        try await nodes[2].stop()
    }
}
