import LimiterModel
import ModelRuns
import Testing

/// A refusal has the longest wait, also right after another refusal.
struct LongestWaitTests {
    private let one: Model.Call = .acquire([Model.Permit("r", "k", cost: 1)])

    @Test func anEmptyBucketHidesNoBlock() {
        let run = ModelRun(Model.Rule("r", rate: daily(1)))
        run.take(1)
        _ = run.answers(to: .key(rule: "r", key: "k", .block(seconds: 3 * day)), at: 0)
        for _ in 0..<2 { #expect(run.answers(to: one, at: 0)[0].retryAfter > 2 * day) }
    }

    @Test func anEmptyBucketHidesNoOtherPermit() {
        let run = ModelRun(Model.Rule("r", rate: daily(1)), Model.Rule("s", quotas: quota(1, in: 30 * day)))
        let both: Model.Call = .acquire([Model.Permit("r", "k", cost: 1), Model.Permit("s", "k", cost: 1)])
        run.call(both)
        _ = run.answers(to: one, at: 0)
        #expect(run.call(both).retryAfter > 29 * day)
    }

    @Test(arguments: [Model.Rule("r", rate: daily(10), blockFor: hour), Model.Rule("r", quotas: monthly(10))])
    func permitsForOneKeyMustFitTogether(rule: Model.Rule) {
        let (run, permit) = (ModelRun(rule), Model.Permit("r", "k", cost: 6))
        #expect(run.call(.acquire([permit, permit])).status == .neverPasses)
        #expect(run.take(10).status == .ok)
    }
}
