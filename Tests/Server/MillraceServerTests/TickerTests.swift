import NIOCore
import NIOEmbedded
import Synchronization
import Testing

@testable import MillraceServer

@Suite struct TickerTests {
    /// Sets the timer of a ticker with ticks of 10 ms. Returns when it fires, and how many ticks are due then.
    private func firing(ticksAtOnce: Int, otherTimer: Int64, late: Int64 = 0) -> [Int] {
        let loop = EmbeddedEventLoop()
        var ticker = Ticker(tick: 10_000_000)
        _ = ticker.follow(ticksAtOnce: ticksAtOnce)
        let hasFired = Atomic(false)
        ticker.set(on: loop, otherTimer: loop.now + .milliseconds(otherTimer)) {
            hasFired.store(true, ordering: .relaxed)
        }
        var time = 0
        while !hasFired.load(ordering: .relaxed) {
            loop.advanceTime(by: .milliseconds(1))
            time += 1
        }
        return [time, ticker.fired(at: loop.now + .milliseconds(late))]
    }

    @Test func aBusyNodeCountsOneTickAtATimeEvenIfItIsLate() {
        #expect(firing(ticksAtOnce: 1, otherTimer: 3) == [10, 1])
        #expect(firing(ticksAtOnce: 1, otherTimer: 40, late: 500) == [10, 1])
    }

    @Test func aRestingNodeTicksWithTheOtherTimer() {
        #expect(firing(ticksAtOnce: 5, otherTimer: 49) == [49, 5])
        #expect(firing(ticksAtOnce: 5, otherTimer: 21) == [21, 2])
        #expect(firing(ticksAtOnce: 5, otherTimer: 0) == [10, 1])
        #expect(firing(ticksAtOnce: 5, otherTimer: 900, late: 500) == [50, 5])
    }

    @Test func onlyTheEndOfARestNeedsANewTimer() {
        var ticker = Ticker(tick: 10_000_000)
        #expect([1, 5, 5, 1, 1].map { ticker.follow(ticksAtOnce: $0) } == [false, false, false, true, false])
    }
}
