package import Crypto
package import Foundation

/// Encrypts and authenticates one direction of a connection, message by message (Noise's CipherState with
/// ChaCha20-Poly1305).
///
/// Messages are numbered, and the number is the nonce. So a message that was modified, replayed, dropped or reordered
/// makes decryption fail. The two ends have an instance each, with the same key.
package struct NoiseCipher {
    private let key: SymmetricKey
    /// The number of the next message. At a million messages a second it would last for 500,000 years.
    private var number: UInt64 = 0

    /// The encryption overhead per message, in bytes.
    package static let tagBytes = 16

    package init(key: SymmetricKey) { self.key = key }

    private var nonce: ChaChaPoly.Nonce {
        var bytes = [UInt8](repeating: 0, count: 12)
        for i in 0..<8 { bytes[4 + i] = UInt8(truncatingIfNeeded: number >> (8 * UInt64(i))) }
        // This fails only if the length is wrong.
        return try! ChaChaPoly.Nonce(data: bytes)
    }

    /// Encrypts the next message. `context` is not part of the result, but the other side needs the same to open it.
    package mutating func seal(_ plain: some DataProtocol, context: [UInt8] = []) -> [UInt8] {
        // This fails only for hundreds of gigabytes of input.
        let box = try! ChaChaPoly.seal(plain, using: key, nonce: nonce, authenticating: context)
        number += 1
        return Array(box.ciphertext) + box.tag
    }

    /// Decrypts the next message; nil if this is not the one that the other side sealed next.
    package mutating func open(_ sealed: ArraySlice<UInt8>, context: [UInt8] = []) -> [UInt8]? {
        guard sealed.count >= Self.tagBytes,
            let box = try? ChaChaPoly.SealedBox(
                nonce: nonce, ciphertext: sealed.dropLast(Self.tagBytes), tag: sealed.suffix(Self.tagBytes)),
            let plain = try? ChaChaPoly.open(box, using: key, authenticating: context)
        else { return nil }
        number += 1
        return Array(plain)
    }
}
