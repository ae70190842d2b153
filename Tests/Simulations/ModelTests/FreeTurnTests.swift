import MillraceLimiterCore
import MillraceLimiterModel
import Testing

@testable import MillraceModelRuns
@testable import MillraceSimulator

/// A key has used its burst of five, and three calls wait for 100, 200 and 300 seconds. The second one disconnects.
struct FreeTurnTests {
    private let run = ModelRun(seed: 1, start: february20, rho: DriftBound.standard.partsPerBillion)

    init() {
        put(delay: 3_600)
        for (cost, node) in [(5, 0), (1, 0), (1, 1), (1, 2)] { run.take(cost, at: node) }
        run.perform(.hangUp(node: 1))
    }

    private func put(delay: Double) {
        var rule = Model.Rule("r", rate: Model.Rate(1, per: 100, burst: 5), blockFor: 86_400)
        rule.delay = delay
        run.call(.put(rule))
    }

    /// When a new call's turn comes, in hundreds of seconds from now.
    private func turn(_ cost: Int = 1) -> Int? {
        let answer = run.take(cost)
        return answer.status == .ok ? answer.dueIn.map { Int(($0 / 100).rounded()) } : nil
    }

    @Test func theNextCallGetsTheFreeTurnAndTheOneAfterItQueuesUp() {
        #expect([turn(), turn()] == [2, 4] && run.disagreement == nil)
    }

    /// Only one more token would fit ahead of the long turn, so its answer must not promise two.
    @Test(arguments: [0, ScriptStep.client]) func aCallThatGoesAheadCountsTheTurnsAsUsed(node: Int) {
        var rule = Model.Rule("r", rate: Model.Rate(1, per: 60, burst: 10))
        rule.delay = 3_600
        let run = ModelRun(rule)
        for (cost, node) in [(10, 0), (2, 1), (3, 2)] { run.take(cost, at: node) }
        run.perform(.hangUp(node: 1))
        run.perform(.wait(seconds: 200))
        let answer = run.take(1, at: node)
        #expect(answer.remaining == [0] && answer.dueIn == 0 && run.disagreement == nil)
    }

    /// Nobody can tell how early the client's turn will come. With it, the key has used seven tokens of its ten.
    @Test func afterAllNodesWereDownACallWaitsOnlyUntilItFitsBesideAClientsTurn() {
        var rule = Model.Rule("r", rate: Model.Rate(10, per: 900))
        rule.delay = 3_600
        let run = ModelRun(rule)
        for (cost, node) in [(5, 1), (8, 1), (10, 1), (2, ScriptStep.client)] { run.take(cost, at: node) }
        run.perform(.restart([0, 1, 2]))
        let turns = [1, 3, 2].map { run.take($0).dueIn.map { Int(($0 / 90).rounded()) } }
        #expect(turns == [0, 1, 3] && run.disagreement == nil)
    }

    @Test(arguments: [nil, 10] as [Double?], [0, 1, ScriptStep.client])
    func aCallThatCannotWaitForItYetIsToldWhenItCan(blockFor: Double?, node: Int) {
        var rule = Model.Rule("r", rate: Model.Rate(1, per: 100, burst: 5), blockFor: blockFor)
        rule.delay = 30
        run.call(.put(rule))
        let wait = run.take(1, at: node).retryAfter
        #expect((155...170).contains(wait))
        run.perform(.wait(seconds: wait.rounded(.up)))
        #expect(run.take(1, at: node).status == .ok && run.disagreement == nil)
    }

    @Test func aCallThatCouldMissItIsToldTheEndOfTheQueue() {
        var rule = Model.Rule("r", rate: Model.Rate(1, per: 100, burst: 5))
        rule.delay = 1
        run.call(.put(rule))
        let wait = run.take(1).retryAfter
        #expect((285...300).contains(wait))
        #expect(run.disagreement == nil)
    }

    @Test func aCallThatCannotWaitForTheEndOfTheQueueGetsIt() {
        put(delay: 250)
        #expect([turn(), turn()] == [2, nil] && run.disagreement == nil)
    }

    @Test func aLargerCallWouldMakeTheLastTurnExceedTheRate() {
        #expect(turn(2) == 4 && run.disagreement == nil)
    }

    @Test func aTurnThatHasPassedUnusedIsDueAtOnce() {
        run.perform(.wait(seconds: 220))
        #expect([turn(), turn()] == [0, 2] && run.disagreement == nil)
    }

    @Test func callsAtOnceGetTheRefillAndThenTheFreeTurn() {
        run.perform(.hangUp(node: 0))
        run.perform(.wait(seconds: 220))
        let answers = run.perform(.call(.acquire([Model.Permit("r", "k")]), times: 3))
        #expect(answers.count { $0.dueIn == 0 } == 2 && run.disagreement == nil)
    }

    @Test func aChargeUsesUpOnlyItsOwnTokens() {
        run.take(1, at: 1)
        run.perform(.hangUp(node: 0))
        run.perform(.hangUp(node: 1))
        run.call(.charge(Model.Permit("r", "k")))
        #expect([turn(), turn()] == [2, 4] && run.disagreement == nil)
    }

    /// A reservation does not wait, so it goes ahead of nobody.
    @Test func aCallThatCannotWaitIsNotBlockedForThoseThatDo() {
        run.perform(.wait(seconds: 220))
        let answer = run.perform(.call(.reserve(id: 1, Model.Permit("r", "k"), life: 60)))[0]
        #expect(answer.status == .refused && answer.blocked == [false] && run.disagreement == nil)
    }

    @Test(arguments: [ScriptStep.restart([1]), .crash([0, 1, 2])])
    func aTurnThatANewOwnerCannotOfferBlocksNobody(step: ScriptStep) {
        run.perform(step)
        put(delay: 250)
        #expect(!run.take(1).blocked.contains(true) && run.disagreement == nil)
    }

    @Test(arguments: [
        Model.Call.reserve(id: 1, Model.Permit("r", "k")), .acquire([Model.Permit("r", "k"), Model.Permit("r", "j")]),
    ])
    func aGapOfMoreThanABurstCountsAsFree(call: Model.Call) {
        var rule = Model.Rule("r", rate: Model.Rate(1, per: 60, burst: 5))
        rule.delay = 3_600
        let run = ModelRun(rule)
        for (cost, node) in [(5, 0), (1, 2), (3, 2), (3, 2), (2, 0)] { run.take(cost, at: node) }
        for step in [ScriptStep.hangUp(node: 2), .wait(seconds: 200)] { run.perform(step) }
        #expect(run.call(call).status == .ok && run.disagreement == nil)
    }

    @Test func aChargeBehindAQueueDrainsInThePlaceOfATurnThatIsGivenUp() {
        var rule = Model.Rule("r", rate: Model.Rate(1, per: 60, burst: 3))
        rule.delay = 3_600
        let run = ModelRun(rule)
        for (cost, node) in [(3, 0), (2, 1), (2, 0)] { run.take(cost, at: node) }
        run.call(.charge(Model.Permit("r", "k")))
        for step in [ScriptStep.hangUp(node: 1), .wait(seconds: 200)] { run.perform(step) }
        #expect((90..<100).contains(run.call(.reserve(id: 1, Model.Permit("r", "k", cost: 2))).retryAfter))
    }

    /// The first call is due at once, and the others overtake it while it waits for the log.
    @Test(arguments: UInt64(2)...3) func aCallThatMayWaitIsNotRefusedAfterATripToTheLog(seed: UInt64) {
        var rule = Model.Rule("s", rate: Model.Rate(1, per: 60, burst: 10))
        rule.delay = 3_600
        let run = ModelRun(seed: seed)
        run.call(.put(rule))
        for (cost, node) in [(10, 0), (3, 1), (1, 1), (2, 1), (3, 1), (2, 0)] {
            run.call(.acquire([Model.Permit("s", "queue", cost: cost)]), at: node)
        }
        run.perform(.restart([1]))
        run.perform(.wait(seconds: 200))
        let answers = run.perform(.call(.acquire([Model.Permit("s", "queue")]), node: 1, times: 3))
        #expect(answers.allSatisfy { $0.status == .ok } && run.disagreement == nil)
    }
}
