package import Crypto
import Foundation
import MillraceBasics
package import MillracePeerTransport
package import MillraceWire
package import NIOCore

/// One end of a connection between nodes that share a secret, as a value: frames come in, frames go out.
///
/// Each side first sends a greeting: the version of this protocol and its message of the ``NoiseHandshake``. From then
/// on, everything is in sealed frames, the hellos included. So a stranger does not even learn the cluster's name.
package struct SecretSession {
    private enum State {
        /// We dialled. Exits: a good greeting secures the connection; anything else ends it.
        case greeted(NoiseHandshake)
        /// We accepted. Exits: a good greeting secures the connection; anything else ends it.
        case awaitingGreeting([ClusterSecret], ours: () -> Curve25519.KeyAgreement.PrivateKey)
        case secure(NoiseCiphers)
        /// The other side has not proved that it has the secret. It is told why in the clear, and nothing else.
        case refused
    }

    /// The result of receiving a frame.
    package enum Step {
        /// Both sides can talk now. The listener has to send its greeting first.
        case secured(greeting: ByteBuffer?)
        case received([UInt8])
    }

    private var state: State
    /// Set once the other side has sent something wrong. Nothing more is read, but it can still be told why.
    private var isOver = false

    package static let version: UInt16 = 1
    /// The maximum plaintext per frame. It is limited because a frame must be complete before any of it can be read.
    package static let maximumPlainBytes = 16 << 10
    /// The longest frame that this protocol has, in bytes after the length field.
    package static let maximumFrameBytes = 1 + maximumPlainBytes + NoiseCipher.tagBytes

    private static let prologue = Array("Millrace nodes".utf8) + bytes(of: version)

    private static func bytes(of version: UInt16) -> [UInt8] {
        [UInt8(truncatingIfNeeded: version), UInt8(truncatingIfNeeded: version >> 8)]
    }

    /// The dialler's end, and its greeting.
    package static func dial(
        with secret: ClusterSecret, ours: Curve25519.KeyAgreement.PrivateKey
    ) -> (session: SecretSession, greeting: ByteBuffer) {
        var handshake = NoiseHandshake(secret: secret.bytes, ours: ours, prologue: prologue)
        let message = handshake.greet()
        return (SecretSession(state: .greeted(handshake)), greeting(message))
    }

    /// The listener's end: the dialler may have any of the secrets.
    package static func accept(
        with secrets: [ClusterSecret], ours: @autoclosure @escaping () -> Curve25519.KeyAgreement.PrivateKey
    ) -> SecretSession {
        SecretSession(state: .awaitingGreeting(secrets, ours: ours))
    }

    private init(state: State) { self.state = state }

    private static func greeting(_ message: [UInt8]) -> ByteBuffer {
        var frame = ByteBuffer()
        frame.append(.greeting, body: bytes(of: version) + message)
        return frame
    }

    package var isSecure: Bool { if case .secure = state { true } else { false } }

    // MARK: Out

    /// Wraps frames in sealed frames; nil if they must not be sent to the other side.
    package mutating func seal(_ frames: ByteBuffer) -> ByteBuffer? {
        switch state {
        case .secure(var ciphers):
            var output = ByteBuffer()
            frames.withUnsafeReadableBytes { bytes in
                for start in stride(from: 0, to: bytes.count, by: Self.maximumPlainBytes) {
                    let end = min(start + Self.maximumPlainBytes, bytes.count)
                    output.append(.sealed, body: ciphers.sending.seal(bytes[start..<end]))
                }
            }
            state = .secure(ciphers)
            return output
        case .refused:
            let kind = frames.getInteger(at: frames.readerIndex + Frame.lengthBytes, as: UInt8.self)
            return kind == Frame.Kind.refusal.rawValue ? frames : nil
        case .greeted, .awaitingGreeting: return nil
        }
    }

    // MARK: In

    /// Takes the next frame. After an error nothing more can be received.
    package mutating func receive(_ frame: Frame) throws(ProtectionFailure) -> Step? {
        guard !isOver else { return nil }
        do throws(ProtectionFailure) {
            return try handle(frame)
        } catch {
            end()
            throw error
        }
    }

    /// The other side has broken the protocol: only a refusal can still be sent.
    package mutating func end() {
        isOver = true
        if !isSecure { state = .refused }
    }

    private mutating func handle(_ frame: Frame) throws(ProtectionFailure) -> Step {
        switch (state, frame.kind) {
        case (.secure(var ciphers), .sealed):
            guard let plain = ciphers.receiving.open(frame.body) else { throw .changedOnItsWay }
            state = .secure(ciphers)
            return .received(plain)
        case (.awaitingGreeting(let secrets, let ours), .greeting):
            let message = try Self.message(of: frame.body)
            for secret in secrets {
                var handshake = NoiseHandshake(secret: secret.bytes, ours: ours(), prologue: Self.prologue)
                guard handshake.read(greeting: message) != nil else { continue }
                guard let (answer, ciphers) = handshake.answer() else { throw .changedOnItsWay }
                state = .secure(ciphers)
                return .secured(greeting: Self.greeting(answer))
            }
            throw .diallerHasOtherSecret
        case (.greeted(var handshake), .greeting):
            guard let ciphers = handshake.read(answer: try Self.message(of: frame.body))?.ciphers else {
                throw .listenerHasOtherSecret
            }
            state = .secure(ciphers)
            return .secured(greeting: nil)
        case (.greeted, .refusal):
            throw .refused(because: (try? Refusal.read(frame.body))?.reason ?? .unknown)
        case (.awaitingGreeting, .hello): throw .diallerHasNoSecret
        case (.awaitingGreeting, .clientHello): throw .diallerIsClient
        case (_, let kind): throw .unexpected(kind)
        }
    }

    private static func message(of greeting: ArraySlice<UInt8>) throws(ProtectionFailure) -> ArraySlice<UInt8> {
        let start = greeting.prefix(2)
        // Later versions may have greetings of a different length.
        guard start.count == 2 else { throw .unexpected(.greeting) }
        guard start.elementsEqual(bytes(of: version)) else {
            throw .otherVersion(UInt16(start.first!) | UInt16(start.last!) << 8, ours: version)
        }
        let message = greeting.dropFirst(2)
        guard message.count == NoiseHandshake.messageBytes else { throw .unexpected(.greeting) }
        return message
    }
}
