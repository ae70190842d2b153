import MillraceHolders
import MillraceLimiterCore
import Testing

@testable import MillraceClusterState
@testable import MillraceOwners

/// A key has used its burst of 10 at one token in 5 s, and a turn of 10 more is due in 50 s. Then its rate changes.
struct TurnConversionTests {
    enum Event: CaseIterable { case nothing, handover, crash }

    private let bench = OwnerBench(seconds: 5, burst: 10)
    private let turn: UInt64

    init() {
        bench.wait(seconds: 10)
        bench.take(10)
        turn = bench.takeTurn(10)
    }

    /// A refused request puts the rate in force.
    private func changeRate(toSeconds seconds: Double) {
        bench.terms = OwnerBench.terms(seconds: seconds, burst: 10)
        #expect(bench.take(10) == 0)
    }

    private func undergo(_ event: Event) {
        if event == .handover { bench.handOver() }
        if event == .crash { bench.assign() }
    }

    private func expectNextBurst(in seconds: Double, within tolerance: Double = 0.1) {
        bench.wait(seconds: seconds - 0.1)
        #expect(bench.take(10) == 0)
        bench.wait(seconds: 0.1 + tolerance)
        #expect(bench.take(10) == 1)
    }

    @Test(arguments: Event.allCases) func theNextBurstComesWhenTheTurnHasDrained(afterwards: Event) {
        changeRate(toSeconds: 0.1)
        undergo(afterwards)
        expectNextBurst(in: 51)
    }

    @Test func aHandoverKeepsTheTurnsTime() {
        bench.handOver()
        changeRate(toSeconds: 0.1)
        expectNextBurst(in: 51)
    }

    @Test(arguments: [[0.1], [1, 0.1], [50, 0.1], [0.1, 4]])
    func afterACrashAFasterRateWaitsForTheEndOfTheQueue(rates: [Double]) {
        bench.assign()
        for seconds in rates { changeRate(toSeconds: seconds) }
        expectNextBurst(in: 100, within: 6)
    }

    @Test(arguments: [false, true]) func aTurnThatTheTableMayLackIsWaitedFor(isLacking: Bool) {
        if isLacking { bench.owner.tenures[bench.range].turns = Turns() }
        bench.owner.tenures[bench.range].turns.incompleteUntil = AxisTime(ns: 1 << 61)
        for seconds in [0.1, 4, 0.1, 4, 0.1] { changeRate(toSeconds: seconds) }
        expectNextBurst(in: 100)
    }

    @Test func manyTurnsUnderAFarSlowerRateStayOnTheAxis() {
        for _ in 0..<20 { bench.take(10) { $0.maximumWait = 3_600_000_000_000 } }
        changeRate(toSeconds: 1e8)
        bench.handOver()
        #expect(bench.used == 12)
    }

    @Test func theLogStillKnowsOfTheQueue() {
        changeRate(toSeconds: 1)
        bench.assign()
        changeRate(toSeconds: 0.1)
        expectNextBurst(in: 60)
    }

    @Test(arguments: [Event.nothing, .handover]) func theGapBeforeATurnIsNoUsage(event: Event) {
        changeRate(toSeconds: 0.1)
        bench.wait(seconds: 20)
        undergo(event)
        changeRate(toSeconds: 10)
        expectNextBurst(in: 130)
    }

    @Test(arguments: [Event.nothing, .handover]) func aTurnThatIsGivenUpTakesItsGapAlong(event: Event) {
        changeRate(toSeconds: 1)
        undergo(event)
        bench.giveUp(turn)
        #expect(bench.used == 10)
    }

    @Test func aTurnsTokensAreSpentOnlyWhenItHasCome() {
        changeRate(toSeconds: 1)
        bench.wait(seconds: 45)
        bench.take(-10)
        #expect(bench.used == 15)
        bench.wait(seconds: 6)
        bench.take(-4)
        #expect(bench.used == 5)
    }
}
