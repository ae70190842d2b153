import MillraceBasics
import MillraceNodeRuntime
import MillraceOwners
import Raft
import TestSupport
import Testing

/// An encoded message decodes to the same message. Other bytes are refused, or they encode another message.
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

    @Test("A changed message causes an error at worst; if it still decodes, it keeps its meaning")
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
            if !message.isFaithful(to: bytes) { Issue.record("\(bytes)") }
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
                bytes[0] = 3
                bytes[1] = UInt8(generator.chance(oneIn: 2) ? 1 + generator.below(20) : 32 + generator.below(4))
            }
            guard let message = try? PeerCodec.decode(bytes[...]) else { continue }
            if !message.isFaithful(to: bytes) { Issue.record("\(bytes)") }
        }
    }
}
