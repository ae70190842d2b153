import MillraceBasics
import TestSupport
import Testing

@testable import MillracePeerSecurity

/// A node reads a relayed message and its credential before it can check the signature.
@Suite struct SignedMessageFuzzTests {
    @Test func changedMessagesNeverTrap() {
        let credential = RelayCredential(key: Array(1...32), certificates: [[1, 2, 3], [4]], signature: [5, 6])
        let original = SignedMessage(
            incarnation: 1, addressee: 2, time: 3, credential: credential.encoded()[...],
            signature: ArraySlice(repeating: 7, count: SignedMessage.signatureBytes), message: [8, 9]
        ).encoded()
        var (random, taken) = (SplitMix64(seed: 1), 0)
        for _ in FuzzRun("signed messages", usually: 2_000) {
            var bytes = original
            random.change(&bytes)
            guard let message = try? SignedMessage.read(bytes[...]),
                let read = try? RelayCredential.read(Array(message.credential))
            else { continue }
            taken += 1
            if message.encoded() != bytes || read.encoded()[...] != message.credential { Issue.record("\(bytes)") }
        }
        #expect(taken > FuzzRun.share(of: 100))
    }
}
