import MillraceBasics
import MillraceObservations
import TestSupport
import Testing

@Suite struct RecordingMessageTests {
    @Test func changedMessagesNeverTrap() {
        let corpus = [
            RecordingMessage.wanted(.init(id: 1, sampled: 7)).bytes, RecordingMessage.batch([1, 2, 3]).bytes,
        ]
        var (random, taken) = (SplitMix64(seed: 1), 0)
        for _ in FuzzRun("recording messages", usually: 2_000) {
            var bytes = random.pick(corpus)
            random.change(&bytes)
            guard let message = try? RecordingMessage(decoding: bytes[...]) else { continue }
            taken += 1
            if message.bytes != bytes { Issue.record("\(bytes)") }
        }
        #expect(taken > FuzzRun.share(of: 100))
    }
}
