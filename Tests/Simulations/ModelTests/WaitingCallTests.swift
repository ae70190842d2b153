import MillraceLimiterModel
import Testing

@testable import MillraceModelRuns

/// What comes back while a call waits for its turn at node 1. One token takes a minute.
struct WaitingCallTests {
    private func run(quota: Int) -> ModelRun {
        let plans: [String: Model.Plan] = [
            "slow": Model.Plan(rate: Model.Rate(9, per: 600, burst: 10)),
            "fast": Model.Plan(rate: Model.Rate(1, per: 1, burst: 10)), "uncounted": Model.Plan(quotas: []),
        ]
        var rule = Model.Rule("r", rate: Model.Rate(1, per: 60, burst: 10), quotas: monthly(quota), plans: plans)
        (rule.delay, rule.notifyAt) = (3_600, [80, 100])
        return ModelRun(rule)
    }

    @Test(arguments: ["slow", "fast"]) func aChangeOfRateLetsNoCallPassBesideTheTurn(plan: String) throws {
        let run = run(quota: 100)
        run.reserve(10, as: 1)
        let due = try run.now + #require(run.take(10).dueIn)
        run.change(.plan(plan))
        run.call(.commit(id: 1, actual: 0))
        #expect(try run.now + #require(run.take(8).dueIn) > due + 7 && run.disagreement == nil)
    }

    /// The turn of 10 tokens is due in 600 s, and they then take 10 s. A crash leaves only the queue's end at 1,200 s.
    @Test(arguments: [(nil, 610), (.restart([0]), 610), (.crash([0, 1, 2]), 1_200)] as [(ScriptStep?, Double)])
    func aFasterRateAtTheOwnersWaitsForTheTurn(fault: ScriptStep?, next: Double) throws {
        var rule = Model.Rule("r", rate: Model.Rate(1, per: 60, burst: 10))
        (rule.delay, rule.plans) = (3_600, ["fast": Model.Plan(rate: Model.Rate(1, per: 1, burst: 10))])
        let run = ModelRun(rule)
        let start = run.now
        for _ in 0..<2 { run.take(10, at: 1) }
        if let fault { run.perform(fault) }
        run.change(.plan("fast"))
        run.perform(.wait(seconds: start + 598 - run.now))
        let due = try run.now + #require(run.take(10).dueIn) - start
        #expect((next - 1...next + 7).contains(due) && run.disagreement == nil)
    }

    /// The log knows only that the owner's queue ends at 1,200 s. Back at the old rate, that gap holds no tokens.
    @Test(arguments: [["fast"], ["fast", "faster"], ["fast", "slow"]])
    func aFasterRateAfterAMoveWaitsForTheOwnersTurn(plans: [String]) throws {
        var rule = Model.Rule("r", rate: Model.Rate(1, per: 60, burst: 10))
        rule.delay = 3_600
        rule.plans = ["slow": 60, "fast": 2, "faster": 1].mapValues { .init(rate: Model.Rate(1, per: $0, burst: 10)) }
        let run = ModelRun(rule)
        let start = run.now
        for _ in 0..<2 { run.take(10, at: 1) }
        run.call(.put(rule.counted(by: .log)))
        for plan in plans { run.change(.plan(plan)) }
        run.perform(.wait(seconds: start + 598 - run.now))
        let due = try run.now + #require(run.take(10).dueIn) - start
        #expect((1_199...1_207).contains(due) && run.disagreement == nil)
    }

    /// Nobody waits under a shadow rule, so all its tokens are spent.
    @Test func aShadowRuleHoldsNothingBack() {
        var rule = Model.Rule("r", rate: Model.Rate(1, per: 60, burst: 10), quotas: monthly(100))
        (rule.delay, rule.isShadow) = (3_600, true)
        let run = ModelRun(rule)
        for _ in 0..<2 { run.take(10) }
        #expect(run.change(.refund(20)).settled?.returned == [20] && run.disagreement == nil)
    }

    @Test(arguments: [nil, "uncounted"]) func aRefundReturnsWhatIsSpent(planOfTurn: String?) {
        let run = run(quota: 100)
        run.take(10)
        run.take(8, plan: planOfTurn)
        run.change(.plan("slow"))
        #expect(run.change(.refund(18)).settled?.returned == [10])
        run.call(.charge(Model.Permit("r", "k", cost: 6)))
        run.perform(.hangUp(node: 0))
        #expect(run.look()?.quotas[0].used == 6 && run.disagreement == nil)
    }

    @Test func theCreditsOfATurnComeBackOnce() {
        let run = run(quota: 10)
        run.change(.credit(10))
        run.take(10)
        run.take(10)
        run.change(.refund(10))
        run.change(.reset)
        run.perform(.hangUp(node: 0))
        #expect(run.look()?.credits == 10 && run.disagreement == nil)
    }

    @Test(arguments: [false, true]) func onlyATurnThatHasComeBringsNotices(leaves: Bool) {
        let run = run(quota: 20)
        run.take(10)
        run.take(10)
        #expect(run.call(.notices(rule: "r")).notices == [])
        if leaves { run.perform(.hangUp(node: 0)) }
        run.perform(.wait(seconds: 700))
        #expect(run.call(.notices(rule: "r")).notices.map(\.percent) == (leaves ? [] : [80, 100]))
        #expect(run.disagreement == nil)
    }
}
