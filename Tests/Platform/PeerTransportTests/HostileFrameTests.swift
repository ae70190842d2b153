import MillraceBasics
import MillracePeerSecurity
import MillraceWire
import NIOCore
import TestSupport
import Testing

@testable import MillracePeerTransport

@Suite("Changed frames")
struct HostileFrameTests {
    private static let corpus = [
        hello(3, to: 2), hello(3, to: 2, version: 2),
        frame(.refusal, Refusal(.otherCluster, "correct the addresses").encoded()),
        frame(.clientHello, ClientHello(name: "orders", token: "secret").encoded()),
        frame(.clientWelcome, ClientWelcome(node: NodeID(1), incarnation: 5).encoded()),
        frame(.pulse, Pulse(cluster: 9, hearsReceiver: true, reaches: [NodeID(1), NodeID(3)]).encoded()),
        frame(.message, Array("hello".utf8)), relayFrame(from: 1, to: 3, "x"), frame(.probe, []),
        frame(.datagrams, offer.encoded()),
    ]
    private static var offer: DatagramOffer { DatagramOffer(lane: 7, port: 7101, key: Array(1...32)) }

    @Test("A changed greeting causes an error at worst")
    func greetings() {
        var random = SplitMix64(seed: 1)
        var (taken, refused) = (0, 0)
        for _ in FuzzRun("frames", usually: 20_000) {
            var bytes = random.pick(Self.corpus) + random.pick(Self.corpus)
            random.change(&bytes)
            var decoder = FrameDecoder(maximumFrameBytes: Frame.maximumHandshakeBytes)
            let cut = random.below(bytes.count + 1)
            do {
                for piece in [bytes[..<cut], bytes[cut...]] {
                    piece.withUnsafeBytes { decoder.append($0) }
                    while let frame = try decoder.next() {
                        try read(frame)
                        taken += 1
                    }
                }
            } catch {
                refused += 1
            }
        }
        #expect(taken > FuzzRun.share(of: 1_000) && refused > FuzzRun.share(of: 1_000))
    }

    @Test("A datagram whose number or content was changed is dropped")
    func datagrams() {
        var lane = DatagramLane(offer: Self.offer, SealedDatagrams())
        let sealed = SealedDatagrams().makeSeal(key: Self.offer.key).seal([1, 2, 3], number: 500)
        var random = SplitMix64(seed: 1)
        for _ in FuzzRun("datagrams", usually: 2_000) {
            var (bytes, number) = (sealed, UInt64(500))
            if random.chance(oneIn: 4) { number = random.number() } else { random.change(&bytes) }
            if random.chance(oneIn: 4) { bytes.removeLast(random.below(bytes.count + 1)) }
            if bytes == sealed, number == 500 { continue }
            if lane.open(bytes[...], number: number, at: .distantPast) != nil { Issue.record("\(number): \(bytes)") }
        }
        // None of them has moved the window.
        let genuine = lane.open(sealed[...], number: 500, at: .distantPast)
        #expect(genuine == [1, 2, 3])
    }

    private func read(_ frame: Frame) throws(ProtocolViolation) {
        switch frame.kind {
        case .hello: _ = try Hello.read(frame.body)
        case .refusal: _ = try Refusal.read(frame.body)
        case .clientHello: _ = try ClientHello.read(frame.body)
        case .clientWelcome: _ = try ClientWelcome.read(frame.body)
        case .pulse: _ = try Pulse.read(frame.body)
        case .datagrams: _ = try DatagramOffer.read(frame.body)
        case .relay: _ = try RelayHeader(frame.body)
        case .message, .probe, .greeting, .sealed: break
        }
    }
}
