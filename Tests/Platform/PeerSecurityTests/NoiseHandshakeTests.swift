import Crypto
import Foundation
import MillracePeerSecurity
import Testing

@Suite("The Noise handshake")
struct NoiseHandshakeTests {
    private static func bytes(_ hex: String) -> [UInt8] {
        stride(from: 0, to: hex.utf8.count, by: 2).map { i in
            UInt8(hex.dropFirst(i).prefix(2), radix: 16)!
        }
    }

    /// The published vector of Noise_NNpsk0_25519_ChaChaPoly_SHA256 (cacophony's set, which all implementations use).
    @Test("The published test vector comes out byte by byte")
    func vector() throws {
        let secret = Self.bytes("54686973206973206d7920417573747269616e20706572737065637469766521")
        let prologue = Array("John Galt".utf8)
        func end(_ key: String) throws -> NoiseHandshake {
            let key = try Curve25519.KeyAgreement.PrivateKey(rawRepresentation: Self.bytes(key))
            return NoiseHandshake(secret: secret, ours: key, prologue: prologue)
        }
        var dialler = try end("893e28b9dc6ca8d611ab664754b8ceb7bac5117349a4439a6b0569da977c464a")
        var listener = try end("bbdb4cdbd309f1a1f2e1456967fe288cadd6f712d65dc7b7793d5e63da6b375b")

        let greeting = dialler.greet(carrying: Array("Ludwig von Mises".utf8))
        #expect(
            greeting
                == Self.bytes(
                    "ca35def5ae56cec33dc2036731ab14896bc4c75dbb07a61f879f8e3afa4c7944"
                        + "79b962b8aff8485742ac32f905ba45369e2465fb59e138a93d67a0d1266b6a54"))
        #expect(listener.read(greeting: greeting[...]) == Array("Ludwig von Mises".utf8))
        guard let answer = listener.answer(carrying: Array("Murray Rothbard".utf8)) else {
            return #expect(Bool(false), "the greeting's key is a valid one")
        }
        #expect(
            answer.message
                == Self.bytes(
                    "95ebc60d2b1fa672c1f46a8aa265ef51bfe38e7ccb39ec5be34069f144808843"
                        + "d6062704d5a9c422a8e834423f8c1feada7e8d0d910a1a2cd030fb584221e3"))
        guard let end = dialler.read(answer: answer.message[...]) else {
            return #expect(Bool(false), "the answer fits")
        }
        #expect(end.payload == Array("Murray Rothbard".utf8))
        let hash = Self.bytes("f4d03dc34495c95729ea6de9e1b59004b59733102488b3e24bc441e0be208eaf")
        #expect(dialler.transcript == hash && listener.transcript == hash)

        var (fromDialler, toDialler) = (end.ciphers.sending, answer.ciphers.sending)
        let messages = [
            ("F. A. Hayek", "e632c3763d7669067383433197a3baddf146e9e70ad4b4e9e59e0f"),
            ("Carl Menger", "64c6bee32ea91c8474bb4c21d7a700109ad45af77b29764ba5eb1e"),
            ("Jean-Baptiste Say", "e2fa0bed0603b62d3ccac2ecabbf3fe33f3e86514909b323361626266cb2471cc8"),
        ]
        for (i, (text, sealed)) in messages.enumerated() {
            let plain = Array(text.utf8)
            #expect((i % 2 == 0 ? fromDialler.seal(plain) : toDialler.seal(plain)) == Self.bytes(sealed))
        }
    }

    @Test("A key that would make the shared part known to everybody is refused")
    func weakKeys() {
        let secret = [UInt8](repeating: 7, count: 32)
        // Points of small order: the result with them is zero, whatever our key is.
        for first in [0, 1] as [UInt8] {
            var weak = NoiseHandshake(secret: secret, ours: .init(), prologue: [])
            #expect(weak.read(answer: ([first] + [UInt8](repeating: 0, count: 47))[...]) == nil)
        }
    }
}
