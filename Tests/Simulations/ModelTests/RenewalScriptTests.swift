import MillraceLimiterModel
import MillraceModelRuns
import Testing

/// Renewals in figures that need no model. A prepaid key has 1,000 credits.
struct RenewalScriptTests {
    private let run = ModelRun(Model.Rule("r", quotas: monthly(0)))

    init() {
        run.change(.credit(1_000))
        run.call(.reserve(id: 1, [Model.Permit("r", "k", cost: 1_000)], life: 60, billsProgress: true))
    }

    private func take(_ cost: Int) -> Model.Call { .acquire([Model.Permit("r", "k", cost: cost)]) }

    @Test func aLivingStreamKeepsItsCredits() {
        for node in [0, 1, 2] {
            run.perform(.wait(seconds: 40))
            #expect(run.call(.renew(id: 1), at: node).status == .ok)
        }
        #expect(run.call(take(900)).status == .refused)
        run.call(.commit(id: 1, actual: 1_000))
        #expect(run.look()?.quotas[0].used == 1_000 && run.disagreement == nil)
    }

    @Test func aDeadStreamLosesThemAfterAMinute() {
        run.perform(.wait(seconds: 40))
        run.call(.renew(id: 1))
        run.call(.progress(id: 1, used: [100]))
        run.perform(.wait(seconds: 100))
        #expect(run.call(.renew(id: 1), at: 1).progress == [100])
        #expect(run.call(take(900)).status == .ok && run.disagreement == nil)
    }
}
