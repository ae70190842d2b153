import LimiterCore
import LimiterModel
import ModelRuns
import Simulator
import Testing

/// What an embedded client has borrowed or reserved comes back.
struct ClientReturnTests {
    private let client = ScriptStep.client

    /// The client has just made 150 calls, and has an allowance.
    private func busyRun() -> ModelRun {
        let run = ModelRun(Model.Rule("r", rate: Model.Rate(1, per: 3_600, burst: 1_500)))
        for _ in 0..<150 {
            _ = run.answers(to: .acquire([Model.Permit("r", "k")]), at: client)
            run.cluster.run(for: 10_000_000)
        }
        return run
    }

    private func remaining(_ run: ModelRun) -> Int? {
        run.cluster.run(for: 6_000_000_000)
        return run.answers(to: .key(rule: "r", key: "k", .look), at: 0)[0].state?.rateRemaining
    }

    @Test func theAllowanceOfABlockedKey() {
        let run = busyRun()
        _ = run.answers(to: .key(rule: "r", key: "k", .block(seconds: 2)), at: 0)
        #expect(remaining(run) == 1_350)
    }

    @Test func aReservationMayTakeAllThatItsClientHasBorrowed() {
        let run = busyRun()
        #expect(run.answers(to: .reserve(id: 1, Model.Permit("r", "k", cost: 1_350)), at: client)[0].status == .ok)
    }

    @Test(arguments: [60, 2 * hour, 3_650 * day], [false, true])
    func theRestOfABusyKeysReservation(life: Double, isBlocked: Bool) {
        let run = busyRun()
        _ = run.answers(to: .reserve(id: 1, Model.Permit("r", "k", cost: 8), life: life), at: client)
        run.perform(isBlocked ? .call(.key(rule: "r", key: "k", .block(seconds: 1))) : .restart([0, 1, 2]))
        _ = run.answers(to: .commit(id: 1, actual: 3), at: client)
        #expect(remaining(run) == 1_347)
    }

    @Test func theRestOfAReservationOfWeeks() {
        let run = ModelRun(Model.Rule("r", rate: Model.Rate(1, per: 30 * 86_400, burst: 10)))
        run.call(.reserve(id: 1, Model.Permit("r", "k", cost: 8), life: 30 * day), at: client)
        for step in [.wait(seconds: 20 * day), .restart([0, 1, 2])] as [ScriptStep] { run.perform(step) }
        run.call(.commit(id: 1, actual: 3), at: client)
        #expect(remaining(run) == 7 && run.disagreement == nil)
    }

    @Test func aReservationOfHoursDrainsBehindEarlierTokens() {
        let run = ModelRun(Model.Rule("r", rate: daily(24), quotas: monthly(100)))
        run.take(10)
        run.call(.reserve(id: 1, Model.Permit("r", "k", cost: 8), life: day), at: client)
        for step in [.wait(seconds: 5 * hour), .restart([0, 1, 2])] as [ScriptStep] { run.perform(step) }
        run.call(.commit(id: 1, actual: 0), at: client)
        #expect(run.look().map { [$0.rateRemaining, $0.quotas[0].used] } == [19, 10] && run.disagreement == nil)
    }

    @Test func aRefusalWaitsForTheBlockOfAnotherPermit() {
        let run = ModelRun(Model.Rule("r", rate: daily(10)), Model.Rule("s", quotas: quota(1, in: 60)))
        run.call(.acquire([Model.Permit("s", "k")]))
        run.change(.block(seconds: hour))
        let answer = run.call(.acquire([Model.Permit("r", "k"), Model.Permit("s", "k")]), at: client)
        #expect(answer.blocked == [true, false] && answer.retryAfter > hour - 60 && run.disagreement == nil)
    }
}
