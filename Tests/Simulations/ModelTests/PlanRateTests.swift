import LimiterModel
import Testing

@testable import ModelRuns
@testable import Simulator

/// Usage drains at the rate in force, and a plan that a key does not have never affects it.
struct PlanRateTests {
    @Test func aCustomerWhoUpgradesIsNotBlocked() {
        let run = ModelRun(
            Model.Rule("r", rate: daily(1_000), plans: ["pro": Model.Plan(rate: .init(500, per: 1))], blockFor: hour))
        run.take(600)
        run.change(.plan("pro"))
        run.perform(.wait(seconds: 6))
        #expect(run.take(1).status == .ok && run.disagreement == nil)
    }

    @Test func aRefusedPermitComesBackAlthoughAnotherPlanHasComeInBetween() {
        let run = ModelRun(Model.Rule("r", rate: daily(100), plans: ["a": Model.Plan(rate: daily(40))]))
        run.call(.put(Model.Rule("s", rate: daily(1))))
        let left: [Int?] = (0..<6).map { i in
            let key = "k\(i)"
            _ = run.answers(to: .acquire([Model.Permit("s", key)]), at: 2)
            let calls: [Model.Call] = [
                .acquire([Model.Permit("r", key, cost: 5), Model.Permit("s", key)]),
                .acquire([Model.Permit("r", key, plan: "a")]),
            ]
            let directory = run.cluster.nodes[0].process!.directory!
            for (node, call) in calls.enumerated() {
                run.cluster.begin([try! run.request(for: call, in: directory)], from: node, at: node)
                run.cluster.run(for: 200_000)
            }
            run.cluster.run(for: 100_000_000)
            run.cluster.scriptAnswers!.decided = [:]
            return run.answers(to: .key(rule: "r", key: key, .look), at: 2)[0].state?.rateRemaining
        }
        #expect(left == Array(repeating: 99, count: 6))
    }

    @Test func aSlowerRateActsBesideAnUnusedPlan() {
        let plans = ["other": Model.Plan(rate: .init(7, per: 1))]
        let run = ModelRun(Model.Rule("r", rate: .init(100, per: 5), plans: plans))
        run.take(100)
        run.call(.put(Model.Rule("r", rate: daily(100), plans: plans)))
        run.perform(.wait(seconds: 6))
        #expect(run.take(90).status == .refused && run.disagreement == nil)
    }

    @Test func aStoredPlanThatGetsARateActsBeforeTheNextRequest() {
        let run = ModelRun(Model.Rule("r", rate: .init(100, per: 10)))
        run.take(100)
        run.call(.put(Model.Rule("r", quotas: monthly(500), plans: ["b": Model.Plan()])))
        run.change(.plan("b"))
        run.call(.put(Model.Rule("r", quotas: monthly(500), plans: ["b": Model.Plan(rate: daily(100))])))
        run.perform(.wait(seconds: 10))
        #expect(run.take(90).status == .refused && run.disagreement == nil)
    }

    /// With a burst of 5, the request is refused.
    @Test(arguments: [1_000, 5])
    func aCrashKeepsThePlanThatARequestHasJustNamed(burst: Int) {
        let plans = ["fast": Model.Plan(rate: .init(100, per: 1, burst: burst))]
        let run = ModelRun(Model.Rule("r", rate: daily(10), plans: plans))
        run.take(10)
        let answer = run.answers(to: .acquire([Model.Permit("r", "k", plan: "fast")]), at: 0)[0]
        #expect(answer.status == (burst > 10 ? .ok : .refused))
        run.perform(.crash([0, 1, 2]))
        run.perform(.wait(seconds: 80))
        #expect(run.take(10).status == .ok)
    }

    @Test func aCrashCostsTimeAndNotTheTokensOfAnotherPlan() {
        let run = ModelRun(
            Model.Rule("r", rate: .init(100, per: 1, burst: 10_000), plans: ["slow": Model.Plan(rate: daily(1_000))]))
        run.change(.plan("slow"))
        run.take(1)
        run.perform(.crash([0, 1, 2]))
        run.change(.reset)
        run.take(1)
        run.perform(.wait(seconds: 3))
        #expect(run.look()?.rateRemaining == 999 && run.disagreement == nil)
    }
}
