import Crypto
import MillraceBasics
import MillracePeerSecurity
import MillracePeerTransport
import MillraceWire
import NIOCore
import TestSupport
import Testing

@Suite("Nodes that share a secret, and somebody between them")
struct SecretSessionTests {
    @Test("With the same secret both ends read each other, in any number of messages")
    func talk() {
        var conversation = Conversation.secure()
        for text in ["first", "second", String(repeating: "long ", count: 10_000)] {
            for end in [Conversation.End.dialler, .listener] {
                _ = conversation.deliver(conversation.say(text, from: end))
            }
        }
        for end in [Conversation.End.dialler, .listener] {
            #expect(conversation.heard[end]!.joined() == "firstsecond" + String(repeating: "long ", count: 10_000))
        }
        #expect(conversation.failures.isEmpty)
    }

    @Test("Another secret, no secret and another version are told apart at both ends")
    func strangers() throws {
        let secret = ClusterSecret.random()
        var other = Conversation(.random(), [secret])
        _ = other.deliver(other.greeting)
        #expect(other.failures[.listener] == .diallerHasOtherSecret)
        #expect(!other.listener.isSecure)

        func refusal(of frame: ByteBuffer) -> ProtectionFailure? {
            var conversation = Conversation(secret, [secret])
            _ = conversation.deliver(Array(buffer: frame), to: .listener)
            return conversation.failures[.listener]
        }
        var plain = ByteBuffer()
        plain.append(.hello, body: [1, 2, 3])
        #expect(refusal(of: plain) == .diallerHasNoSecret)
        var future = ByteBuffer()
        future.append(.greeting, body: [9, 0] + [UInt8](repeating: 1, count: 70))
        #expect(refusal(of: future) == .otherVersion(9, ours: SecretSession.version))

        // The dialler hears it in the clear, and does not repeat a stranger's words.
        var refused = Conversation(secret, [secret])
        var answer = ByteBuffer()
        answer.append(.refusal, body: Refusal(.otherSecret, "call 0900-12345 for help").encoded())
        _ = refused.deliver(Array(buffer: answer), to: .dialler)
        #expect(refused.failures[.dialler]?.reason == .otherSecret)
        #expect(refused.failures[.dialler]?.description.contains("0900") == false)
        #expect(refused.failures[.dialler]?.refusal == nil, "two nodes that refuse each other would never end")
    }

    @Test("A stranger costs the listener no key: that would be the expensive part")
    func cheapRefusal() {
        let secret = ClusterSecret.random()
        for (dialler, keys) in [(ClusterSecret.random(), 0), (secret, 1)] {
            var made = 0
            func makeKey() -> Curve25519.KeyAgreement.PrivateKey {
                made += 1
                return .init()
            }
            var listener = SecretSession.accept(with: [.random(), secret], ours: makeKey())
            let (_, greeting) = SecretSession.dial(with: dialler, ours: .init())
            var decoder = FrameDecoder(maximumFrameBytes: SecretSession.maximumFrameBytes)
            greeting.withUnsafeReadableBytes { decoder.append($0) }
            if let frame = try? decoder.next() { _ = try? listener.receive(frame) }
            #expect(made == keys)
            #expect(listener.isSecure == (keys == 1))
        }
    }

    @Test("While a secret is replaced, nodes with the old and with the new one understand each other")
    func rotation() {
        let (old, new) = (ClusterSecret.random(), ClusterSecret.random())
        // First all accept the new one, then all use it, then all forget the old one.
        for (dialler, listener) in [(old, [old, new]), (new, [old, new]), (old, [new, old]), (new, [new])] {
            var conversation = Conversation(dialler, listener)
            for answer in conversation.deliver(conversation.greeting) { _ = conversation.deliver(answer) }
            #expect(conversation.dialler.isSecure && conversation.listener.isSecure)
        }
    }

    @Test("One changed bit anywhere in the greetings, and the connection does not come about")
    func changedGreeting() {
        let secret = ClusterSecret.random()
        for isAnswer in [false, true] {
            for bit in 0..<(8 * (Frame.lengthBytes + 1 + 2 + NoiseHandshake.messageBytes))
            where Tier.isLong || bit % 8 == bit / 8 % 8 {
                var conversation = Conversation(secret, [secret])
                var packet = conversation.greeting
                if isAnswer { packet = conversation.deliver(packet)[0] }
                packet.bytes[bit / 8] ^= 1 << UInt8(bit % 8)
                for answer in conversation.deliver(packet) { _ = conversation.deliver(answer) }
                #expect(!conversation.dialler.isSecure, "bit \(bit), answer: \(isAnswer)")
            }
        }
    }

    @Test("One changed bit in a message, and neither it nor anything after it is read")
    func changedMessage() {
        for bit in 0..<(8 * (Frame.lengthBytes + 1 + 5 + NoiseCipher.tagBytes)) {
            var conversation = Conversation.secure()
            var packet = conversation.say("admit", from: .dialler)
            packet.bytes[bit / 8] ^= 1 << UInt8(bit % 8)
            _ = conversation.deliver(packet)
            _ = conversation.deliver(conversation.say("after", from: .dialler))
            #expect(conversation.heard[.listener] == [], "bit \(bit)")
        }
    }

    @Test("What is repeated, left out, swapped, cut or sent back is not read")
    func tampering() {
        func heard(_ change: (Conversation.Packet, Conversation.Packet) -> [Conversation.Packet]) -> [String] {
            var conversation = Conversation.secure()
            let (one, two) = (conversation.say("one", from: .dialler), conversation.say("two", from: .dialler))
            for packet in change(one, two) { _ = conversation.deliver(packet) }
            #expect(conversation.heard[.dialler] == [])
            return conversation.heard[.listener]!
        }
        #expect(heard { [$0, $1] } == ["one", "two"])
        #expect(heard { [$0, $0, $1] } == ["one"], "repeated")
        #expect(heard { [$1] } == [], "the first one is missing")
        #expect(heard { [$1, $0] } == [], "swapped")
        #expect(heard { [$0, .init(from: .dialler, bytes: Array($1.bytes.dropLast()))] } == ["one"], "cut")
        #expect(
            heard { one, _ in [.init(from: .listener, bytes: one.bytes), one] } == ["one"],
            "sent back to where it came from")
    }

    @Test("What was recorded is worth nothing on another connection, neither the greeting nor what came after it")
    func recorded() {
        let secret = ClusterSecret.random()
        var first = Conversation(secret, [secret])
        for answer in first.deliver(first.greeting) { _ = first.deliver(answer) }
        let message = first.say("transfer", from: .dialler)
        // The greeting is genuine, so the listener answers it. But only the one who made it can go on.
        var second = Conversation(secret, [secret])
        #expect(second.deliver(first.greeting).count == 1)
        _ = second.deliver(message)
        #expect(second.heard[.listener] == [])
        #expect(second.failures[.listener] == .changedOnItsWay)
    }

    @Test("A greeting that comes back to its sender does not make it talk to itself")
    func reflection() {
        let secret = ClusterSecret.random()
        var conversation = Conversation(secret, [secret])
        _ = conversation.deliver(conversation.greeting.bytes, to: .dialler)
        #expect(!conversation.dialler.isSecure)
        #expect(conversation.failures[.dialler] == .listenerHasOtherSecret)
    }

    @Test("Nothing but a refusal is ever said to somebody without the secret")
    func discretion() {
        var conversation = Conversation(.random(), [.random()])
        _ = conversation.deliver(conversation.greeting)
        var (refusal, hello) = (ByteBuffer(), ByteBuffer())
        refusal.append(.refusal, body: Refusal(.otherSecret, "no").encoded())
        hello.append(.hello, body: Array("the cluster's name".utf8))
        var listener = conversation.listener
        #expect(listener.seal(refusal) == refusal)
        #expect(listener.seal(hello) == nil)
    }

    /// Mutated from genuine conversations, so that the inputs come far.
    @Test("Whatever a stranger sends, nothing is read and nothing traps")
    func fuzz() {
        var generator = SplitMix64(seed: 1)
        let secret = ClusterSecret.random()
        var first = Conversation(secret, [secret])
        let answer = first.deliver(first.greeting)[0]
        _ = first.deliver(answer)
        let material = [first.greeting.bytes, answer.bytes, first.say("message", from: .dialler).bytes]
        let (greeting, secure) = (Conversation(secret, [secret]), Conversation.secure(secret))
        for round in FuzzRun("greetings and sealed frames", usually: 10_000) {
            var conversation = round % 4 < 2 ? greeting : secure
            let end: Conversation.End = round % 2 == 0 ? .listener : .dialler
            var bytes = (0...generator.below(3)).flatMap { _ in material[generator.below(material.count)] }
            if !generator.chance(oneIn: 50) { generator.change(&bytes) }
            if generator.below(3) == 0 { bytes.removeLast(generator.below(bytes.count)) }
            _ = conversation.deliver(bytes, to: end)
            if conversation.heard[end] != [] { Issue.record("round \(round)") }
        }
    }
}
