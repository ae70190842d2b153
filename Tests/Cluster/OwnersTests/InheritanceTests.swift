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

    /// The request is due after one second, or after a tenth of one. The reservation ends before or after that.
    @Test(arguments: [(0.0, 0), (0.9, 0), (0, 2), (0.9, 2)] as [(Double, Double)])
    func aReservationComesBackOnlyOnceTheRequestBehindItIsDue(asked: Double, refunded: Double) {
        let bench = OwnerBench(seconds: 1, burst: 10)
        bench.take(6) { $0.reservation = 1 }
        bench.wait(seconds: asked)
        #expect(bench.take(5) { $0.maximumWait = 2_000_000_000 } == 1)
        bench.wait(seconds: refunded)
        bench.refund(6)
        bench.wait(seconds: max(1, asked + refunded) + 3 - asked - refunded)
        #expect(bench.used == (refunded > 0 ? 2 : 7))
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
        bench.take(300) { $0.reservation = 1 }
        bench.take(100)
        bench.handOver()
        bench.refund(300)
        #expect(lent.length == 200_000_000 && bench.used == 120)
        bench.take(-1_000)
        #expect(bench.used == 20)
    }

    @Test(arguments: [0, 1] as [UInt64])
    func aReleaseThatCannotNameAllSpansHoldsReturnsBack(excess: UInt64) {
        let bench = OwnerBench(seconds: 1, burst: 100)
        bench.take(50)
        bench.take(1, keys: 1..<UInt64(Handover.maximumPieces) + 1 + excess) { $0.gathers = true }
        bench.handOver()
        bench.take(-50)
        #expect(bench.used == (excess == 0 ? 0 : 50))
    }

    @Test func anEarlierTenureTakesNoRepeatedRefund() {
        let bench = OwnerBench(seconds: 1, burst: 10)
        bench.take(6) { $0.reservation = 1 }
        bench.refund(6, epoch: bench.state.epoch(of: bench.range) + 1)
        #expect(bench.used == 6)
        bench.refund(6)
        #expect(bench.used == 0)
    }

    @Test func aRefundThatItsRepeatHasOvertakenBringsNothing() {
        let bench = OwnerBench(seconds: 3_600, burst: 20)
        bench.take(6) { $0.reservation = 1 }
        bench.take(10)
        bench.refund(6)
        bench.handOver()
        bench.refund(6, drainTime: 6 * 3_600_000_000_000)
        #expect(bench.used == 10)
    }

    @Test func eachAttemptOfACallGetsItsRefund() {
        let bench = OwnerBench(seconds: 3_600, burst: 20)
        for _ in 0..<2 {
            bench.take(6) { $0.reservation = 1 }
            bench.refund(6)
            #expect(bench.used == 0)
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
