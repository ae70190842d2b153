import Basics
import NodeRuntime
import Owners
import Raft
import Testing
import TestSupport

/// An encoded message decodes to the same message. Other bytes are refused, or they are the only encoding of another
/// message.
struct RoundTripTests {
    @Test("Every kind of message can be encoded and decoded", arguments: 0..<SplitMix64.kinds)
    func everyKind(kind: Int) throws {
        for seed in 0..<300 {
            var generator = SplitMix64(seed: UInt64(1_000 * kind + seed))
            let message = generator.message(ofKind: kind)
            let bytes = PeerCodec.encode(message)
            #expect(try PeerCodec.decode(bytes[...]) == message, "kind \(kind), seed \(seed)")
        }
    }

    @Test("Messages for old nodes have no disks, and are understood", arguments: 0..<SplitMix64.kinds)
    func oldVersion(kind: Int) throws {
        for seed in 0..<300 {
            var generator = SplitMix64(seed: UInt64(1_000 * kind + seed))
            var message = generator.message(ofKind: kind)
            // Nil means that an old node does not know the message.
            guard let bytes = PeerCodec.encodeForOldNode(message) else { continue }
            if case .raft(var raft) = message {
                raft.disk = 0
                if case .heartbeatResponse(let sequence, let context) = raft.body {
                    raft.body = .heartbeatResponse(
                        sequence: sequence, context: Array(context.prefix(NodeStatus.firstBytes)))
                }
                if case .snapshotChunk(var chunk) = raft.body {
                    chunk.members = Membership(voters: chunk.members.voters.map(\.id))
                    raft.body = .snapshotChunk(chunk)
                }
                message = .raft(raft)
            }
            #expect(try PeerCodec.decode(bytes[...]) == message, "kind \(kind), seed \(seed)")
        }
    }

    @Test("What version 0.1 sent is still understood")
    func recorded() throws {
        let vote: [UInt8] = [2, 3] + [1, 0, 0, 0] + [2, 0, 0, 0] + u64(5) + u64(40) + u64(4)
        #expect(
            try PeerCodec.decode(vote[...])
                == .raft(
                    Message(from: NodeID(1), to: NodeID(2), term: 5, body: .vote(lastIndex: 40, lastTerm: 4))))
        let chunk: [UInt8] =
            [2, 10] + [1, 0, 0, 0] + [3, 0, 0, 0] + u64(5) + u64(40) + u64(4)
            + [3, 0, 0, 0] + [1, 0, 0, 0] + [2, 0, 0, 0] + [3, 0, 0, 0] + u64(2) + u64(99) + u64(0) + [
                2, 0, 0, 0, 7, 8,
            ]
        let members = Membership(voters: [NodeID(1), NodeID(2), NodeID(3)])
        let expected = SnapshotChunk(
            lastEntry: (index: 40, term: 4), members: members, totalBytes: 2, checksum: 99, offset: 0, bytes: [7, 8])
        #expect(
            try PeerCodec.decode(chunk[...])
                == .raft(Message(from: NodeID(1), to: NodeID(3), term: 5, body: .snapshotChunk(expected))))
    }

    private func u64(_ number: UInt8) -> [UInt8] { [number, 0, 0, 0, 0, 0, 0, 0] }

    /// Encodes a message in the version of `bytes`.
    private func encodedLike(_ bytes: [UInt8], _ message: PeerMessage) -> [UInt8] {
        bytes.first == 2 ? PeerCodec.encodeForOldNode(message) ?? [] : PeerCodec.encode(message)
    }

    @Test("A message can be read from the middle of a buffer")
    func inTheMiddle() throws {
        var generator = SplitMix64(seed: 1)
        for kind in 0..<SplitMix64.kinds {
            let message = generator.message(ofKind: kind)
            let bytes = PeerCodec.encode(message)
            let buffer = [9, 9, 9] + bytes + [9, 9]
            #expect(try PeerCodec.decode(buffer[3..<3 + bytes.count]) == message, "kind \(kind)")
        }
    }

    @Test("An incomplete message is refused", arguments: 0..<SplitMix64.kinds)
    func truncation(kind: Int) {
        var generator = SplitMix64(seed: UInt64(kind))
        for _ in 0..<(Tier.isLong ? 20 : 3) {
            let bytes = PeerCodec.encode(generator.message(ofKind: kind))
            for count in 0..<bytes.count {
                #expect(throws: (any Error).self, "kind \(kind), \(count) of \(bytes.count) bytes") {
                    try PeerCodec.decode(bytes[..<count])
                }
            }
        }
    }

    @Test("Bytes after a message are refused", arguments: 0..<SplitMix64.kinds)
    func trailing(kind: Int) {
        var generator = SplitMix64(seed: UInt64(kind))
        for _ in 0..<20 {
            let bytes = PeerCodec.encode(generator.message(ofKind: kind))
            #expect(throws: (any Error).self, "kind \(kind)") { try PeerCodec.decode((bytes + [0])[...]) }
        }
    }

    @Test("A changed message causes an error at worst; if it still decodes, it encodes to the same bytes")
    func mutations() throws {
        var (refused, taken) = (0, 0)
        var valid: [UInt8] = []
        for seed in FuzzRun("messages between nodes", usually: 20_000) {
            var generator = SplitMix64(seed: UInt64(seed))
            if valid.isEmpty || seed % 8 == 0 {
                valid = PeerCodec.encode(generator.message(ofKind: seed / 8 % SplitMix64.kinds))
            }
            var bytes = valid
            generator.change(&bytes)
            guard let message = try? PeerCodec.decode(bytes[...]) else {
                refused += 1
                continue
            }
            taken += 1
            if encodedLike(bytes, message) != bytes { Issue.record("\(bytes)") }
        }
        #expect(
            refused > FuzzRun.share(of: 1_000) && taken > FuzzRun.share(of: 1_000), "\(refused) refused, \(taken) taken"
        )
    }

    @Test("Random bytes never trap")
    func randomBytes() {
        for seed in FuzzRun("random bytes between nodes", usually: 20_000) {
            var generator = SplitMix64(seed: UInt64(seed))
            var bytes = generator.bytes(upTo: 200)
            // With a valid beginning, the decoder gets further.
            if bytes.count > 2, generator.chance(oneIn: 2) {
                bytes[0] = generator.chance(oneIn: 2) ? 2 : 3
                bytes[1] = UInt8(generator.chance(oneIn: 2) ? 1 + generator.below(20) : 32 + generator.below(4))
            }
            guard let message = try? PeerCodec.decode(bytes[...]) else { continue }
            if encodedLike(bytes, message) != bytes { Issue.record("\(bytes)") }
        }
    }
}
