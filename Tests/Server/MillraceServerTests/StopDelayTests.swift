import MillraceLimiterCore
import Testing

@testable import MillraceServer

struct StopDelayTests {
    private func delay(chosen: Duration?, checkedBefore nanoseconds: Int64?) -> Duration {
        var stop = StopDelay(chosen: chosen)
        if nanoseconds != nil { stop.healthWasChecked(at: ClockTime(ns: 0)) }
        #expect(!stop.hasBegun)
        defer { #expect(stop.hasBegun) }
        return stop.begin(at: ClockTime(ns: nanoseconds ?? 0))
    }

    @Test func byDefaultOnlyANodeBehindALoadBalancerWaits() {
        #expect(delay(chosen: nil, checkedBefore: nil) == .zero)
        #expect(delay(chosen: nil, checkedBefore: StopDelay.memory) == .seconds(2))
        #expect(delay(chosen: nil, checkedBefore: StopDelay.memory + 1) == .zero)
    }

    @Test func aChosenDelayAlwaysCounts() {
        #expect(delay(chosen: .seconds(7), checkedBefore: nil) == .seconds(7))
        #expect(delay(chosen: .zero, checkedBefore: 1) == .zero)
    }
}
