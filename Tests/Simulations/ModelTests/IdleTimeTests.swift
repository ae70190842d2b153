import MillraceLimiterCore
import MillraceLimiterModel
import Testing

@testable import MillraceModelRuns
@testable import MillraceSimulator

/// Three turns of two tokens come after 200, 400 and 600 seconds, behind a reservation that was cancelled. So the key
/// has used six tokens of its five, and none of them drains during the first 200 seconds.
struct IdleTimeTests {
    private let run: ModelRun
    private let permit = Model.Permit("r", "k")

    init() throws {
        var rule = Model.Rule("r", rate: Model.Rate(1, per: 100, burst: 5))
        rule.delay = 3_600
        run = ModelRun(rule, Model.Rule("s", quotas: quota(1, in: 30)))
        run.reserve(5, as: 1)
        for _ in 0..<3 { run.take(2, at: (try run.owner() + 1) % 3) }
        run.call(.commit(id: 1, actual: 0))
    }

    @Test(arguments: [0, ScriptStep.client]) func aCallThatCannotWaitPassesWhenItWasToldToRetry(node: Int) {
        let waits = (2...4).map { run.call(.reserve(id: $0, permit), at: node).retryAfter }
        #expect(waits.allSatisfy { (385...400).contains($0) })
        run.perform(.wait(seconds: waits[2]))
        #expect(run.reserve(1, as: 5) == .ok && run.disagreement == nil)
    }

    @Test func theNextOwnerTellsTheSameWait() throws {
        run.perform(.restart([try run.owner()]))
        #expect((370...400).contains(run.call(.reserve(id: 2, permit)).retryAfter) && run.disagreement == nil)
    }

    /// The other rule refuses first, so the call only looks at the rate.
    @Test(arguments: [0, ScriptStep.client]) func soDoesOneThatAQuotaRefusesToo(node: Int) {
        let other = Model.Permit("s", "k")
        run.call(.acquire([other]))
        let wait = run.call(.acquire([permit, other]), at: node).retryAfter
        #expect((385...400).contains(wait))
        run.perform(.wait(seconds: wait))
        #expect(run.call(.acquire([permit, other]), at: node).status == .ok && run.disagreement == nil)
    }

    @Test(arguments: [0, ScriptStep.client]) func permitsOfOneKeyWaitForAllTheirTokens(node: Int) {
        let wait = run.call(.acquire([permit, permit]), at: node).retryAfter
        #expect((485...500).contains(wait) && run.disagreement == nil)
    }

    /// The later ones are refused from the table.
    @Test(arguments: [0, ScriptStep.client]) func aFloodIsToldTheSameWait(node: Int) throws {
        let waits = try (0..<60).map { _ in try decide(cost: 1, at: node).retryAfter / ModelRun.second }
        #expect(waits.allSatisfy { (380...400).contains($0) })
    }

    @Test(arguments: [0, ScriptStep.client], [0, 1])
    func theBucketIsFullOnceTheLastTurnHasDrained(node: Int, cost: Int) throws {
        #expect((785...800).contains(try decide(cost: cost, at: node).resetAfter / ModelRun.second))
    }

    /// The decision about a request that does not wait.
    private func decide(cost: Int, at node: Int) throws -> Decision {
        let request = try run.request(for: .acquire([permit]), in: run.connectClient()).request
        let call = Call(taking: Int64(cost), from: request.bucket, key: request.key, within: 0)
        let answers = node == 0 ? run.cluster.answers(to: [call], at: 0) : run.cluster.answers(to: [call], atClient: 0)
        return try #require(answers.first).decision
    }
}
