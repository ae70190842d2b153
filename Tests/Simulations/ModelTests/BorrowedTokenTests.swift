import LimiterModel
import ModelRuns
import Simulator
import Testing

/// Tokens that a node has borrowed are back within two seconds, so they cause no longer wait.
struct BorrowedTokenTests {
    private func permit(_ cost: Int, of rule: String = "r") -> Model.Permit { Model.Permit(rule, "k", cost: cost) }

    /// The first node has taken 15 of 100 tokens, and holds some more.
    private func runWithLoan(quotas: [Model.Quota] = []) -> ModelRun {
        let run = ModelRun(Model.Rule("r", rate: daily(100), quotas: quotas), Model.Rule("s", quotas: quota(1, in: 30)))
        run.take(0)
        run.perform(.hurriedCall(.acquire([permit(1)]), node: 0, times: 15))
        return run
    }

    @Test(arguments: 0..<3, [[], monthly(1_000)])
    func aRequestThatFitsWaitsOnlyForTheLoan(node: Int, quotas: [Model.Quota]) {
        let run = runWithLoan(quotas: quotas)
        // The later ones could be refused from the table.
        for _ in 0..<5 {
            let answer = run.answers(to: .acquire([permit(85)]), at: node)[0]
            #expect(answer.status == .refused && answer.retryAfter <= 2)
        }
        run.cluster.run(for: 1_400_000_000)
        #expect(run.answers(to: .acquire([permit(85)]), at: node)[0].status == .ok)
    }

    @Test func aRequestThatDoesNotFitWaitsNoLongerThanItsOwnTokensTake() {
        let run = runWithLoan()
        #expect(run.answers(to: .acquire([permit(100)]), at: 1)[0].retryAfter <= 15 * 864)
        run.cluster.run(for: 1_400_000_000)
        #expect(run.answers(to: .acquire([permit(100)]), at: 1)[0].retryAfter > 14 * 864)
    }

    @Test func aLoanDoesNotLengthenTheWaitForAnotherPermit() {
        let run = runWithLoan()
        _ = run.answers(to: .acquire([permit(1, of: "s")]), at: 1)
        #expect(run.answers(to: .acquire([permit(85), permit(1, of: "s")]), at: 1)[0].retryAfter <= 30)
    }
}
