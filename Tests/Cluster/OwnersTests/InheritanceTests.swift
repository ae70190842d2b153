import MillraceLimiterCore
import Testing

@testable import MillraceClusterState
@testable import MillraceHolders
@testable import MillraceOwners

/// What a tenure makes of the usage from earlier ones.
struct InheritanceTests {
    /// Six returned tokens lie below a request for five that waits for a second.
    private func benchWithGap() -> OwnerBench {
        let bench = OwnerBench(seconds: 1, burst: 10)
        bench.take(6)
        #expect(bench.take(5) { $0.maximumWait = 2_000_000_000 } == 1)
        bench.take(-6)
        return bench
    }

    @Test func aGapSurvivesHandoversAndIsUsedOnce() {
        let bench: OwnerBench = benchWithGap()
        for _ in 0..<2 { bench.handOver() }
        #expect(bench.used == 5 && bench.take(6) == 0 && bench.take(5) == 1)
        bench.assign()
        #expect(bench.take(1) == 0)
    }

    @Test func tokensOfARequestThatWaitsDoNotComeBackBeforeItIsDue() {
        let bench = OwnerBench(seconds: 1, burst: 10)
        for _ in 0..<2 { bench.take(10) { $0.maximumWait = 10_000_000_000 } }
        bench.handOver()
        bench.wait(seconds: 9)
        bench.take(-10)
        #expect(bench.used == 10)
        bench.wait(seconds: 1)
        bench.take(-10)
        #expect(bench.used == 0)
    }

    @Test func allButAllowancesComesBackRightAfterAHandover() throws {
        let bench = OwnerBench(seconds: 0.01, burst: 1_000)
        // This gets the idle range a cover.
        bench.take(1, keys: 1..<2)
        let lent: Allowance = try #require(bench.report { $0.want = 200_000_000 }.items.first?.allowance)
        bench.take(400)
        bench.handOver()
        bench.take(-300)
        #expect(lent.length == 200_000_000 && bench.used == 120)
        bench.take(-1_000)
        #expect(bench.used == 20)
    }

    @Test(arguments: [0, 1] as [UInt64])
    func aReleaseThatCannotNameAllSpansHoldsReturnsBack(excess: UInt64) {
        let bench = OwnerBench(seconds: 1, burst: 100)
        bench.take(50)
        // Each of these keys has one span that is not spent: that of a turn.
        let others: Range<UInt64> = 1..<UInt64(Handover.maximumPieces) + 1 + excess
        bench.take(100, keys: others)
        bench.take(1, keys: others) { $0.maximumWait = 2_000_000_000 }
        bench.handOver()
        bench.take(-50)
        #expect(bench.used == (excess == 0 ? 0 : 50))
    }

    @Test func anEarlierTenureTakesNoTurnBack() {
        let bench = OwnerBench(seconds: 1, burst: 10)
        bench.take(10)
        let turn: UInt64 = bench.takeTurn(6)
        bench.giveUp(turn, epoch: bench.state.epoch(of: bench.range) + 1)
        #expect(bench.used == 16)
        bench.giveUp(turn)
        #expect(bench.used == 10)
    }

    @Test func aTurnComesBackOnceAlsoAfterAHandover() {
        let bench = OwnerBench(seconds: 1, burst: 10)
        bench.take(10)
        let turn: UInt64 = bench.takeTurn(6)
        for _ in 0..<2 {
            bench.handOver()
            bench.giveUp(turn)
            #expect(bench.used == 10)
        }
    }

    @Test(arguments: [false, true])
    func aSlowerRateForgivesNothingFifteenSecondsAfterACrash(isOpenedEarly: Bool) {
        let bench = OwnerBench(seconds: 1, burst: 100)
        bench.take(100)
        bench.assign()
        if isOpenedEarly { #expect(bench.used == 100) }
        bench.wait(seconds: 15)
        bench.terms = OwnerBench.terms(seconds: 1_000, burst: 3)
        #expect(bench.used == 85)
    }
}
