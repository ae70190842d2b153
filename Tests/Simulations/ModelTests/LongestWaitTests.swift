import MillraceLimiterModel
import MillraceModelRuns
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

    @Test func aWaitThatTheRuleAllowsLengthensNoBlock() {
        var rule = Model.Rule("r", rate: Model.Rate(1, per: 300), quotas: monthly(100))
        rule.delay = 600
        let run = ModelRun(rule)
        run.take(1)
        run.change(.block(seconds: 30))
        let waits = run.perform(.hurriedCall(one, node: 1, times: 22)).map(\.retryAfter)
        #expect(waits.allSatisfy { (25...30).contains($0) })
    }

    /// The node refuses the later calls alone.
    @Test(arguments: [false, true]) func aBusyKeysBlockOrQuotaHidesNoEmptyBucket(hasQuota: Bool) {
        var rule = Model.Rule("r", rate: daily(10), quotas: hasQuota ? quota(10, in: 900) : [])
        (rule.delay, rule.blockFor) = (2, hasQuota ? nil : 30)
        let waits = ModelRun(rule).perform(.hurriedCall(one, node: 1, times: 22)).dropFirst(10).map(\.retryAfter)
        #expect(waits.allSatisfy { (8_630...8_640).contains($0) })
    }

    @Test func aBusyKeysBlockHidesNoCostThatCanNeverPass() {
        let run = ModelRun(Model.Rule("r", rate: daily(3), plans: ["b": Model.Plan(rate: daily(100))], blockFor: 30))
        run.perform(.hurriedCall(one, node: 0, times: 22))
        #expect(run.take(78).status == .neverPasses && run.disagreement == nil)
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

    @Test(arguments: [[5, 1], [5, 4], [1, 5]])
    func permitsOfOneKeyWaitForTheirSum(costs: [Int]) {
        let run = ModelRun(Model.Rule("r", rate: .init(10, per: 10_000)))
        run.take(8)
        let answer = run.call(.acquire(costs.map { Model.Permit("r", "k", cost: $0) }))
        #expect(Int((answer.retryAfter / 1_000).rounded()) == costs[0] + costs[1] - 2)
    }

    @Test func callsThatLoseAtTheQuotaLengthenNoWait() {
        let run = ModelRun(Model.Rule("r", rate: daily(100), quotas: quota(99, in: hour)))
        for node in 0..<3 {
            let call: Model.Call = .acquire([Model.Permit("r", "k\(node)", cost: 25)])
            #expect(run.perform(.call(call, node: node, times: 30)).allSatisfy { $0.retryAfter <= hour })
        }
    }

    @Test func aNodeKeepsNoRefusalOfAQuietKey() {
        let run = ModelRun(seed: 1, start: february20)
        for (node, cost) in [(0, 3), (0, 1), (1, -1)] {
            run.perform(.hurriedCall(.throttle(key: "k", daily(3), cost: cost), node: node))
        }
        #expect(run.call(.throttle(key: "k", daily(3), cost: 1)).status == .ok)
    }
}
