import MillraceLimiterCore
import MillraceLimiterModel
import Testing

@testable import MillraceModelRuns
@testable import MillraceSimulator

/// One call's permits for a key under two plans pass if they would pass one after the other.
struct TwoPlanTests {
    private func status(_ run: ModelRun, key: Int, _ permits: [(plan: String?, cost: Int)], at node: Int)
        -> Model.Answer.Status
    {
        let all = permits.map { Model.Permit("r", "\(key)", cost: $0.cost, plan: $0.plan) }
        return run.answers(to: .acquire(all), at: node)[0].status
    }

    @Test(arguments: [0, ScriptStep.client]) func theyMeetTheirRatesInOrder(node: Int) {
        let run = ModelRun(Model.Rule("r", rate: daily(10), plans: ["pro": Model.Plan(rate: daily(30))]))
        for key in 0..<12 {
            #expect(status(run, key: key, [(nil, 1), ("pro", 20)], at: node) == .ok)
            #expect(status(run, key: key, [("pro", 5), ("pro", 5)], at: node) == .refused)
            #expect(status(run, key: key, [("pro", 9)], at: node) == .ok)
            #expect(status(run, key: key + 20, [("pro", 8), (nil, 8)], at: node) == .neverPasses)
        }
    }

    @Test(arguments: [0, ScriptStep.client]) func aRefusalPutsTheLaterRateInForce(node: Int) {
        let run = ModelRun(Model.Rule("r", rate: daily(10), plans: ["pro": Model.Plan(rate: .init(100, per: 1))]))
        #expect(status(run, key: 0, [(nil, 8)], at: 0) == .ok)
        #expect(status(run, key: 0, [(nil, 8), ("pro", 1)], at: node) == .refused)
        run.perform(.wait(seconds: 5))
        #expect(status(run, key: 0, [(nil, 8)], at: node) == .ok)
    }

    @Test(arguments: [0, ScriptStep.client]) func aRefusalCountsTheEarlierPermitOnce(node: Int) {
        let run = ModelRun(
            Model.Rule("r", rate: Model.Rate(3, per: 900, burst: 100), plans: ["a": .init(rate: daily(3))]))
        run.take(2)
        let answer = run.call(.acquire([Model.Permit("r", "k"), Model.Permit("r", "k", plan: "a")]), at: node)
        #expect((28_000...28_800).contains(answer.retryAfter) && run.disagreement == nil)
        #expect(run.call(.acquire([Model.Permit("r", "k", plan: "a")]), at: node).status == .ok)
    }

    @Test(arguments: [0, ScriptStep.client], [false, true])
    func theAnswerSaysWhatIsLeftAfterAllPermits(node: Int, hasRate: Bool) {
        let run = ModelRun(
            hasRate
                ? Model.Rule("r", rate: daily(10), plans: ["d": .init(rate: daily(100))])
                : Model.Rule("r", quotas: monthly(10), plans: ["d": .init(quotas: monthly(100))]))
        func remaining(_ first: Int, _ second: Int) -> [Int?] {
            let permits = [Model.Permit("r", "k", cost: first), Model.Permit("r", "k", cost: second, plan: "d")]
            return run.call(.acquire(permits), at: node).remaining
        }
        #expect(remaining(2, 3) == [5, 95])
        #expect(remaining(0, 1) == [4, 94])
        #expect(remaining(3, 5) == [0, 86] && run.disagreement == nil)
    }

    @Test func theTimeUntilFullIsThatOfThePlanThatDecides() throws {
        let run = ModelRun(Model.Rule("r", rate: daily(24), plans: ["d": .init(rate: daily(240))]))
        let permits = [Model.Permit("r", "k", cost: 1), Model.Permit("r", "k", cost: 9, plan: "d")]
        let call = try run.request(for: .acquire(permits), in: run.cluster.nodes[0].process!.directory!)
        let decision = try #require(run.cluster.answers(to: [call], at: 0).first).decision
        #expect(decision.remaining == 14 && decision.resetAfter == 36_000 * ModelRun.second)
    }

    @Test func plansWithOneRateBlockAsOnePlanDoes() {
        var rule = Model.Rule("r", rate: Model.Rate(1, per: 100, burst: 5), plans: ["b": Model.Plan()])
        (rule.blockFor, rule.delay) = (30, 3_600)
        let run = ModelRun(rule)
        for _ in 0..<2 { run.take(5) }
        let answer = run.call(.acquire([Model.Permit("r", "k"), Model.Permit("r", "k", plan: "b")]))
        #expect(answer.blocked.contains(true) && run.disagreement == nil)
    }

    @Test func copiesOfARefusedCallDoNotWaitForEachOther() {
        let run = ModelRun(Model.Rule("r", rate: daily(40), plans: ["a": .init(rate: daily(100))]))
        run.take(35)
        let call = Model.Call.acquire([Model.Permit("r", "k", cost: 8, plan: "a"), Model.Permit("r", "k", cost: 2)])
        run.perform(.race(Array(repeating: .once(id: "a", call), count: 3), nil))
        #expect(run.disagreement == nil)
    }

    @Test(arguments: [0, ScriptStep.client]) func roomInAnotherPlanCostsNoCredits(node: Int) {
        let run = ModelRun(Model.Rule("r", quotas: monthly(20), plans: ["pro": Model.Plan(quotas: monthly(100))]))
        run.call(.acquire([Model.Permit("r", "0", cost: 25, plan: "pro")]))
        run.call(.key(rule: "r", key: "0", .credit(4)))
        #expect(status(run, key: 0, [("pro", 3), (nil, 5)], at: node) == .refused)
        #expect(status(run, key: 0, [("pro", 3), (nil, 4)], at: node) == .ok)
    }

    /// The hours of Kolkata begin half an hour after those of UTC. The call comes between the two.
    @Test func plansWithDifferentTimeZonesShareTheWindowThatTheFirstPermitOpens() {
        let kolkata = Model.Plan(quotas: [Model.Quota(40, per: .calendar(.hour, zone: "Asia/Kolkata"))])
        let run = ModelRun(
            Model.Rule("r", quotas: [Model.Quota(10, per: .calendar(.hour))], plans: ["b": kolkata]),
            start: february20 - 200)
        run.take(3)
        run.perform(.wait(seconds: 360))
        func call(_ cost: Int) -> Model.Answer {
            run.call(.acquire([Model.Permit("r", "k", plan: "b"), Model.Permit("r", "k", cost: cost)]))
        }
        #expect((1_600...1_630).contains(call(8).retryAfter))
        #expect(call(3).remaining == [16, 1] && run.disagreement == nil)
    }

    @Test func aRefusalCountsUnderThePlanThatIsOver() {
        let strict = Model.Plan(quotas: [Model.Quota(10, per: .duration(day), countsRefused: true)])
        let run = ModelRun(Model.Rule("r", quotas: monthly(100), plans: ["s": strict]))
        run.take(8, plan: "s")
        run.call(.acquire([Model.Permit("r", "k", cost: 3, plan: "s"), Model.Permit("r", "k", cost: 25)]))
        #expect(run.look()?.quotas.first?.used == 11 && run.disagreement == nil)
    }

    /// The first permit takes three of the four credits, and the second one needs two.
    @Test func creditsThatPayInAnotherPeriodAreGone() {
        let run = ModelRun(
            Model.Rule("r", quotas: quota(0, in: 30 * day), plans: ["d": .init(quotas: quota(10, in: day))]))
        run.call(.acquire([Model.Permit("r", "k", cost: 2, plan: "d")]))
        run.change(.credit(4))
        let answer = run.call(.acquire([Model.Permit("r", "k", cost: 3), Model.Permit("r", "k", cost: 10, plan: "d")]))
        #expect(answer.retryAfter > hour && run.disagreement == nil)
    }

    /// The second permit needs all five credits, and the first one needs none.
    @Test func permitsThatFitAreNotBlockedForAnotherRulesRefusal() {
        let plans = ["d": Model.Plan(quotas: quota(10, in: day))]
        let run = ModelRun(
            Model.Rule("r", quotas: monthly(0), plans: plans, blockFor: hour), Model.Rule("s", quotas: quota(1, in: 60))
        )
        run.change(.credit(5))
        run.call(.acquire([Model.Permit("s", "k")]))
        let permits = [Model.Permit("r", "k", plan: "d"), Model.Permit("r", "k", cost: 5), Model.Permit("s", "k")]
        #expect((50...60).contains(run.call(.acquire(permits)).retryAfter))
        #expect(run.call(.acquire(permits.dropLast())).status == .ok && run.disagreement == nil)
    }

    /// The day's credits were spent before the turn was counted.
    @Test func aTurnReturnsNoCreditsOfAnEarlierCall() {
        var rule = Model.Rule("r", rate: Model.Rate(1, per: 100, burst: 5), quotas: monthly(2))
        (rule.plans["d"], rule.delay) = (Model.Plan(quotas: quota(1, in: day)), 3_600)
        let run = ModelRun(rule)
        run.change(.credit(30))
        run.take(5, plan: "d")
        run.take(1)
        rule.plans = [:]
        run.call(.put(rule))
        run.perform(.hangUp(node: 0))
        #expect(run.look()?.credits == 26 && run.disagreement == nil)
    }

    /// The turn has paid nothing, but the charge has paid for the room that it took.
    @Test func aTurnLetsTheQuotaPayForALaterCall() {
        var rule = Model.Rule("r", rate: Model.Rate(1, per: 100, burst: 5), quotas: monthly(10))
        (rule.plans["pro"], rule.delay) = (Model.Plan(quotas: monthly(20)), 3_600)
        let run = ModelRun(rule)
        run.take(5)
        run.call(.acquire([Model.Permit("r", "k", cost: 5)]), at: 1)
        run.change(.credit(30))
        run.call(.charge(Model.Permit("r", "k", cost: 25, plan: "pro")))
        run.perform(.hangUp(node: 1))
        #expect(run.look()?.credits == 20 && run.disagreement == nil)
    }

    @Test func aCallThatPassesAfterABlockIsToldToWait() {
        let run = ModelRun(Model.Rule("r", quotas: monthly(100), plans: ["b": .init(quotas: quota(3, in: hour))]))
        let call = Model.Call.acquire([Model.Permit("r", "k", cost: 8), Model.Permit("r", "k", plan: "b")])
        run.change(.credit(2))
        run.change(.block(seconds: 30))
        #expect(run.call(call).status == .refused)
        run.perform(.wait(seconds: 40))
        #expect(run.call(call).status == .ok && run.disagreement == nil)
    }

    @Test func aPermitWhoseCreditsAnotherPlanTakesEarnsABlock() {
        let plans = ["a": Model.Plan(quotas: quota(10, in: day))]
        let run = ModelRun(Model.Rule("r", quotas: monthly(1), plans: plans, blockFor: hour))
        run.take(2, plan: "a")
        run.change(.credit(7))
        let answer = run.call(.acquire([Model.Permit("r", "k", cost: 5), Model.Permit("r", "k", cost: 12, plan: "a")]))
        #expect(answer.blocked == [true, true] && run.disagreement == nil)
    }

    @Test(arguments: [0, ScriptStep.client], [false, true])
    func anUnlimitedPlanCountsNothing(node: Int, hasRate: Bool) {
        var staff = Model.Plan()
        staff.isUnlimited = true
        let run = ModelRun(
            Model.Rule("r", rate: hasRate ? daily(10) : nil, quotas: hasRate ? [] : monthly(10), plans: ["s": staff]))
        #expect(status(run, key: 0, [("s", 5), (nil, 10)], at: node) == .ok)
        #expect(status(run, key: 0, [("s", 5), (nil, 1)], at: node) == .refused)
        #expect(status(run, key: 1, [(nil, 5), ("s", 5), (nil, 6)], at: node) == .neverPasses)
    }
}
