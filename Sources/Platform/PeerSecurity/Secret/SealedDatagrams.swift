import Crypto
import Foundation
public import MillracePeerTransport

/// Seals datagrams with ChaCha20-Poly1305. Each key is random, and serves one connection and one direction.
public struct SealedDatagrams: DatagramProtection {
    private struct Seal: DatagramSeal {
        let key: SymmetricKey

        /// The number is the nonce, so no nonce is used twice with a key.
        private func nonce(_ number: UInt64) -> ChaChaPoly.Nonce {
            var bytes = [UInt8](repeating: 0, count: 12)
            for i in 0..<8 { bytes[4 + i] = UInt8(truncatingIfNeeded: number >> (8 * UInt64(i))) }
            // This fails only if the length is wrong.
            return try! ChaChaPoly.Nonce(data: bytes)
        }

        func seal(_ message: [UInt8], number: UInt64) -> [UInt8] {
            // This fails only for hundreds of gigabytes of input.
            let box = try! ChaChaPoly.seal(message, using: key, nonce: nonce(number))
            return Array(box.ciphertext) + box.tag
        }

        func open(_ sealed: ArraySlice<UInt8>, number: UInt64) -> [UInt8]? {
            guard sealed.count >= NoiseCipher.tagBytes,
                let box = try? ChaChaPoly.SealedBox(
                    nonce: nonce(number), ciphertext: sealed.dropLast(NoiseCipher.tagBytes),
                    tag: sealed.suffix(NoiseCipher.tagBytes)),
                let message = try? ChaChaPoly.open(box, using: key)
            else { return nil }
            return Array(message)
        }
    }

    public init() {}

    public func makeKey() -> [UInt8] { SymmetricKey(size: .bits256).withUnsafeBytes { Array($0) } }
    public func makeSeal(key: [UInt8]) -> any DatagramSeal { Seal(key: SymmetricKey(data: key)) }
    public var sealBytes: Int { NoiseCipher.tagBytes }
}
