import MillraceLimiterCore
import MillraceLimiterModel
import Testing

@testable import MillraceModelRuns

/// Calls that may wait race for the last tokens of a quota. One token takes 100 seconds.
struct RivalTurnTests {
    @Test(arguments: [[5, 5, 1], [5, 1, 5], [1, 5, 5], [5, 5, 5], [3, 5, 3]], [0, 5])
    func aTurnDoesNotWaitForACallThatIsRefused(costs: [Int], used: Int) {
        for seed in UInt64(1)...4 {
            let run = ModelRun(seed: seed, start: february20, rho: DriftBound.standard.partsPerBillion)
            var rule = Model.Rule("r", rate: Model.Rate(1, per: 100, burst: 5), quotas: monthly(used + 6))
            rule.delay = 3_600
            run.call(.put(rule))
            run.take(used)
            run.perform(.race(costs.map { .acquire([Model.Permit("r", "k", cost: $0)]) }, nil))
            #expect(run.disagreement == nil && run.look()?.quotas[0].used ?? 0 >= used + 5)
        }
    }

    /// The call that waits is the one that pays, so its credit comes back although a reset has emptied the window.
    @Test(arguments: UInt64(1)...6) func creditsAreSpentInTheOrderOfTheTurns(seed: UInt64) {
        let run = ModelRun(seed: seed, start: february20)
        var rule = Model.Rule("r", rate: Model.Rate(1, per: 100, burst: 5), quotas: monthly(9))
        rule.delay = 3_600
        run.call(.put(rule))
        run.change(.credit(30))
        run.perform(.race(Array(repeating: .acquire([Model.Permit("r", "k", cost: 5)]), count: 2), nil))
        run.change(.reset)
        for node in 0..<2 { run.perform(.hangUp(node: node)) }
        #expect(run.look()?.credits == 30)
    }
}
