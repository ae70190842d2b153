import MillracePeerTransport
import NIOCore
import Testing

@Suite("When a node pulses")
struct PulseTimeTests {
    private func wait(at reading: Int64) -> Int64 {
        PeerTransport.timeToPulse(at: reading, interval: .nanoseconds(50)).nanoseconds
    }

    @Test("nodes that start at different times pulse at the same moments")
    func sameMoments() {
        #expect([1_000, 1_010, 1_024, 1_025, 1_040].map { $0 + wait(at: $0) } == [1_050, 1_050, 1_050, 1_100, 1_100])
    }

    @Test("a timer that fires early or late causes one pulse")
    func earlyAndLate() {
        #expect(wait(at: 1_049) == 51)
        #expect(wait(at: 1_051) == 49)
    }

    @Test("a wrong clock neither stops the pulses nor hurries them", arguments: [Int64.min, -51, -1, 0, .max])
    func anyReading(reading: Int64) {
        #expect((26...75).contains(wait(at: reading)))
    }
}
