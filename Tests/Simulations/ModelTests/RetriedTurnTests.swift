import MillraceLimiterCore
import MillraceLimiterModel
import MillraceNodeRuntime
import Testing

@testable import MillraceModelRuns
@testable import MillraceSimulator

/// Calls that are refused while others wait. One token takes 100 seconds.
struct RetriedTurnTests {
    private let run = ModelRun(seed: 1, start: february20, rho: DriftBound.standard.partsPerBillion)
    private let call = Model.Call.acquire([Model.Permit("r", "k")])

    /// One call passes, and two wait at the returned node, which does not own the key.
    private func fill(delay: Double, quotas: [Model.Quota] = [], hasIDs: Bool = false) throws -> Int {
        var rule = Model.Rule("r", rate: Model.Rate(1, per: 100, burst: 1), quotas: quotas, blockFor: 3_600)
        rule.delay = delay
        run.call(.put(rule))
        let node = (try run.owner() + 1) % 3
        for i in 0..<3 { run.perform(.call(hasIDs ? .once(id: "\(i)", call) : call, node: node)) }
        return node
    }

    @Test(arguments: [0, ScriptStep.client]) func turnsCountAsUsedForABlock(node: Int) throws {
        _ = try fill(delay: 250)
        #expect(run.take(1, at: node).blocked == [true] && run.disagreement == nil)
    }

    @Test func aRepeatGetsItsTurnAlthoughTheQueueIsFull() throws {
        let node = try fill(delay: 250, hasIDs: true)
        let answer = run.call(.once(id: "2", call), at: (node + 1) % 3)
        #expect(answer.isReplayed && run.look()?.blockedUntil == nil && run.disagreement == nil)
    }

    @Test func callsAtOnceAreBlockedForAQuotaThatOneOfThemWaitsFor() {
        var rule = Model.Rule("r", rate: Model.Rate(1, per: 60, burst: 5), quotas: monthly(10), blockFor: 3_600)
        rule.delay = 270
        run.call(.put(rule))
        run.take(5)
        let answers = run.perform(.call(.acquire([Model.Permit("r", "k", cost: 3)]), times: 3))
        #expect(answers.count { $0.blocked == [true] } == 2 && run.disagreement == nil)
    }

    @Test func turnsCountAsUsedForAQuotasBlock() throws {
        _ = try fill(delay: 600, quotas: monthly(3))
        #expect(run.take(1).blocked == [true] && run.disagreement == nil)
    }

    @Test func aKeyWhoseLastTokenWaitsIsToldTheEndOfItsQuota() {
        var rule = Model.Rule("r", rate: Model.Rate(1, per: 60, burst: 20), quotas: monthly(21))
        rule.delay = 600
        let run = ModelRun(rule)
        let answers = run.perform(.hurriedCall(.acquire([Model.Permit("r", "k")]), node: 0, times: 23))
        #expect(answers.suffix(2).allSatisfy { $0.status == .refused && $0.retryAfter > 8 * day })
        #expect(run.disagreement == nil)
    }
}
