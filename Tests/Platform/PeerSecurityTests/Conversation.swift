import Crypto
import MillraceBasics
import MillracePeerSecurity
import MillracePeerTransport
import MillraceWire
import NIOCore

/// Two nodes with a secret, and every byte that travels between them.
struct Conversation {
    enum End { case dialler, listener }

    /// One write: whose it is, and its bytes.
    struct Packet {
        var from: End
        var bytes: [UInt8]
    }

    private(set) var dialler: SecretSession
    private(set) var listener: SecretSession
    /// What each end has been given to read, as text.
    private(set) var heard: [End: [String]] = [.dialler: [], .listener: []]
    private(set) var failures: [End: ProtectionFailure] = [:]
    private var decoders: [End: FrameDecoder] = [
        .dialler: FrameDecoder(maximumFrameBytes: SecretSession.maximumFrameBytes),
        .listener: FrameDecoder(maximumFrameBytes: SecretSession.maximumFrameBytes),
    ]
    let greeting: Packet

    init(_ secret: ClusterSecret, _ accepted: [ClusterSecret]) {
        let (session, greeting) = SecretSession.dial(with: secret, ours: .init())
        dialler = session
        listener = .accept(with: accepted, ours: .init())
        self.greeting = Packet(from: .dialler, bytes: Array(buffer: greeting))
    }

    /// A conversation that is secure already.
    static func secure(_ secret: ClusterSecret = .random()) -> Conversation {
        var conversation = Conversation(secret, [secret])
        for answer in conversation.deliver(conversation.greeting) { _ = conversation.deliver(answer) }
        return conversation
    }

    /// Gives bytes to the end for which they were meant; returns what it answers by itself.
    mutating func deliver(_ packet: Packet) -> [Packet] {
        deliver(packet.bytes, to: packet.from == .dialler ? .listener : .dialler)
    }

    mutating func deliver(_ bytes: [UInt8], to end: End) -> [Packet] {
        guard failures[end] == nil else { return [] }
        bytes.withUnsafeBytes { decoders[end]!.append($0) }
        var answers: [Packet] = []
        do {
            while let frame = try decoders[end]!.next() {
                switch try end == .dialler ? dialler.receive(frame) : listener.receive(frame) {
                case .received(let plain): heard[end]!.append(String(decoding: plain, as: UTF8.self))
                case .secured(let greeting?): answers.append(Packet(from: end, bytes: Array(buffer: greeting)))
                case .secured(nil), nil: break
                }
            }
        } catch {
            failures[end] = error as? ProtectionFailure ?? .unexpected(.message)
        }
        return answers
    }

    mutating func say(_ text: String, from end: End) -> Packet {
        let plain = ByteBuffer(string: text)
        let sealed = end == .dialler ? dialler.seal(plain) : listener.seal(plain)
        return Packet(from: end, bytes: sealed.map { Array(buffer: $0) } ?? [])
    }
}
