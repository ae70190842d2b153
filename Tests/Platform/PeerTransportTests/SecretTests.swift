import Crypto
import MillraceBasics
import MillracePeerSecurity
import MillracePeerTransport
import MillraceWire
import NIOCore
import NIOEmbedded
import TestSupport
import Testing

@Suite("Nodes with a shared secret", .inRealTime)
struct SecretTests {
    private let secret = ClusterSecret.random()

    /// Nodes 1 and 2. Node 2 dials 1 through a wire, and 1 cannot dial 2.
    private func pair(_ one: [ClusterSecret], _ two: [ClusterSecret]) async throws -> ([TestNode], Wire) {
        let nodes = [one, two].enumerated().map { i, secrets in
            TestNode(UInt32(i + 1)) { if !secrets.isEmpty { $0.protection = SharedSecret(secrets) } }
        }
        let address = try await nodes[0].start()
        try await nodes[1].start()
        let (wire, wired) = try await Wire.laid(to: address)
        try await nodes[0].knows(nodes[1], at: Address(host: "127.0.0.1", port: 1))
        try await nodes[1].knows(nodes[0], at: wired)
        return (nodes, wire)
    }

    @Test("They talk, and nothing that they say can be read on the way")
    func encryption() async throws {
        let (nodes, wire) = try await pair([secret], [secret])
        try await settle(nodes)
        let long = String(repeating: "a long message ", count: 10_000)
        for text in ["short", long] { #expect(try await nodes[1].send(text, to: NodeID(1)) == .queued) }
        #expect(try await nodes[0].send("answer", to: NodeID(2)) == .queued)
        try await nodes[0].until("it has both messages") { $0.received.count == 2 }
        try await nodes[1].until("it has the answer") { $0.received.count == 1 }
        #expect(try await nodes[0].texts() == ["2:short", "2:" + long])
        #expect(try await nodes[1].texts() == ["1:answer"])
        let seen = String(decoding: try await wire.seen(), as: Unicode.ASCII.self)
        #expect(seen.utf8.count > long.utf8.count)
        for word in ["MILLRACE", "test", "short", "a long message", "answer"] { #expect(!seen.contains(word)) }
        try await stopAll(nodes)
        try await wire.close()
    }

    @Test("Somebody with another secret, or without one, stays out, and both logs say why, once", arguments: 0..<3)
    func strangers(kind: Int) async throws {
        let (one, two, words): ([ClusterSecret], [ClusterSecret], (String, String)) =
            switch kind {
            case 0:
                (
                    [secret], [.random()],
                    ("a node with a different secret was refused", "refuses us: it has a different secret")
                )
            case 1: ([secret], [], ("a node without the cluster's secret was refused", "only to those that have the"))
            default: ([], [secret], ("because this one has none", "refuses us: it has no secret"))
            }
        let (nodes, wire) = try await pair(one, two)
        try await nodes[1].until("it has tried") { $0.transport.statistics.peers[NodeID(1)]!.failedDials > 3 }
        for (node, word) in zip(nodes, [words.0, words.1]) {
            #expect(node.log.count(containing: word) == 1, "\(node.log.lines)")
            #expect(node.log.count(containing: "--secret-file") == 1, "\(node.log.lines)")
            #expect(try await node.on { $0.events.isEmpty && $0.fatals.isEmpty })
        }
        try await stopAll(nodes)
        try await wire.close()
    }

    @Test("What has happened for a while is logged again")
    func complaintsReturn() async throws {
        let node = TestNode(1) {
            $0.protection = SharedSecret([secret])
            $0.complaintInterval = .zero
        }
        let address = try await node.start()
        for _ in 0..<2 {
            let raw = try await RawPeer.dial(address)
            try await raw.write(hello(3, to: 1))
            #expect(try await raw.refusal()?.reason == .unauthorised)
        }
        #expect(node.log.count(containing: "without the cluster's secret") == 2)
        try await node.stop()
    }

    @Test("A changed bit ends the connection, and nothing of the message is delivered")
    func tampering() async throws {
        let (nodes, wire) = try await pair([secret], [secret])
        try await settle(nodes)
        try await nodes[1].on { node in
            wire.damageNext()
            node.transport.send(Array("transfer 10".utf8), to: NodeID(1))
            node.transport.flush()
        }
        try await nodes[0].until("it has cut the connection") { $0.events.prefix(2) == ["+2", "-2"] }
        #expect(nodes[0].log.count(containing: "modified, replayed or dropped in transit") == 1)
        #expect(try await nodes[0].on { $0.received.isEmpty })
        // The two find each other again.
        try await settle(nodes)
        try await stopAll(nodes)
        try await wire.close()
    }

    @Test("Embedded clients need no secret, only their token, and learn at the nodes' port where to go")
    func clients() async throws {
        let node = TestNode(1) {
            $0.protection = SharedSecret([secret])
            $0.clientListen = Address(host: "127.0.0.1", port: 0)
        }
        let peers = try await node.start()
        let clientHello = frame(.clientHello, ClientHello(name: "c", token: "").encoded())
        let client = try await RawPeer.dial(try #require(try await node.on { $0.transport.boundClientAddress }))
        try await client.write(clientHello)
        try await client.until { $0.frames.map(\.kind) == [.clientWelcome] }
        let lost = try await RawPeer.dial(peers)
        try await lost.write(clientHello)
        #expect(try await lost.refusal()?.reason == .wrongPort)
        try await client.close()
        try await node.stop()
    }

    @Test(
        "A stranger's bytes never get through to the node, byte by byte or all at once",
        arguments: 0..<40 as Range<UInt64>)
    func fuzz(seed: UInt64) throws {
        var generator = SplitMix64(seed: seed)
        let loop = EmbeddedEventLoop()
        let node = TestNode(2, loop: loop) { $0.protection = SharedSecret([secret]) }
        let channel = try node.accept(expecting: 3, on: loop)
        try channel.connect(to: SocketAddress(ipAddress: "127.0.0.1", port: 9)).wait()
        let junk = (0..<generator.below(200)).map { _ in UInt8(truncatingIfNeeded: generator.next()) }
        let (_, greeting) = SecretSession.dial(with: secret, ours: .init())
        let parts = [
            Array(buffer: greeting), frame(.sealed, junk), hello(3, to: 2), frame(.probe, []), frame(.refusal, [1]),
        ]
        var bytes = (0..<4).flatMap { _ in parts[generator.below(parts.count)] }
        for _ in 0..<generator.below(4) { bytes[generator.below(bytes.count)] ^= UInt8(1 << generator.below(8)) }
        if seed % 2 == 0 {
            _ = try? channel.writeInbound(ByteBuffer(bytes: bytes))
        } else {
            for byte in bytes where channel.isActive { _ = try? channel.writeInbound(ByteBuffer(bytes: [byte])) }
        }
        #expect(node.events.isEmpty && node.received.isEmpty)
        _ = try? channel.finish(acceptAlreadyClosed: true)
    }
}
