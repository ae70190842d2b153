import LimiterModel
import ModelRuns
import Testing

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
