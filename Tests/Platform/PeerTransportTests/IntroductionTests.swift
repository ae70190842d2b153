import MillraceBasics
import MillracePeerTransport
import MillraceWire
import NIOCore
import TestSupport
import Testing

@Suite("Introductions", .inRealTime)
struct IntroductionTests {
    @Test("a peer introduces itself first, and again after a change; its successor of version 0.1 does not")
    func introductions() async throws {
        let (listener, peer): (TestNode, TestNode) = (TestNode(1), TestNode(2))
        let address: Address = try await listener.start()
        try await listener.on { $0.transport.setPeers([NodeID(2): nil]) }
        try await peer.on { $0.transport.introduce(with: Array("starting".utf8)) }
        try await peer.start()
        try await peer.knows(listener, at: address)
        try await listener.until("it has heard") { !$0.introductions.isEmpty }
        try await peer.on { $0.transport.introduce(with: Array("serving".utf8)) }
        try await listener.until("it has heard again") { $0.introductions.count > 1 }
        #expect(try await listener.on { $0.transport.hasIntroducedItself(NodeID(2)) })
        try await peer.stop()

        let older = TestNode(2, incarnation: 2_001)
        try await older.start()
        try await older.knows(listener, at: address)
        try await listener.until("a pulse has come") { $0.introductions.count > 2 }
        #expect(try await listener.on { $0.introductions } == ["starting", "serving", "-"])
        #expect(try await listener.on { !$0.transport.hasIntroducedItself(NodeID(2)) && $0.received.isEmpty })
        try await stopAll([listener, older])
    }

    @Test("a peer whose introduction is refused loses its connection, and none of its messages counts")
    func refused() async throws {
        let listener = TestNode(1)
        let address: Address = try await listener.start()
        try await listener.on { $0.transport.setPeers([NodeID(2): nil]) }
        let old = try await RawPeer.dial(address)
        var frames = ByteBuffer()
        frames.append(relayFrom: NodeID(0), to: NodeID(1), Array("too old".utf8))
        let hello = Hello(cluster: 0, node: NodeID(2), target: NodeID(1), incarnation: 5, attempt: 1)
        try await old.write(
            frame(.hello, hello.encoded()) + frame(.probe, []) + Array(buffer: frames) + frame(.message, [1]))
        #expect(try await old.refusal() == Refusal(.otherVersion, "stop all nodes"))
        #expect(try await listener.on { $0.received.isEmpty })
        try await listener.stop()
    }
}
