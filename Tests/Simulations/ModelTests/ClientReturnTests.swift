import MillraceLimiterCore
import MillraceLimiterModel
import MillraceNodeRuntime
import TestSupport
import Testing

@testable import MillraceModelRuns
@testable import MillraceSimulator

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

    @Test func aRefusedPermitWhoseKeyGetsAnotherRateMeanwhile() {
        let run = ModelRun(
            Model.Rule("r", rate: daily(10), plans: ["a": Model.Plan(rate: daily(20))]), Model.Rule("s", rate: daily(1))
        )
        _ = run.connectClient()
        for step in 0..<16 {
            let (first, second) = (Model.Permit("r", "\(step)", cost: 5), Model.Permit("s", "\(step)"))
            run.call(.acquire([second]))
            run.perform(.wait(seconds: 2))
            let change = KeyRequest(rule: "r", key: Array(first.key.utf8), action: .plan("a"))
            run.cluster.after(Int64(step) * 250_000) {
                $0.act(0) { runtime, now in runtime.submit(change, number: 0, by: .unknown, now: now) }
            }
            #expect(run.answers(to: .acquire([first, second]), at: client)[0].status == .refused)
            run.cluster.run(for: 3_000_000_000)
            run.cluster.scriptAnswers = ScriptAnswers()
            let look = run.answers(to: .key(rule: "r", key: first.key, .look), at: 0)
            #expect(look[0].state?.rateRemaining == 20, "step \(step)")
        }
    }

    /// Each call's first permit fits, and its second does not.
    @Test(.slow) func refusedPermitsWhileAnOwnerStops() throws {
        let run = ModelRun(Model.Rule("r", rate: daily(10)), Model.Rule("s", rate: daily(1)))
        let directory = run.connectClient()
        let own: Int = run.cluster.clients[0].node!
        func calls(_ permits: (String) -> [Model.Permit]) throws -> [Call] {
            try (0..<2_400).map { try run.request(for: .acquire(permits("\($0)")), in: directory) }
        }
        _ = run.cluster.answers(to: try calls { [Model.Permit("s", $0)] }, at: (own + 1) % 3)
        run.cluster.run(for: 2_000_000_000)
        run.cluster.after(20_000_000) { $0.stop([(own + 1) % 3]) }
        for (i, call) in try calls({ [Model.Permit("r", $0, cost: 5), Model.Permit("s", $0)] }).enumerated() {
            run.cluster.submit([call.numbered(UInt64(i)).request], client: 0)
            run.cluster.run(for: 250_000)
        }
        run.cluster.run(for: 6_000_000_000)
        #expect(run.cluster.scriptAnswers!.decided.values.count { $0.decision.outcome == .limited } == 2_400)
        run.cluster.scriptAnswers = ScriptAnswers()
        let looks = run.cluster.answers(to: try calls { [Model.Permit("r", $0, cost: 0)] }, at: own)
        #expect(looks.indices.filter { looks[$0].decision.remaining != 10 } == [])
    }

    @Test func aRefusalWaitsForTheBlockOfAnotherPermit() {
        let run = ModelRun(Model.Rule("r", rate: daily(10)), Model.Rule("s", quotas: quota(1, in: 60)))
        run.call(.acquire([Model.Permit("s", "k")]))
        run.change(.block(seconds: hour))
        let answer = run.call(.acquire([Model.Permit("r", "k"), Model.Permit("s", "k")]), at: client)
        #expect(answer.blocked == [true, false] && answer.retryAfter > hour - 60 && run.disagreement == nil)
    }
}
