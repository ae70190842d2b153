import MillraceBasics
import MillracePeerSecurity
import NIOCore
import TestSupport
import Testing

@testable import MillracePeerTransport

@Suite("Datagrams between nodes", .inRealTime) struct DatagramTests {
    @Test("Each number counts once, and not if it is far behind")
    func window() {
        var window = DatagramWindow()
        let size = DatagramWindow.size
        func accepted(_ numbers: UInt64...) -> [Bool] { numbers.map { window.accept($0) } }
        #expect(accepted(0, 3, 1, 3, 2, 1) == [false, true, true, false, true, false])
        #expect(accepted(size + 3, 3, 4, 4) == [true, false, true, false])
        #expect(accepted(.max, size + 3, .max, .max - size + 1, .max - size) == [true, false, false, true, false])
    }

    @Test(
        "Random numbers are accepted as a simple list would accept them",
        arguments: Tier.sample(0..<10 as Range<UInt64>, first: 2))
    func randomNumbers(seed: UInt64) {
        var random = SplitMix64(seed: seed)
        var window = DatagramWindow()
        var seen: Set<UInt64> = []
        var newest: UInt64 = 0
        for _ in 0..<20_000 {
            let number = max(
                1, newest + random.next(below: 60) &- random.next(below: random.next(below: 20) == 0 ? 1_500 : 50))
            guard number < 1 << 63 else { continue }
            let isNew = !seen.contains(number) && number + DatagramWindow.size > newest
            #expect(window.accept(number) == isNew)
            seen.insert(number)
            newest = max(newest, number)
        }
    }

    /// Two connected nodes that have heard each other's datagrams.
    private func pair(isClosedAtFirst: Bool = false, _ body: (TestNode, TestNode) async throws -> Void) async throws {
        let nodes = [1, 2].map { TestNode($0) { $0.datagrams = SealedDatagrams() } }
        let addresses = [try await nodes[0].start(), try await nodes[1].start()]
        if isClosedAtFirst {
            try await nodes[0].on { _ = $0.transport.datagramChannel?.close() }
        }
        try await nodes[0].knows(nodes[1], at: addresses[1])
        try await nodes[1].knows(nodes[0], at: addresses[0])
        for (node, other) in [(nodes[0], nodes[1]), (nodes[1], nodes[0])] {
            try await node.until("datagrams arrive") {
                $0.transport.peer(other.id)?.datagrams?.works(at: $0.loop.now, limit: .hours(1)) == true
            }
        }
        try await body(nodes[0], nodes[1])
        try await stopAll(nodes)
    }

    @Test("Nodes that connect while a port is closed after an error use datagrams once it is open again")
    func reopened() async throws { try await pair(isClosedAtFirst: true) { _, _ in } }

    @Test("Short messages travel as datagrams, and long ones over the connection")
    func messages() async throws {
        try await pair { one, other in
            let longest = DatagramLane.maximumBytes - DatagramLane.headerBytes - SealedDatagrams().sealBytes
            try await one.on { node in
                for count in [1, longest, longest + 1] {
                    #expect(
                        node.transport.send([UInt8](repeating: 7, count: count), to: other.id, asDatagram: true)
                            == .queued)
                }
                #expect(node.transport.send([7, 7], to: other.id) == .queued)
                node.transport.flush()
                #expect(node.transport.statistics.peers[other.id]?.datagramsSent == 2)
            }
            try await other.until("all four have arrived") { $0.received.count == 4 }
            let sizes = try await other.on { $0.received.map(\.bytes.count) }
            #expect(sizes.sorted() == [1, 2, longest, longest + 1])
        }
    }

    @Test("Forged and repeated datagrams are dropped")
    func forgeries() async throws {
        try await pair { one, other in
            let good = try await one.on { $0.transport.peer(other.id)!.datagrams!.seal([5, 5])!.bytes }
            var forged = good
            forged[good.count - 1] ^= 1
            var renumbered = good
            renumbered[8] ^= 0x40
            try await other.on { [forged, renumbered] node in
                for datagram in [forged, renumbered, Array(good.prefix(20)), [], good, good] {
                    _ = node.transport.received(datagram: ByteBuffer(bytes: datagram))
                }
                #expect(node.received.map(\.bytes) == [[5, 5]])
                #expect(node.transport.statistics.droppedDatagrams == 5)
            }
        }
    }

    @Test("Where no datagrams arrive, messages use the connection")
    func blocked() async throws {
        // Only one of them uses datagrams, as if a firewall dropped them.
        let nodes = [TestNode(1) { $0.datagrams = SealedDatagrams() }, TestNode(2)]
        let addresses = [try await nodes[0].start(), try await nodes[1].start()]
        try await nodes[0].knows(nodes[1], at: addresses[1])
        try await nodes[1].knows(nodes[0], at: addresses[0])
        try await settle(nodes)
        try await nodes[0].on { node in
            _ = node.transport.send([9], to: NodeID(2), asDatagram: true)
            node.transport.flush()
            #expect(node.transport.statistics.peers[NodeID(2)]?.datagramsSent == 0)
        }
        try await nodes[1].until("the message has arrived") { $0.received.count == 1 }
        try await stopAll(nodes)
    }

    @Test("Datagrams are used only while they arrive in both directions")
    func oneWay() throws {
        let protection = SealedDatagrams()
        let offers = (0..<2).map { DatagramOffer(lane: UInt64($0), port: 1, key: protection.makeKey()) }
        var lanes = offers.map { DatagramLane(offer: $0, protection) }
        for i in 0..<2 { lanes[i].accept(offers[1 - i], at: "127.0.0.1", protection) }
        var now = NIODeadline.uptimeNanoseconds(0)
        let limit = TimeAmount.milliseconds(250)
        for senders in [[0], [0, 1], [1]] {
            for _ in 0..<12 {
                now = now + .milliseconds(50)
                for i in senders {
                    let bytes = lanes[i].pulse(at: now, limit: limit)!.bytes
                    var reader = ByteReader(Array(bytes[8..<16]))
                    let number = try reader.read(UInt64.self)
                    _ = lanes[1 - i].open(bytes[16...], number: number, at: now)
                }
            }
            for lane in lanes { #expect(lane.works(at: now, limit: limit) == (senders.count == 2)) }
        }
    }
}
