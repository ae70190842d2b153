package import Crypto
import Foundation

/// The key exchange of two nodes: `Noise_NNpsk0_25519_ChaChaPoly_SHA256` of the Noise Protocol Framework (revision 34),
/// unmodified.
///
///     -> psk, e      the dialler's fresh key, and a proof that it knows the secret
///     <- e, ee       the same of the listener
///
/// The connection's keys are derived from both ephemeral keys and the secret. So only a node with the secret can take
/// part, and a leaked secret cannot decrypt earlier traffic. Every byte of the exchange is authenticated, because its
/// hash goes into each step.
package struct NoiseHandshake {
    private let makeKey: () -> Curve25519.KeyAgreement.PrivateKey
    /// Generated lazily, so that unauthenticated peers do not cost a key.
    private lazy var ours = makeKey()
    /// Noise's `ck`.
    private var chainingKey: SymmetricKey
    /// Noise's `h`: a hash of everything so far.
    package private(set) var transcript: [UInt8]
    private var cipher: NoiseCipher

    private static let name = "Noise_NNpsk0_25519_ChaChaPoly_SHA256"
    private static let keyBytes = 32
    /// The length of each of the two messages, without their payloads.
    package static let messageBytes = keyBytes + NoiseCipher.tagBytes

    /// Begins an exchange.
    ///
    /// - Parameters:
    ///   - ours: a key for this exchange alone.
    ///   - prologue: what both sides must agree on, such as the version of the protocol.
    package init(
        secret: [UInt8], ours: @autoclosure @escaping () -> Curve25519.KeyAgreement.PrivateKey, prologue: [UInt8]
    ) {
        makeKey = ours
        let start = Array(SHA256.hash(data: Array(Self.name.utf8)))
        transcript = Array(SHA256.hash(data: start + prologue))
        let keys = Self.derive(3, from: SymmetricKey(data: start), secret)
        chainingKey = keys[0]
        cipher = NoiseCipher(key: keys[2])
        note(keys[1].withUnsafeBytes { Array($0) })
    }

    /// The dialler's message.
    package mutating func greet(carrying payload: [UInt8] = []) -> [UInt8] { sendKey() + seal(payload) }

    /// The listener reads the dialler's message. Returns nil if the dialler does not have the secret. That costs a few
    /// hashes: the expensive part comes after it.
    package mutating func read(greeting: ArraySlice<UInt8>) -> [UInt8]? {
        guard let key = receiveKey(greeting) else { return nil }
        theirs = key
        return open(greeting.dropFirst(Self.keyBytes))
    }

    /// The listener's message, and the keys of the connection. Returns nil if the dialler's key is not a valid one.
    package mutating func answer(carrying payload: [UInt8] = []) -> (message: [UInt8], ciphers: NoiseCiphers)? {
        guard let theirs else { preconditionFailure("an answer before a greeting") }
        let key = sendKey()
        guard agree(with: theirs) else { return nil }
        let message = key + seal(payload)
        let ciphers = split()
        return (message, NoiseCiphers(sending: ciphers.toDialler, receiving: ciphers.fromDialler))
    }

    /// The dialler reads the listener's message. Returns nil if the listener does not have the secret, or if either
    /// message was modified in transit.
    package mutating func read(answer: ArraySlice<UInt8>) -> (payload: [UInt8], ciphers: NoiseCiphers)? {
        guard let theirs = receiveKey(answer), agree(with: theirs), let payload = open(answer.dropFirst(Self.keyBytes))
        else { return nil }
        let ciphers = split()
        return (payload, NoiseCiphers(sending: ciphers.fromDialler, receiving: ciphers.toDialler))
    }

    // MARK: Steps of the framework

    private var theirs: Curve25519.KeyAgreement.PublicKey?

    private static func derive(_ count: Int, from chainingKey: SymmetricKey, _ input: [UInt8]) -> [SymmetricKey] {
        let keys = HKDF<SHA256>.deriveKey(
            inputKeyMaterial: SymmetricKey(data: input), salt: chainingKey.withUnsafeBytes { Array($0) },
            info: [UInt8](), outputByteCount: count * keyBytes
        ).withUnsafeBytes { Array($0) }
        return (0..<count).map { SymmetricKey(data: keys[($0 * keyBytes)..<(($0 + 1) * keyBytes)]) }
    }

    /// MixHash.
    private mutating func note(_ bytes: [UInt8]) { transcript = Array(SHA256.hash(data: transcript + bytes)) }

    /// MixKey.
    private mutating func mix(_ input: [UInt8]) {
        let keys = Self.derive(2, from: chainingKey, input)
        chainingKey = keys[0]
        cipher = NoiseCipher(key: keys[1])
    }

    private mutating func sendKey() -> [UInt8] {
        let key = Array(ours.publicKey.rawRepresentation)
        note(key)
        mix(key)
        return key
    }

    private mutating func receiveKey(_ message: ArraySlice<UInt8>) -> Curve25519.KeyAgreement.PublicKey? {
        let bytes = Array(message.prefix(Self.keyBytes))
        guard let key = try? Curve25519.KeyAgreement.PublicKey(rawRepresentation: bytes) else { return nil }
        note(bytes)
        mix(bytes)
        return key
    }

    private mutating func agree(with theirs: Curve25519.KeyAgreement.PublicKey) -> Bool {
        guard let shared = try? ours.sharedSecretFromKeyAgreement(with: theirs) else { return false }
        mix(shared.withUnsafeBytes { Array($0) })
        return true
    }

    private mutating func seal(_ payload: [UInt8]) -> [UInt8] {
        let sealed = cipher.seal(payload, context: transcript)
        note(sealed)
        return sealed
    }

    private mutating func open(_ sealed: ArraySlice<UInt8>) -> [UInt8]? {
        guard let payload = cipher.open(sealed, context: transcript) else { return nil }
        note(Array(sealed))
        return payload
    }

    private func split() -> (fromDialler: NoiseCipher, toDialler: NoiseCipher) {
        let keys = Self.derive(2, from: chainingKey, [])
        return (NoiseCipher(key: keys[0]), NoiseCipher(key: keys[1]))
    }
}
