import MillraceBasics
import MillracePeerTransport
import MillraceWire
import Testing

@Suite("Handshake")
struct HandshakeTests {
    private let handshake = HandshakeRules(cluster: 0xEA57, node: NodeID(1), incarnation: 10)

    private func read(_ bytes: [UInt8]) throws -> Hello.Reading { try Hello.read(bytes.dropFirst(5)) }

    private func refusal(_ bytes: [UInt8], dialled: UInt32? = nil) throws -> Refusal? {
        handshake.refusal(of: try read(bytes), dialled: dialled.map { NodeID($0) }) { [2, 3].contains($0.rawValue) }
    }

    @Test("a hello survives the trip")
    func roundTrip() throws {
        let hello = Hello(cluster: .max, node: NodeID(7), target: NodeID(9), incarnation: .max, attempt: 3)
        #expect(try Hello.read(hello.encoded()[...]) == .hello(hello))
    }

    @Test("every truncated or prolonged hello is a violation")
    func damaged() {
        let good = Hello(cluster: 8, node: NodeID(7), target: NodeID(9), incarnation: 1, attempt: 3).encoded()
        for length in 0..<good.count {
            #expect(throws: ProtocolViolation.self) { try Hello.read(good.prefix(length)) }
        }
        #expect(throws: ProtocolViolation.self) { try Hello.read((good + [0])[...]) }
        #expect(throws: ProtocolViolation.self) { try Hello.read(([0] + good.dropFirst())[...]) }
    }

    @Test("a node without a cluster talks to everybody, and others only to their own")
    func clusters() throws {
        for (ours, theirs, fits) in [(0, 0, true), (0, 5, true), (5, 0, true), (5, 5, true), (5, 6, false)] {
            let handshake = HandshakeRules(cluster: UInt64(ours), node: NodeID(1), incarnation: 10)
            let refusal = handshake.refusal(
                of: try read(hello(2, to: 1, cluster: UInt64(theirs))), dialled: nil, isMember: { _ in true })
            #expect(refusal?.reason == (fits ? nil : .otherCluster))
        }
    }

    @Test("a node that may have missed new members accepts unknown nodes, but only of its own cluster")
    func unknownMembers() throws {
        for (accepts, theirs, fits) in [(false, 5, false), (true, 5, true), (true, 0, false), (true, 6, false)] {
            var handshake = HandshakeRules(cluster: 5, node: NodeID(1), incarnation: 10)
            handshake.acceptsUnknownMembers = accepts
            let refusal = handshake.refusal(
                of: try read(hello(2, to: 1, cluster: UInt64(theirs))), dialled: nil, isMember: { _ in false })
            #expect((refusal == nil) == fits)
        }
    }

    @Test("a hello has the layout of earlier releases")
    func recordedHello() throws {
        var bytes = Array("MILLRACE".utf8) + [3, 0]
        bytes += [17, 0, 0, 0, 0, 0, 0, 0]
        bytes += [2, 0, 0, 0] + [1, 0, 0, 0] + [8, 7, 6, 5, 4, 3, 2, 1] + [9, 0, 0, 0, 0, 0, 0, 0]
        let greeting = Hello(
            cluster: 17, node: NodeID(2), target: NodeID(1), incarnation: 0x0102_0304_0506_0708,
            attempt: 9)
        #expect(try Hello.read(bytes[...]) == .hello(greeting))
        #expect(greeting.encoded() == bytes)
    }

    @Test("each mismatch has its own reason, and words that say what to do")
    func reasons() throws {
        #expect(try refusal(hello(2, to: 1, cluster: 0xEA57)) == nil)
        #expect(try refusal(hello(2, to: 1, cluster: 0xEA57), dialled: 2) == nil)
        let cases: [([UInt8], UInt32?, Refusal.Reason, String)] = [
            (hello(2, to: 1, cluster: 0xEA57, version: 9), nil, .otherVersion, "stop all nodes"),
            (hello(2, to: 1, cluster: 0xEA57, version: 2), nil, .otherVersion, "stop all nodes"),
            (hello(2, to: 1, cluster: 0xBAD), nil, .otherCluster, "correct the addresses if two"),
            (hello(1, to: 3, cluster: 0xEA57, incarnation: 10), nil, .wrongNode, "leads back to node 1 itself"),
            (hello(1, to: 3, cluster: 0xEA57, incarnation: 11), nil, .duplicateNode, "two processes run as node 1"),
            (
                hello(2, to: 3, cluster: 0xEA57), nil, .wrongNode,
                "correct the address of node 3 in the configuration of node 2"
            ),
            (
                hello(3, to: 1, cluster: 0xEA57), 2, .wrongNode,
                "correct the address of node 2 in the configuration of node 1"
            ),
            (hello(4, to: 1, cluster: 0xEA57), nil, .unknownNode, "add it with 'millrace member add'"),
        ]
        for (bytes, dialled, reason, words) in cases {
            let refusal = try #require(try refusal(bytes, dialled: dialled))
            #expect(refusal.reason == reason)
            #expect(refusal.text.contains(words), "\(refusal.text)")
            // Whoever guesses identities must not learn the right one.
            #expect(!refusal.text.contains("ea57"), "\(refusal.text)")
        }
    }

    @Test("a refusal survives the trip; control characters and excess do not; a reason from the future is no error")
    func refusals() throws {
        let refusal = Refusal(.wrongNode, "text")
        #expect(try Refusal.read(refusal.encoded()[...]) == refusal)
        let nasty = try Refusal.read(
            Refusal(.violation, "a\u{1B}[2Jb\nc" + String(repeating: "é", count: 600)).encoded()[...])
        #expect(nasty.text.hasPrefix("a [2Jb cé"))
        #expect(
            nasty.text.utf8.count <= Refusal.maximumTextBytes && nasty.text.utf8.count > Refusal.maximumTextBytes - 2)
        #expect(try Refusal.read([200, 1, 0, 0, 0, 65]) == Refusal(.unknown, "A"))
        #expect(throws: ProtocolViolation.self) { try Refusal.read([1, 9, 0, 0, 0, 65]) }
    }
}
