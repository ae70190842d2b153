import MillraceLimiterModel
import MillraceModelRuns
import Testing

/// A refused call puts its plan's rate in force, unless it is blocked. Its retry time is by that rate.
struct RateInForceTests {
    private func run(quotas: [Model.Quota] = [], blockFor: Double? = nil) -> ModelRun {
        let plans = ["pro": Model.Plan(rate: Model.Rate(1, per: 20, burst: 4))]
        return ModelRun(
            Model.Rule("r", rate: Model.Rate(1, per: 80, burst: 2), quotas: quotas, plans: plans, blockFor: blockFor))
    }

    private func expect(_ permits: [Model.Permit], at node: Int, toWait seconds: Double, in run: ModelRun) {
        // The second one could be answered from what the node has heard.
        let waits = (0..<2).map { _ in run.call(.acquire(permits), at: node).retryAfter }
        #expect(waits.allSatisfy { (seconds - 12...seconds).contains($0) })
        run.perform(.wait(seconds: waits[1]))
        #expect(run.call(.acquire(permits), at: node).status == .ok && run.disagreement == nil)
    }

    @Test(arguments: [0, ScriptStep.client]) func aBlockedCallLeavesTheRateAsItIs(node: Int) {
        let run = run(blockFor: 30)
        #expect(run.take(2).status == .ok && run.take(1).blocked == [true])
        #expect((35...40).contains(run.take(4, plan: "pro", at: node).retryAfter))
        run.perform(.wait(seconds: 100))
        #expect(run.look()?.rateRemaining == 1 && run.disagreement == nil)
    }

    @Test func turnsDrainFromTheirOwnTimesAlsoIfALaterOneIsDueFirst() {
        var rule = Model.Rule("r", rate: Model.Rate(1, per: 60, burst: 10)).counted(by: .log)
        (rule.plans["fast"], rule.delay) = (Model.Plan(rate: Model.Rate(1, per: 5, burst: 10)), 3_600)
        let run = ModelRun(rule)
        for cost in [10, 2] { run.take(cost) }
        run.change(.plan("fast"))
        // The turn of 2 is due after 120 s, and this one after 100 s. Its tokens have drained by then.
        run.take(4)
        run.perform(.wait(seconds: 130))
        #expect(run.look()?.rateRemaining == 10 && run.disagreement == nil)
    }

    @Test func aCallThatBeginsABlockLeavesItsLastPermitsRateInForce() {
        let run = run(blockFor: 30)
        run.take(4, plan: "pro")
        run.call(.acquire([Model.Permit("r", "k", plan: "pro"), Model.Permit("r", "k")]))
        run.perform(.wait(seconds: 100))
        #expect(run.look(plan: "pro")?.rateRemaining == 1 && run.disagreement == nil)
    }

    @Test(arguments: [0, ScriptStep.client]) func aCallOverItsQuotaWithASlowerPlan(node: Int) {
        let run = run(quotas: quota(4, in: 30))
        run.take(4, plan: "pro")
        expect([Model.Permit("r", "k")], at: node, toWait: 240, in: run)
    }

    @Test(arguments: [0, ScriptStep.client]) func aCallUnderTwoPlans(node: Int) {
        let run = run()
        run.take(4, plan: "pro")
        expect([Model.Permit("r", "k", plan: "pro"), Model.Permit("r", "k")], at: node, toWait: 320, in: run)
    }
}
