import Foundation
import MillraceBasics
import MillraceWire
import NIOCore
import TestSupport
import Testing

@testable import MillracePeerSecurity
@testable import MillracePeerTransport

@Suite("Nodes with certificates", .inRealTime)
final class TLSTests {
    private let folder = FileManager.default.temporaryDirectory.appendingPathComponent("millrace-peers-\(UUID())")
    private let authority: ThrowawayAuthority

    init() throws {
        try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true)
        authority = try ThrowawayAuthority()
    }

    deinit { try? FileManager.default.removeItem(at: folder) }

    /// A node with this certificate, which trusts our authority.
    private func node(
        _ id: UInt32, _ made: ThrowawayAuthority.Made, _ change: (inout PeerTransport.Configuration) -> Void = { _ in }
    ) throws -> TestNode {
        func write(_ name: String, _ text: String) throws -> String {
            let file = folder.appendingPathComponent("\(id)-\(name)")
            try Data(text.utf8).write(to: file)
            return file.path
        }
        let identity = try TLSIdentity(
            TLSFiles(
                certificate: try write("cert", made.certificate), key: try write("key", made.key),
                authority: try write("ca", authority.pem)),
            // It was good when the node started.
            now: Date(timeIntervalSinceNow: -3_000))
        return TestNode(id) {
            $0.protection = MutualTLS(identity)
            change(&$0)
        }
    }

    /// Node 2 dials node 1 through a wire; 1 cannot dial 2.
    private func connect(_ one: TestNode, _ two: TestNode) async throws -> Wire {
        let address = try await one.start()
        try await two.start()
        let (wire, wired) = try await Wire.laid(to: address)
        try await one.knows(two, at: Address(host: "127.0.0.1", port: 1))
        try await two.knows(one, at: wired)
        return wire
    }

    @Test("They talk, and nothing that they say can be read on the way")
    func encryption() async throws {
        let nodes = [try node(1, authority.make()), try node(2, authority.make())]
        let wire = try await connect(nodes[0], nodes[1])
        try await settle(nodes)
        let long = String(repeating: "a long message ", count: 10_000)
        #expect(try await nodes[1].send(long, to: NodeID(1)) == .queued)
        #expect(try await nodes[0].send("answer", to: NodeID(2)) == .queued)
        try await nodes[0].until("it has the message") { $0.received.count == 1 }
        try await nodes[1].until("it has the answer") { $0.received.count == 1 }
        #expect(try await nodes[0].texts() == ["2:" + long])
        let seen = String(decoding: try await wire.seen(), as: Unicode.ASCII.self)
        for word in ["MILLRACE", "a long message", "answer"] { #expect(!seen.contains(word)) }
        try await stopAll(nodes)
        try await wire.close()
    }

    enum Fault: CaseIterable { case stranger, expired, otherHost }

    @Test(
        "A stranger's, an expired and another node's certificate are refused, and the log says why",
        arguments: Fault.allCases)
    func refusals(fault: Fault) async throws {
        let (made, reason): (ThrowawayAuthority.Made, String) =
            switch fault {
            case .stranger: (try ThrowawayAuthority().make(), "was not issued by the authority of --tls-ca")
            case .expired: (try authority.make(lasting: -60), "expired on")
            case .otherHost: (try authority.make(for: ["node-9"], addresses: []), "its certificate is for node-9")
            }
        let (one, two) = (try node(1, authority.make()), try node(2, made))
        let wire = try await connect(one, two)
        try await one.until("it has said why") { $0.log.count(containing: reason) > 0 }
        try await two.until("it has tried again") { $0.transport.statistics.peers[NodeID(1)]!.failedDials > 2 }
        #expect(one.log.count(containing: reason) == 1)
        for node in [one, two] { #expect(try await node.on { $0.events.isEmpty && $0.fatals.isEmpty }) }
        try await stopAll([one, two])
        try await wire.close()
    }

    /// TLS accepts this certificate, as it accepts an expired one when it resumes a session.
    @Test("A node checks the dates of a certificate itself, and logs that even after another kind of fault")
    func dates() async throws {
        let one = try node(1, authority.make()) { configuration in
            var tls = configuration.protection as? MutualTLS
            tls?.clock = { Date(timeIntervalSinceNow: 7_200) }
            configuration.protection = tls
        }
        let (stranger, late) = (try node(2, ThrowawayAuthority().make()), try node(3, authority.make(lasting: 3_600)))
        let address = try await one.start()
        for (other, reason) in [(stranger, "was not issued"), (late, "expired on")] {
            _ = try await other.start()
            try await one.knows(other, at: Address(host: "127.0.0.1", port: 1))
            try await other.knows(one, at: address)
            try await one.until("it has said why") { $0.log.count(containing: reason) > 0 }
        }
        #expect(try await one.on { $0.events.isEmpty })
        try await stopAll([one, stranger, late])
    }

    /// Nodes 1, 2 and 3, of which 2 and 3 do not reach each other.
    private func startCluster(_ nodes: [TestNode]) async throws {
        var addresses: [Address] = []
        for node in nodes { addresses.append(try await node.start()) }
        for node in nodes {
            for (other, address) in zip(nodes, addresses) where other !== node {
                let isApart = ![node.id, other.id].contains(NodeID(1))
                try await node.knows(other, at: Address(host: "127.0.0.1", port: isApart ? 1 : address.port))
            }
        }
        try await settle(nodes, apart: [[2, 3]])
    }

    @Test("Two nodes that have never met talk through a third one")
    func relay() async throws {
        let nodes = try (1...3).map { try node($0, authority.make()) }
        try await startCluster(nodes)
        try await nodes[1].relay("there", to: NodeID(3))
        try await nodes[1].relay("and more", to: NodeID(3))
        try await nodes[2].until("it hears") { $0.received.count == 2 }
        #expect(try await nodes[2].texts() == ["2:there", "2:and more"])
        try await nodes[2].relay("and back", to: NodeID(2))
        try await nodes[1].until("it hears") { $0.received.count == 1 }
        #expect(try await nodes[1].texts() == ["3:and back"])
        try await stopAll(nodes)
    }

    @Test("The relaying node cannot speak for another one, and is not cut off for what others may have done")
    func forgery() async throws {
        let nodes = try (1...3).map { try node($0, authority.make()) }
        try await startCluster(nodes)
        // Node 1 makes up a message from node 2, without a signature.
        try await nodes[0].on { node in
            let victim = try #require(node.transport.peer(NodeID(3)))
            victim.queueRelay(from: NodeID(2), to: NodeID(3), Array("obey me".utf8), at: node.loop.now)
            node.transport.markDirty(victim)
            node.transport.flush()
        }
        try await nodes[2].until("it has refused it") {
            $0.transport.statistics.peers[NodeID(2)]!.droppedRelays == 1
        }
        #expect(nodes[2].log.count(containing: "from node 2, through node 1, was refused: it is not signed") == 1)
        try await nodes[1].relay("it is me", to: NodeID(3))
        try await nodes[2].until("it hears") { $0.received.count == 1 }
        #expect(try await nodes[2].texts() == ["2:it is me"])
        #expect(try await nodes[2].on { $0.events } == ["+1"])
        try await stopAll(nodes)
    }

    @Test("A node that looks for its cluster finds it at any address, and members there are who they say they are")
    func seeds() async throws {
        let one = try node(1, authority.make(for: ["node-1"], addresses: []))
        let address = try await one.start()
        // Node 3 looks at an address for which node 1 has no certificate. Node 4 has heard where node 1 should be.
        let new = try node(3, authority.make()) {
            $0.cluster = 0
            $0.seeds = [address]
        }
        let misled = try node(4, authority.make()) {
            $0.cluster = 0
            $0.seeds = [address]
            $0.peers = [NodeID(1): Address(host: "127.0.0.9", port: 1)]
        }
        for node in [new, misled] {
            try await one.knows(node, at: Address(host: "127.0.0.1", port: 1))
            try await node.start()
        }
        try await new.isConnected(one)
        try await misled.until("it has refused node 1") {
            $0.log.count(containing: "its certificate is for node-1, not for '127.0.0.9'") == 1
        }
        #expect(try await misled.on { $0.events.isEmpty })
        try await stopAll([one, new, misled])
    }

    @Test("A node without TLS stays out")
    func plain() async throws {
        let (one, two) = (try node(1, authority.make()), TestNode(2))
        let wire = try await connect(one, two)
        try await one.until("it has said why") { $0.log.count(containing: "does not speak TLS") == 1 }
        #expect(try await one.on { $0.events.isEmpty })
        try await stopAll([one, two])
        try await wire.close()
    }
}
